package records

// This file has the codec's methods for fields that hold one value; lists.go has the others. A record lists its
// fields by calling these methods, each with the field's name in Kafka's schema and a pointer to the field.
//
// To "code" a field means to do what the codec's mode says: write it as bytes, read it from bytes, print it as JSON
// or parse it from JSON. The modes for bytes come first in each switch because they need speed. In the modes for the
// tagged section, an untagged field does nothing. Errors go to c.fail, and the caller checks once at the end.
//
// A method whose name begins with "tag" codes a tagged field (KIP-482), which is left out if it equals its default.
// It handles the tag, and then calls the plain method for the value. Numbers are big-endian, and null is a nil pointer.

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"unicode/utf8"
)

// These are the sizes in bytes of the values that have a fixed size.
const (
	int8Size  = 1
	int16Size = 2
	int32Size = 4
	int64Size = 8
	uuidSize  = 16
)

// maxStringBytes is the longest string in bytes that Kafka's flexible encoding can hold.
const maxStringBytes = math.MaxInt16

// ErrInvalidString is the cause of an error for a record with a string that Kafka cannot read back.
var ErrInvalidString = errors.New("a string must be UTF-8 and have at most 32767 bytes")

// bool codes a boolean as one byte. Like Apache's reader, it takes each byte other than 0 as true.
func (c *codec) bool(name string, field *bool) {
	switch c.mode {
	case writing:
		if *field {
			c.output = append(c.output, 1)
		} else {
			c.output = append(c.output, 0)
		}
	case reading:
		if data := c.take(name, int8Size); data != nil {
			*field = data[0] != 0
		}
	case printing:
		c.printName(name)
		c.output = strconv.AppendBool(c.output, *field)
	}
}

// boolSince codes an untagged boolean that earlier versions of the record lack. There it must be false.
func (c *codec) boolSince(since sinceVersion, name string, field *bool) {
	if c.checkFieldVersion(since, name, *field) {
		c.bool(name, field)
	}
}

func (c *codec) int8(name string, field *int8) {
	switch c.mode {
	case writing:
		c.output = append(c.output, byte(*field))
	case reading:
		if data := c.take(name, int8Size); data != nil {
			*field = int8(data[0])
		}
	case printing:
		c.printInt(name, int64(*field))
	}
}

// tagInt8 codes a tagged int8. It has the default value if the input does not have the tag.
func (c *codec) tagInt8(tag tagNumber, since sinceVersion, name string, field *int8, defaultValue int8) {
	if c.skipsTagged(tag, *field != defaultValue) {
		return
	}
	if c.mode == reading {
		*field = defaultValue
	}
	if c.beginTagged(tag, since, name, *field != defaultValue, int8Size) {
		c.int8(name, field)
		c.endTagged()
	}
}

func (c *codec) int16(name string, field *int16) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint16(c.output, uint16(*field))
	case reading:
		if data := c.take(name, int16Size); data != nil {
			*field = int16(binary.BigEndian.Uint16(data))
		}
	case printing:
		c.printInt(name, int64(*field))
	}
}

func (c *codec) uint16(name string, field *uint16) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint16(c.output, *field)
	case reading:
		if data := c.take(name, int16Size); data != nil {
			*field = binary.BigEndian.Uint16(data)
		}
	case printing:
		c.printInt(name, int64(*field))
	}
}

func (c *codec) int32(name string, field *int32) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint32(c.output, uint32(*field))
	case reading:
		if data := c.take(name, int32Size); data != nil {
			*field = int32(binary.BigEndian.Uint32(data))
		}
	case printing:
		c.printInt(name, int64(*field))
	}
}

// tagInt32 codes a tagged int32. It has the default value if the input does not have the tag.
func (c *codec) tagInt32(tag tagNumber, since sinceVersion, name string, field *int32, defaultValue int32) {
	if c.skipsTagged(tag, *field != defaultValue) {
		return
	}
	if c.mode == reading {
		*field = defaultValue
	}
	if c.beginTagged(tag, since, name, *field != defaultValue, int32Size) {
		c.int32(name, field)
		c.endTagged()
	}
}

func (c *codec) int64(name string, field *int64) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint64(c.output, uint64(*field))
	case reading:
		if data := c.take(name, int64Size); data != nil {
			*field = int64(binary.BigEndian.Uint64(data))
		}
	case printing:
		c.printInt(name, *field)
	}
}

// float64 codes a number as the 64 bits of IEEE 754.
func (c *codec) float64(name string, field *float64) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint64(c.output, math.Float64bits(*field))
	case reading:
		if data := c.take(name, int64Size); data != nil {
			*field = math.Float64frombits(binary.BigEndian.Uint64(data))
		}
	case printing:
		c.printName(name)
		c.output = appendDouble(c.output, *field)
	}
}

func (c *codec) uuid(name string, field *UUID) {
	switch c.mode {
	case writing:
		c.output = append(c.output, field[:]...)
	case reading:
		copy(field[:], c.take(name, uuidSize))
	case printing:
		c.printName(name)
		c.output = appendJSONUUID(c.output, *field)
	}
}

