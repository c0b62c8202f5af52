package records

// This file writes record batches, byte for byte as a KRaft controller does. The comment on Batch has the layout of
// the header, and the constants atLength, atEpoch and so on are the positions of its fields. The builder writes the
// fields that it knows in advance when it begins a batch. It writes those that depend on the records when it "seals"
// the batch, after which no record can be added.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// ErrBatchFull means that the record does not fit into the batch, which holds MaxBatchBytes.
var ErrBatchFull = fmt.Errorf("records: a batch holds at most %d bytes", MaxBatchBytes)

// BatchBuilder builds one batch of metadata records or of control records. An error leaves the
// batch as it was. A builder serves one goroutine.
type BatchBuilder struct {
	// buf is the batch so far: the header and the records.
	buf []byte
	// encoder writes the next value into a buffer of its own, because the value's length precedes it in the batch.
	encoder codec
	// count is the number of records in buf.
	count int32
	// control says that the records are control records. It has no meaning while there are none.
	control bool
	// sealed says that the header is complete, and that the caller has the batch.
	sealed bool
}

// initialBatchCapacity is the memory in bytes with which a builder begins. It holds the header and a few records.
const initialBatchCapacity = 512

// NewBatchBuilder returns a builder whose first record gets the base offset. The timestamp is in
// milliseconds since the Unix epoch.
func NewBatchBuilder(baseOffset int64, epoch int32, timestampMs int64) *BatchBuilder {
	b := &BatchBuilder{buf: make([]byte, batchHeaderSize, initialBatchCapacity)}
	b.begin(baseOffset, epoch, timestampMs)
	return b
}

// begin starts a new batch in the same memory and so overwrites the previous one.
func (b *BatchBuilder) begin(baseOffset int64, epoch int32, timestampMs int64) {
	b.buf = b.buf[:batchHeaderSize]
	b.count = 0
	b.control = false
	b.sealed = false

	clear(b.buf)
	binary.BigEndian.PutUint64(b.buf, uint64(baseOffset))
	binary.BigEndian.PutUint32(b.buf[atEpoch:], uint32(epoch))
	b.buf[atMagic] = batchMagic
	binary.BigEndian.PutUint64(b.buf[atBaseTimestamp:], uint64(timestampMs))
	binary.BigEndian.PutUint64(b.buf[atMaxTimestamp:], uint64(timestampMs))

	// The batch has no producer. So the producer id, the producer epoch and the base sequence are -1, which has all
	// bits set.
	for i := atProducerID; i < atCount; i++ {
		b.buf[i] = 0xff
	}
}

// Add appends a metadata record. After ErrBatchFull the record belongs in the next batch.
func (b *BatchBuilder) Add(r Record, version int16) error {
	b.encoder.output = b.encoder.output[:0]
	if err := b.encoder.appendRecord(r, version); err != nil {
		return err
	}
	return b.addValue(b.encoder.output)
}

// AddControl appends a control record.
func (b *BatchBuilder) AddControl(r ControlRecord) error {
	b.encoder.output = b.encoder.output[:0]
	if err := b.encoder.appendControl(r); err != nil {
		return err
	}

	var keyBuffer [controlKeySize]byte
	key := appendControlKey(keyBuffer[:0], r.ControlType())
	return b.add(true, key, b.encoder.output)
}

// addValue appends a data record whose value is encoded already. Such a record has no key.
func (b *BatchBuilder) addValue(value []byte) error { return b.add(false, nil, value) }

// add appends an encoded record, which is a control record if control is set.
func (b *BatchBuilder) add(control bool, key, value []byte) error {
	if b.sealed {
		return errors.New("records: the batch is sealed")
	}
	if b.count > 0 && control != b.control {
		return errors.New("records: a batch holds either metadata records or control records")
	}

	offsetDelta := b.count
	length := envelopeSize(offsetDelta, key, len(value))
	sizeAfterwards := len(b.buf) + varintSize(int32(length)) + length
	if sizeAfterwards > MaxBatchBytes {
		return ErrBatchFull
	}

	// The buffer at least doubles when it grows. append would grow a large one in smaller steps, with more copies.
	needed := maxVarintSize + length
	if needed > cap(b.buf)-len(b.buf) {
		b.buf = slices.Grow(b.buf, max(needed, len(b.buf)))
	}

	b.buf = appendEnvelope(b.buf, offsetDelta, key, value)
	b.count++
	b.control = control
	return nil
}

// Reserve allocates memory for n more bytes, but not for more than a batch can hold.
func (b *BatchBuilder) Reserve(n int) {
	b.buf = slices.Grow(b.buf, min(n, MaxBatchBytes-len(b.buf)))
}

// Len returns the number of records so far.
func (b *BatchBuilder) Len() int { return int(b.count) }

// Size returns the size of the batch so far, in bytes.
func (b *BatchBuilder) Size() int { return len(b.buf) }

// Savepoint is a state of a BatchBuilder to which Rollback can return.
type Savepoint struct {
	// size is the number of bytes that the batch had.
	size int
	// count is the number of records that the batch had.
	count int32
}

// Savepoint returns the current state.
func (b *BatchBuilder) Savepoint() Savepoint { return Savepoint{size: len(b.buf), count: b.count} }

// Rollback copies the batch to a smaller buffer if it has more memory than maxCapacityFactor times its size, plus
// maxUnusedBytes. The latter spares small batches the copy.
const (
	maxCapacityFactor = 4
	maxUnusedBytes    = 64 << 10
)

// Rollback removes the records added since the mark. If they were most of the batch, it also frees
// their memory, because the batch can be kept for long.
func (b *BatchBuilder) Rollback(m Savepoint) {
	b.buf = b.buf[:m.size]
	b.count = m.count

	if cap(b.buf) > maxCapacityFactor*m.size+maxUnusedBytes {
		smaller := make([]byte, 0, 2*m.size) // Half of it is room for further records.
		b.buf = append(smaller, b.buf...)
	}
}

// Batch seals the batch and returns it, or nil if it has no records.
func (b *BatchBuilder) Batch() Batch {
	if b.count == 0 {
		return nil
	}
	if !b.sealed {
		b.seal()
	}
	return Batch(slices.Clip(b.buf))
}

// seal completes the header with the fields that depend on the records.
func (b *BatchBuilder) seal() {
	b.sealed = true
	binary.BigEndian.PutUint32(b.buf[atLength:], uint32(len(b.buf)-batchPrefixSize))
	if b.control {
		binary.BigEndian.PutUint16(b.buf[atAttributes:], controlAttribute)
	}
	binary.BigEndian.PutUint32(b.buf[atLastOffsetDelta:], uint32(b.count-1))
	binary.BigEndian.PutUint32(b.buf[atCount:], uint32(b.count))

	// The checksum comes last, because it covers everything from the attributes on.
	crc := crc32.Checksum(b.buf[atAttributes:], crcTable)
	binary.BigEndian.PutUint32(b.buf[atCRC:], crc)
}
