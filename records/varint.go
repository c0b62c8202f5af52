package records

// This file has Kafka's integers of variable length, as in its class ByteUtils. Each byte holds seven bits of the
// number, the least significant ones first. Its highest bit is set if another byte follows.
//
// Lengths, counts, tags and the frame of a record are unsigned and have 32 bits. The envelope of a record in a batch
// has signed numbers in the zigzag encoding, which maps 0, -1, 1, -2 … to 0, 1, 2, 3 …, so that -1 takes one byte.

import "encoding/binary"

const (
	// varintBits is the number of a value's bits in each byte.
	varintBits = 7
	// varintMask selects those bits of a byte.
	varintMask = 0x7f
	// varintMore is the bit that says that another byte follows. A byte below it is the last one.
	varintMore = 0x80

	// maxVarintSize is the largest size of a 32-bit varint in bytes.
	maxVarintSize = 5
	// maxVarlongSize is the largest size of a 64-bit varint in bytes.
	maxVarlongSize = 10
)

// appendUvarint appends an unsigned varint in its shortest form.
func appendUvarint(dst []byte, v uint32) []byte { return binary.AppendUvarint(dst, uint64(v)) }

// uvarintSize returns the number of bytes that appendUvarint appends.
func uvarintSize(v uint32) int {
	size := 1
	for v >= varintMore {
		v >>= varintBits
		size++
	}
	return size
}

// readUvarint reads the unsigned varint at the start of data. It returns the value and its size in bytes. The size
// is 0 if the varint is cut off or too long. Like Apache's reader, it accepts longer forms than necessary up to five
// bytes, and drops the bits above 32.
func readUvarint(data []byte) (v uint32, size int) {
	for i, b := range data {
		if i == maxVarintSize-1 && b >= varintMore {
			return 0, 0
		}
		v |= uint32(b&varintMask) << (varintBits * i)
		if b < varintMore {
			return v, i + 1
		}
	}
	return 0, 0
}

// takeUvarint reads an unsigned varint from the codec's input. It returns 0 after an error, which gets the name of
// the field.
func (c *codec) takeUvarint(name string) uint32 {
	// Most varints have a single byte, which needs no loop.
	if c.pos < len(c.input) && c.input[c.pos] < varintMore {
		c.pos++
		return uint32(c.input[c.pos-1])
	}

	v, size := readUvarint(c.input[c.pos:])
	if size == 0 {
		c.fail(name, "has a varint that is too long or cut off")
	}
	c.pos += size
	return v
}

// zigzag returns the unsigned number that stands for a signed one. The sign becomes its lowest bit.
func zigzag(v int32) uint32 { return uint32(v<<1) ^ uint32(v>>31) }

// appendVarint appends a signed varint in its shortest form.
func appendVarint(dst []byte, v int32) []byte { return appendUvarint(dst, zigzag(v)) }

// varintSize returns the number of bytes that appendVarint appends.
func varintSize(v int32) int { return uvarintSize(zigzag(v)) }

// readVarint reads the signed varint at the start of data. It returns the value and its size in bytes. The size is 0
// if the varint is cut off or too long.
func readVarint(data []byte) (v int32, size int) {
	unsigned, size := readUvarint(data)
	return int32(unsigned>>1) ^ -int32(unsigned&1), size // This is the inverse of zigzag.
}

// readVarlong is readVarint for a number of 64 bits.
func readVarlong(data []byte) (v int64, size int) {
	var unsigned uint64
	for i, b := range data {
		if i == maxVarlongSize-1 && b >= varintMore {
			return 0, 0
		}
		unsigned |= uint64(b&varintMask) << (varintBits * i)
		if b < varintMore {
			return int64(unsigned>>1) ^ -int64(unsigned&1), i + 1
		}
	}
	return 0, 0
}