// string codes a string that cannot be null, as its length and its bytes in UTF-8.
func (c *codec) string(name string, field *string) {
	switch c.mode {
	case writing:
		c.writeString(name, *field)
	case reading:
		c.readString(name, field)
	case printing:
		c.printName(name)
		c.output = appendJSONString(c.output, *field)
	}
}

// stringOrNull codes a string that can be null.
func (c *codec) stringOrNull(name string, field **string) {
	switch c.mode {
	case writing:
		if *field == nil {
			c.output = append(c.output, encodedNull)
		} else {
			c.writeString(name, **field)
		}
	case reading:
		*field = nil
		length := c.takeLength(name, nullAllowed)
		if length != nullLength {
			s := c.takeString(name, length)
			*field = &s
		}
	case printing:
		c.printName(name)
		if *field == nil {
			c.output = append(c.output, "null"...)
		} else {
			c.output = appendJSONString(c.output, **field)
		}
	}
}

// tagStringOrNull codes a tagged string whose default is null.
func (c *codec) tagStringOrNull(tag tagNumber, since sinceVersion, name string, field **string) {
	hasValue := *field != nil
	size := 0
	if hasValue {
		length := len(**field)
		size = lengthSize(length) + length
	}

	if c.beginTagged(tag, since, name, hasValue, size) {
		c.stringOrNull(name, field)
		c.endTagged()
	}
}

// writeString appends a string with its length. It fails on a string that a reader would refuse or change.
func (c *codec) writeString(name, s string) {
	if len(s) > maxStringBytes {
		c.fail(name, "has %d bytes; %w", len(s), ErrInvalidString)
		return
	}
	if !utf8.ValidString(s) {
		c.fail(name, "is not UTF-8; %w", ErrInvalidString)
		return
	}

	c.output = appendLength(c.output, len(s))
	c.output = append(c.output, s...)
}

// readString reads a string that cannot be null, with its length.
func (c *codec) readString(name string, field *string) {
	length := c.takeLength(name, nullForbidden)
	*field = c.takeString(name, length)
}

// takeString reads the bytes of a string whose length has been read. It replaces invalid UTF-8 as Java does, so that
// the string is the one that Apache's brokers see.
func (c *codec) takeString(name string, length int) string {
	if length > maxStringBytes {
		c.failLong(name, length)
		return ""
	}

	data := c.take(name, length)
	if !utf8.Valid(data) {
		return decodeUTF8(data)
	}
	return string(data)
}

// failLong records that the input has a string that is too long.
func (c *codec) failLong(name string, length int) {
	c.fail(name, "has %d bytes; a string can have %d", length, maxStringBytes)
}

// bytes codes a byte string that cannot be null. JSON has it in base64. An empty one is read as nil.
func (c *codec) bytes(name string, field *[]byte) {
	switch c.mode {
	case writing:
		c.output = appendLength(c.output, len(*field))
		c.output = append(c.output, *field...)
	case reading:
		length := c.takeLength(name, nullForbidden)
		data := c.take(name, length)
		if len(data) > 0 {
			*field = append(make([]byte, 0, len(data)), data...)
		}
	case printing:
		c.printName(name)
		c.output = append(c.output, '"')
		c.output = base64.StdEncoding.AppendEncode(c.output, *field)
		c.output = append(c.output, '"')
	}
}

// take consumes the next n bytes of the input and returns them, or nil after an error. The caller must copy them,
// because a record must not refer to the input.
func (c *codec) take(name string, n int) []byte {
	if n < 0 || n > len(c.input)-c.pos {
		c.failShort(name, n)
		return nil
	}

	data := c.input[c.pos : c.pos+n]
	c.pos += n
	return data
}

// failShort records that the input ends before the n bytes of a field.
func (c *codec) failShort(name string, n int) {
	c.fail(name, "needs %d bytes, but only %d are left", n, len(c.input)-c.pos)
}

// A string, a byte string or a list begins with its length plus one, as an unsigned varint. That leaves 0 for null.
const (
	// encodedNull is the byte that stands for null.
	encodedNull = 0
	// nullLength is the length that takeLength returns for null.
	nullLength = -1
)

// These are the values of each argument that says whether a field is nullable.
const (
	nullAllowed   = true
	nullForbidden = false
)

// appendLength appends the length of a string, a byte string or a list that is not null.
func appendLength(dst []byte, length int) []byte { return appendUvarint(dst, uint32(length)+1) }

// lengthSize returns the number of bytes that appendLength appends.
func lengthSize(length int) int { return uvarintSize(uint32(length) + 1) }

// takeLength reads the length of a string, a byte string or a list. It returns nullLength for null, and fails if
// null is not allowed. Like Apache's reader, it treats every negative length as null.
func (c *codec) takeLength(name string, nullable bool) int {
	length := int32(c.takeUvarint(name)) - 1
	if length >= 0 {
		return int(length)
	}
	if !nullable {
		c.fail(name, "is null")
		return 0
	}
	return nullLength
}
