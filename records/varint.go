package records

import "encoding/binary"

// Kafka's varints have seven bits in each byte, the least significant bits first. Lengths, counts,
// tags and the frame are unsigned and have 32 bits. The record envelope of a batch uses zigzag
// varints.

// maxVarintSize is the largest size of a 32-bit varint in bytes.
const maxVarintSize = 5

// appendUvarint appends an unsigned varint in its shortest form.
func appendUvarint(b []byte, v uint32) []byte { return binary.AppendUvarint(b, uint64(v)) }

// uvarintSize returns the number of bytes that appendUvarint appends.
func uvarintSize(v uint32) int {
	n := 1
	for v >= 0x80 {
		v >>= 7
		n++
	}
	return n
}

// readUvarint reads the unsigned varint at the start of b. It returns the value and the number of
// bytes, or 0 bytes if there is none. Like Apache's reader, it accepts longer forms than necessary
// up to five bytes, and drops the bits above 32.
func readUvarint(b []byte) (v uint32, n int) {
	for i, x := range b {
		if i == 4 && x >= 0x80 {
			return 0, 0
		}
		v |= uint32(x&0x7f) << (7 * i)
		if x < 0x80 {
			return v, i + 1
		}
	}
	return 0, 0
}

// takeUvarint reads an unsigned varint. It returns 0 after an error.
func (c *codec) takeUvarint(name string) uint32 {
	if c.pos < len(c.input) && c.input[c.pos] < 0x80 {
		c.pos++
		return uint32(c.input[c.pos-1])
	}
	v, n := readUvarint(c.input[c.pos:])
	if n == 0 {
		c.fail(name, "has a varint that is too long or cut off")
	}
	c.pos += n
	return v
}

// appendVarint appends a zigzag varint in its shortest form.
func appendVarint(b []byte, v int32) []byte {
	return appendUvarint(b, uint32(v<<1)^uint32(v>>31))
}

// varintSize returns the number of bytes that appendVarint appends.
func varintSize(v int32) int {
	return uvarintSize(uint32(v<<1) ^ uint32(v>>31))
}

// readVarint is readUvarint for a zigzag varint.
func readVarint(b []byte) (v int32, n int) {
	u, n := readUvarint(b)
	return int32(u>>1) ^ -int32(u&1), n
}

// readVarlong is readVarint for 64 bits, which take at most ten bytes.
func readVarlong(b []byte) (v int64, n int) {
	var u uint64
	for i, x := range b {
		if i == 9 && x >= 0x80 {
			return 0, 0
		}
		u |= uint64(x&0x7f) << (7 * i)
		if x < 0x80 {
			return int64(u>>1) ^ -int64(u&1), i + 1
		}
	}
	return 0, 0
}
