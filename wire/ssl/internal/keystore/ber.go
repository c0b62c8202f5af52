package keystore

import (
	"encoding/asn1"

	"golang.org/x/crypto/cryptobyte"
	tags "golang.org/x/crypto/cryptobyte/asn1"
)

const (
	constructed = 0x20 // the bit of a tag whose value consists of other values
	indefinite  = 0x80 // as a length: the value ends with two zero bytes
	maxDepth    = 32
)

// unmarshal parses the first value of BER.
func unmarshal[T any](ber []byte) (value T, err error) {
	der, _, err := toDER(ber, 0)
	if err == nil {
		_, err = asn1.Unmarshal(der, &value)
	}
	if err != nil {
		return value, errDamaged
	}
	return value, nil
}

// toDER rewrites the first value of BER with the shortest definite lengths, and joins the pieces of
// its octet strings.
func toDER(ber []byte, depth int) (der, rest []byte, err error) {
	if len(ber) < 2 || depth > maxDepth {
		return nil, nil, errDamaged
	}
	tag, length, rest := ber[0], uint64(ber[1]), ber[2:]
	var value []byte
	if length == indefinite {
		for len(rest) < 2 || rest[0] != 0 || rest[1] != 0 {
			if der, rest, err = toDER(rest, depth+1); err != nil {
				return nil, nil, err
			}
			value = append(value, der...)
		}
		der, err = encodeDER(tag, value)
		return der, rest[2:], err
	}
	if length > indefinite {
		digits := int(length - indefinite)
		if digits > min(4, len(rest)) {
			return nil, nil, errDamaged
		}
		length = 0
		for _, digit := range rest[:digits] {
			length = length<<8 | uint64(digit)
		}
		rest = rest[digits:]
	}
	if length > uint64(len(rest)) {
		return nil, nil, errDamaged
	}
	value, rest = rest[:length], rest[length:]
	if tag&constructed != 0 {
		parts := value
		for value = nil; len(parts) > 0; value = append(value, der...) {
			if der, parts, err = toDER(parts, depth+1); err != nil {
				return nil, nil, err
			}
		}
	}
	der, err = encodeDER(tag, value)
	return der, rest, err
}

func encodeDER(tag byte, value []byte) (der []byte, err error) {
	if tag == asn1.TagOctetString|constructed {
		tag = asn1.TagOctetString
		if value, err = joinPieces(value); err != nil {
			return nil, err
		}
	}
	var b cryptobyte.Builder
	b.AddASN1(tags.Tag(tag), func(b *cryptobyte.Builder) { b.AddBytes(value) })
	return b.Bytes()
}

// joinPieces returns the content of a series of octet strings.
func joinPieces(pieces cryptobyte.String) (joined []byte, err error) {
	for !pieces.Empty() {
		var piece []byte
		if !pieces.ReadASN1Bytes(&piece, tags.OCTET_STRING) {
			return nil, errDamaged
		}
		joined = append(joined, piece...)
	}
	return joined, nil
}
