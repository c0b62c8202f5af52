package records

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"unicode/utf8"
)

// This file has the fields that hold one value; lists.go has the others. Each method reads, writes,
// prints or parses one field, as the codec's mode says. A tag method handles the tag and then calls
// the plain method. The byte modes come first because they need speed. Null is a nil pointer.

// maxStringBytes is the longest string in bytes that Kafka's flexible encoding can hold.
const maxStringBytes = math.MaxInt16

// ErrInvalidString is the cause of an error for a record with a string that Kafka cannot read back.
var ErrInvalidString = errors.New("a string must be UTF-8 and have at most 32767 bytes")

func (c *codec) bool(name string, p *bool) {
	switch c.mode {
	case writing:
		if *p {
			c.output = append(c.output, 1)
		} else {
			c.output = append(c.output, 0)
		}
	case reading:
		if b := c.take(name, 1); b != nil {
			*p = b[0] != 0
		}
	case printing:
		c.printName(name)
		c.output = strconv.AppendBool(c.output, *p)
	case parsing:
		*p = c.parseBool(name, c.takeMember(name))
	}
}

func (c *codec) boolSince(version int16, name string, p *bool) {
	if c.checkFieldVersion(version, name, *p) {
		c.bool(name, p)
	}
}

func (c *codec) int8(name string, p *int8) {
	switch c.mode {
	case writing:
		c.output = append(c.output, byte(*p))
	case reading:
		if b := c.take(name, 1); b != nil {
			*p = int8(b[0])
		}
	case printing:
		c.printInt(name, int64(*p))
	case parsing:
		*p = parseInt[int8](c, name, c.takeMember(name))
	}
}

func (c *codec) tagInt8(tag uint32, since int16, name string, p *int8, def int8) {
	if c.skipsTagged(tag, *p != def) {
		return
	}
	if c.mode == reading || c.mode == parsing {
		*p = def
	}
	if c.beginTagged(tag, since, name, *p != def, 1) {
		c.int8(name, p)
		c.endTagged()
	}
}

func (c *codec) int16(name string, p *int16) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint16(c.output, uint16(*p))
	case reading:
		if b := c.take(name, 2); b != nil {
			*p = int16(binary.BigEndian.Uint16(b))
		}
	case printing:
		c.printInt(name, int64(*p))
	case parsing:
		*p = parseInt[int16](c, name, c.takeMember(name))
	}
}

func (c *codec) uint16(name string, p *uint16) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint16(c.output, *p)
	case reading:
		if b := c.take(name, 2); b != nil {
			*p = binary.BigEndian.Uint16(b)
		}
	case printing:
		c.printInt(name, int64(*p))
	case parsing:
		*p = parseInt[uint16](c, name, c.takeMember(name))
	}
}

func (c *codec) int32(name string, p *int32) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint32(c.output, uint32(*p))
	case reading:
		if b := c.take(name, 4); b != nil {
			*p = int32(binary.BigEndian.Uint32(b))
		}
	case printing:
		c.printInt(name, int64(*p))
	case parsing:
		*p = parseInt[int32](c, name, c.takeMember(name))
	}
}

func (c *codec) tagInt32(tag uint32, since int16, name string, p *int32, def int32) {
	if c.skipsTagged(tag, *p != def) {
		return
	}
	if c.mode == reading || c.mode == parsing {
		*p = def
	}
	if c.beginTagged(tag, since, name, *p != def, 4) {
		c.int32(name, p)
		c.endTagged()
	}
}

func (c *codec) int64(name string, p *int64) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint64(c.output, uint64(*p))
	case reading:
		if b := c.take(name, 8); b != nil {
			*p = int64(binary.BigEndian.Uint64(b))
		}
	case printing:
		c.printInt(name, *p)
	case parsing:
		*p = parseInt[int64](c, name, c.takeMember(name))
	}
}

func (c *codec) printInt(name string, v int64) {
	c.printName(name)
	c.output = strconv.AppendInt(c.output, v, 10)
}

func (c *codec) float64(name string, p *float64) {
	switch c.mode {
	case writing:
		c.output = binary.BigEndian.AppendUint64(c.output, math.Float64bits(*p))
	case reading:
		if b := c.take(name, 8); b != nil {
			*p = math.Float64frombits(binary.BigEndian.Uint64(b))
		}
	case printing:
		c.printName(name)
		c.output = appendDouble(c.output, *p)
	case parsing:
		*p = c.parseDouble(name, c.takeMember(name))
	}
}

