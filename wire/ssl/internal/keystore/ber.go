package keystore

// This file lets encoding/asn1 parse BER. That package reads only DER, the strict form of this encoding, but Bouncy
// Castle and Windows write PKCS12 files in the looser one. In both, a value is a tag, a length and a content. BER also
// allows a length in more bytes than it needs, an end marker in place of a length, and octet strings in pieces.

import (
	"encoding/asn1"

	"golang.org/x/crypto/cryptobyte"
	tags "golang.org/x/crypto/cryptobyte/asn1"
)

const (
	// constructed is the bit of a tag which says that the content consists of other values.
	constructed = 0x20
	// indefinite, as the first byte of a length, says that the content ends with two zero bytes. A smaller byte is the
	// length itself. A larger one says by its excess how many bytes of the length follow.
	indefinite = 0x80
	// maxLengthBytes limits the bytes that follow in such a length.
	maxLengthBytes = 4
	// maxDepth limits the nesting of values, and with it the recursion that a damaged file can cause.
	maxDepth = 32
)

// unmarshal parses the first value of BER. It ignores what follows that value.
func unmarshal[T any](ber []byte) (value T, err error) {
	der, _, err := toDER(ber, 0)
	if err != nil {
		return value, errDamaged
	}
	if _, err := asn1.Unmarshal(der, &value); err != nil {
		return value, errDamaged
	}
	return value, nil
}

// isSequence reports whether bytes are exactly one sequence of ASN.1. That shows whether decrypted bytes make sense.
// Some ciphers cannot tell a wrong password otherwise.
func isSequence(ber []byte) bool {
	der, rest, err := toDER(ber, 0)
	if err != nil {
		return false
	}
	var elements []asn1.RawValue
	_, err = asn1.Unmarshal(der, &elements)
	return err == nil && len(rest) == 0
}

// toDER rewrites the first value of BER with the shortest definite lengths, and joins the pieces of
// its octet strings. depth is the number of values around it. rest is what follows it.
func toDER(ber []byte, depth int) (der, rest []byte, err error) {
	if len(ber) < 2 || depth > maxDepth {
		return nil, nil, errDamaged
	}
	tag := ber[0]
	lengthByte := ber[1]

	var content []byte
	if lengthByte == indefinite {
		content, rest, err = convertUntilEndMarker(ber[2:], depth+1)
	} else {
		content, rest, err = cutContent(lengthByte, ber[2:])
		if err == nil && tag&constructed != 0 {
			content, err = convertAll(content, depth+1)
		}
	}
	if err != nil {
		return nil, nil, err
	}

	der, err = encodeDER(tag, content)
	return der, rest, err
}

// cutContent returns the content of a value with a definite length, and what follows the value. lengthByte is the first
// byte of the length, and after has all that follows that byte.
func cutContent(lengthByte byte, after []byte) (content, rest []byte, err error) {
	length := uint64(lengthByte)
	if lengthByte > indefinite {
		count := int(lengthByte - indefinite)
		if count > maxLengthBytes || count > len(after) {
			return nil, nil, errDamaged
		}
		length = 0
		for _, b := range after[:count] {
			length = length<<8 | uint64(b)
		}
		after = after[count:]
	}

	if length > uint64(len(after)) {
		return nil, nil, errDamaged
	}
	return after[:length], after[length:], nil
}

// convertAll applies toDER to each of a series of values.
func convertAll(ber []byte, depth int) (converted []byte, err error) {
	for len(ber) > 0 {
		var der []byte
		der, ber, err = toDER(ber, depth)
		if err != nil {
			return nil, err
		}
		converted = append(converted, der...)
	}
	return converted, nil
}

// convertUntilEndMarker applies toDER to each value before two zero bytes. rest is what follows those.
func convertUntilEndMarker(ber []byte, depth int) (converted, rest []byte, err error) {
	for {
		atEndMarker := len(ber) >= 2 && ber[0] == 0 && ber[1] == 0
		if atEndMarker {
			return converted, ber[2:], nil
		}

		var der []byte
		der, ber, err = toDER(ber, depth)
		if err != nil {
			return nil, nil, err
		}
		converted = append(converted, der...)
	}
}

// encodeDER returns the value with a tag and a content. An octet string in pieces becomes a plain one.
func encodeDER(tag byte, content []byte) (der []byte, err error) {
	if tag == asn1.TagOctetString|constructed {
		tag = asn1.TagOctetString
		content, err = joinPieces(content)
		if err != nil {
			return nil, err
		}
	}

	var builder cryptobyte.Builder
	builder.AddASN1(tags.Tag(tag), func(inner *cryptobyte.Builder) { inner.AddBytes(content) })
	return builder.Bytes()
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
