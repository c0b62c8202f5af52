package records

// This file reads and writes the envelope around the key and the value of each record in a batch. The format is that
// of Kafka's class DefaultRecord:
//
//	varint length of the rest | int8 attributes | varlong timestamp delta | varint offset delta
//	varint key length (-1: none) | key | varint value length | value | varint number of headers
//
// In the metadata log, the attributes, the timestamp delta and the number of headers are 0. Only control records have
// a key. The checks of the reader are those of Apache's raft reader.

import "errors"

// RawRecord is one record of a batch. Key and Value share the batch's memory.
type RawRecord struct {
	Offset int64
	// Key is nil in a data batch. In a control batch it holds the record's type.
	Key   []byte
	Value []byte
}

// noKeyLength is the length of the key in a record that has none.
const noKeyLength = -1

// These are the sizes in bytes of the parts that are the same in each envelope that KRaft writes.
const (
	attributesSize     = 1
	timestampDeltaSize = 1
	headerCountSize    = 1
	noKeySize          = 1
)

// These are the errors in a record's envelope. The caller puts "the record at offset N" before them.
var (
	errEnvelope  = errors.New("is cut off or malformed")
	errTimestamp = errors.New("has a timestamp of its own")
	errHeaders   = errors.New("has headers")
	errKeyInData = errors.New("has a key, which only control records have")
	errNoKey     = errors.New("has no key, which control records have")
	errNoValue   = errors.New("has no value")
)

// parse sets Key and Value from an envelope without its leading length. control says whether the record is in a
// control batch.
func (r *RawRecord) parse(envelope []byte, control bool) error {
	// The attributes have no meaning, so they are skipped.
	pos := attributesSize
	if pos >= len(envelope) {
		return errEnvelope
	}

	timestampDelta, size := readVarlong(envelope[pos:])
	if size == 0 {
		return errEnvelope
	}
	if timestampDelta != 0 {
		return errTimestamp
	}
	pos += size

	// The offset delta is skipped too, because the record's position in the batch determines its offset.
	_, size = readVarint(envelope[pos:])
	if size == 0 {
		return errEnvelope
	}
	pos += size

	var err error
	r.Key, pos, err = envelopeBytes(envelope, pos)
	if err != nil {
		return err
	}
	r.Value, _, err = envelopeBytes(envelope, pos)
	if err != nil {
		return err
	}

	// Apache's reader takes the last byte as the number of headers, even if the value ends earlier.
	headerCount := envelope[len(envelope)-1]
	switch {
	case headerCount != 0:
		return errHeaders
	case len(r.Value) == 0:
		return errNoValue
	case control && len(r.Key) == 0:
		return errNoKey
	case !control && r.Key != nil:
		return errKeyInData
	}
	return nil
}

// envelopeBytes reads the key or the value at pos: a length, and that many bytes. It returns the bytes without a
// copy, or nil for a negative length, and the position after them.
func envelopeBytes(envelope []byte, pos int) (data []byte, end int, err error) {
	length, prefixSize := readVarint(envelope[pos:])
	if prefixSize == 0 {
		return nil, 0, errEnvelope
	}

	start := pos + prefixSize
	if length < 0 {
		return nil, start, nil
	}
	if int(length) > len(envelope)-start {
		return nil, 0, errEnvelope
	}

	// The capacity is limited too, so that an append to the bytes cannot overwrite the batch.
	end = start + int(length)
	return envelope[start:end:end], end, nil
}

// appendEnvelope appends a record as KRaft writes it. A data record has a nil key.
func appendEnvelope(dst []byte, offsetDelta int32, key, value []byte) []byte {
	length := envelopeSize(offsetDelta, key, len(value))
	dst = appendVarint(dst, int32(length))
	dst = append(dst, 0, 0) // These are the attributes and the timestamp delta.
	dst = appendVarint(dst, offsetDelta)

	if key == nil {
		dst = appendVarint(dst, noKeyLength)
	} else {
		dst = appendVarint(dst, int32(len(key)))
		dst = append(dst, key...)
	}

	dst = appendVarint(dst, int32(len(value)))
	dst = append(dst, value...)
	return append(dst, 0) // This is the number of headers.
}

// envelopeSize returns the length of a record, without the varint that holds this length.
func envelopeSize(offsetDelta int32, key []byte, valueLength int) int {
	keySize := noKeySize
	if key != nil {
		keySize = varintSize(int32(len(key))) + len(key)
	}
	valueSize := varintSize(int32(valueLength)) + valueLength
	return attributesSize + timestampDeltaSize + varintSize(offsetDelta) + keySize + valueSize + headerCountSize
}