func (c *codec) uuid(name string, p *UUID) {
	switch c.mode {
	case writing:
		c.output = append(c.output, p[:]...)
	case reading:
		copy(p[:], c.take(name, len(p)))
	case printing:
		c.printName(name)
		c.output = appendJSONUUID(c.output, *p)
	case parsing:
		*p = c.parseUUID(name, c.takeMember(name))
	}
}

func (c *codec) string(name string, p *string) {
	switch c.mode {
	case writing:
		c.writeString(name, *p)
	case reading:
		c.readString(name, p)
	case printing:
		c.printName(name)
		c.output = appendJSONString(c.output, *p)
	case parsing:
		*p = c.parseString(name, c.takeMember(name))
	}
}

func (c *codec) stringOrNull(name string, p **string) {
	switch c.mode {
	case writing:
		if *p == nil {
			c.output = append(c.output, 0)
		} else {
			c.writeString(name, **p)
		}
	case reading:
		*p = nil
		if n := c.takeLength(name, true); n >= 0 {
			s := c.takeString(name, n)
			*p = &s
		}
	case printing:
		c.printName(name)
		if *p == nil {
			c.output = append(c.output, "null"...)
		} else {
			c.output = appendJSONString(c.output, **p)
		}
	case parsing:
		if text := c.takeMember(name); !isNull(text) {
			*p = new(c.parseString(name, text))
		}
	}
}

func (c *codec) tagStringOrNull(tag uint32, since int16, name string, p **string) {
	size := 0
	if *p != nil {
		size = uvarintSize(uint32(len(**p))+1) + len(**p)
	}
	if c.beginTagged(tag, since, name, *p != nil, size) {
		c.stringOrNull(name, p)
		c.endTagged()
	}
}

// writeString fails on a string that a reader would refuse or change.
func (c *codec) writeString(name, s string) {
	if len(s) > maxStringBytes {
		c.fail(name, "has %d bytes; %w", len(s), ErrInvalidString)
		return
	}
	if !utf8.ValidString(s) {
		c.fail(name, "is not UTF-8; %w", ErrInvalidString)
		return
	}
	c.output = appendUvarint(c.output, uint32(len(s))+1)
	c.output = append(c.output, s...)
}

func (c *codec) failLong(name string, n int) {
	c.fail(name, "has %d bytes; a string can have %d", n, maxStringBytes)
}

func (c *codec) readString(name string, p *string) {
	*p = c.takeString(name, c.takeLength(name, false))
}

func (c *codec) takeString(name string, n int) string {
	if n > maxStringBytes {
		c.failLong(name, n)
		return ""
	}
	b := c.take(name, n)
	if !utf8.Valid(b) {
		return decodeUTF8(b)
	}
	return string(b)
}

func (c *codec) bytes(name string, p *[]byte) {
	switch c.mode {
	case writing:
		c.output = appendUvarint(c.output, uint32(len(*p))+1)
		c.output = append(c.output, *p...)
	case reading:
		if b := c.take(name, c.takeLength(name, false)); len(b) > 0 {
			*p = append(make([]byte, 0, len(b)), b...)
		}
	case printing:
		c.printName(name)
		c.output = append(c.output, '"')
		c.output = base64.StdEncoding.AppendEncode(c.output, *p)
		c.output = append(c.output, '"')
	case parsing:
		*p = c.parseBytes(name, c.takeMember(name))
	}
}

// take returns the next n bytes of the input, or nil after an error. The caller must copy them.
func (c *codec) take(name string, n int) []byte {
	if n < 0 || n > len(c.input)-c.pos {
		c.failShort(name, n)
		return nil
	}
	b := c.input[c.pos : c.pos+n]
	c.pos += n
	return b
}

func (c *codec) failShort(name string, n int) {
	c.fail(name, "needs %d bytes, but only %d are left", n, len(c.input)-c.pos)
}

// takeLength reads the length of a string, a byte string or a list. It returns -1 for null, and fails
// if null is not allowed. Like Apache's reader, it treats every negative length as null.
func (c *codec) takeLength(name string, nullable bool) int {
	n := int32(c.takeUvarint(name)) - 1
	if n >= 0 {
		return int(n)
	}
	if !nullable {
		c.fail(name, "is null")
		return 0
	}
	return -1
}
