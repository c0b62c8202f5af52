package records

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
	buf     []byte
	encoder codec // encodes the next value, because its length precedes it in the batch
	count   int32
	control bool
	sealed  bool
}

// NewBatchBuilder returns a builder whose first record gets the base offset. The timestamp is in
// milliseconds since the Unix epoch.
func NewBatchBuilder(baseOffset int64, epoch int32, timestampMs int64) *BatchBuilder {
	b := &BatchBuilder{buf: make([]byte, atRecords, 512)}
	b.begin(baseOffset, epoch, timestampMs)
	return b
}

// begin starts a new batch in the same memory and so overwrites the previous one.
func (b *BatchBuilder) begin(baseOffset int64, epoch int32, timestampMs int64) {
	b.buf = b.buf[:atRecords]
	b.count = 0
	b.control = false
	b.sealed = false
	clear(b.buf)
	binary.BigEndian.PutUint64(b.buf, uint64(baseOffset))
	binary.BigEndian.PutUint32(b.buf[atEpoch:], uint32(epoch))
	b.buf[atMagic] = batchMagic
	binary.BigEndian.PutUint64(b.buf[atBaseTimestamp:], uint64(timestampMs))
	binary.BigEndian.PutUint64(b.buf[atMaxTimestamp:], uint64(timestampMs))
	for i := atProducerID; i < atCount; i++ {
		b.buf[i] = 0xff // no producer: all three fields are -1
	}
}

// Add appends a metadata record. After ErrBatchFull the record belongs in the next batch.
func (b *BatchBuilder) Add(r Record, version int16) error {
	b.encoder.output = b.encoder.output[:0]
	if err := b.encoder.appendRecord(r, version); err != nil {
		return err
	}
	return b.add(false, nil, b.encoder.output)
}

// AddControl appends a control record.
func (b *BatchBuilder) AddControl(r ControlRecord) error {
	b.encoder.output = b.encoder.output[:0]
	if err := b.encoder.appendControl(r); err != nil {
		return err
	}
	var key [controlKeySize]byte
	return b.add(true, AppendControlKey(key[:0], r.ControlType()), b.encoder.output)
}

func (b *BatchBuilder) add(control bool, key, value []byte) error {
	if b.sealed {
		return errors.New("records: the batch is sealed")
	}
	if b.count > 0 && control != b.control {
		return errors.New("records: a batch holds either metadata records or control records")
	}
	length := envelopeSize(b.count, key, len(value))
	if len(b.buf)+varintSize(int32(length))+length > MaxBatchBytes {
		return ErrBatchFull
	}
	if need := length + maxVarintSize; need > cap(b.buf)-len(b.buf) {
		b.buf = slices.Grow(b.buf, max(need, len(b.buf)))
	}
	b.buf = appendEnvelope(b.buf, b.count, key, value)
	b.count++
	b.control = control
	return nil
}

// appendEnvelope appends a record as KRaft writes it. A data record has a nil key.
func appendEnvelope(dst []byte, offsetDelta int32, key, value []byte) []byte {
	dst = appendVarint(dst, int32(envelopeSize(offsetDelta, key, len(value))))
	dst = append(dst, 0, 0) // attributes, timestamp delta
	dst = appendVarint(dst, offsetDelta)
	if key == nil {
		dst = appendVarint(dst, -1)
	} else {
		dst = appendVarint(dst, int32(len(key)))
		dst = append(dst, key...)
	}
	dst = appendVarint(dst, int32(len(value)))
	dst = append(dst, value...)
	return append(dst, 0) // headers
}

// envelopeSize returns the length of a record, without the varint that holds this length.
func envelopeSize(offsetDelta int32, key []byte, value int) int {
	n := 2 + varintSize(offsetDelta) + 1 + varintSize(int32(value)) + value + 1
	if key != nil {
		n += varintSize(int32(len(key))) - 1 + len(key)
	}
	return n
}

// Reserve allocates memory for n more bytes, but not for more than a batch can hold.
func (b *BatchBuilder) Reserve(n int) {
	b.buf = slices.Grow(b.buf, min(n, MaxBatchBytes-len(b.buf)))
}

// Len returns the number of records so far.
func (b *BatchBuilder) Len() int { return int(b.count) }

// Size returns the size of the batch so far, in bytes.
func (b *BatchBuilder) Size() int { return len(b.buf) }

// BatchMark is a state of a BatchBuilder to which Rollback can return.
type BatchMark struct {
	size  int
	count int32
}

// Mark returns the current state.
func (b *BatchBuilder) Mark() BatchMark { return BatchMark{len(b.buf), b.count} }

// Rollback removes the records added since the mark. If they were most of the batch, it also frees
// their memory, because the batch can be kept for long.
func (b *BatchBuilder) Rollback(m BatchMark) {
	b.buf = b.buf[:m.size]
	b.count = m.count
	if cap(b.buf) > 4*m.size+maxUnusedBytes {
		b.buf = append(make([]byte, 0, 2*m.size), b.buf...)
	}
}

// maxUnusedBytes is the unused memory in bytes above which Rollback copies the batch.
const maxUnusedBytes = 64 << 10

// Batch seals the batch and returns it, or nil if it has no records.
func (b *BatchBuilder) Batch() Batch {
	if b.count == 0 {
		return nil
	}
	if !b.sealed {
		b.sealed = true
		binary.BigEndian.PutUint32(b.buf[atLength:], uint32(len(b.buf)-batchPrefixSize))
		if b.control {
			binary.BigEndian.PutUint16(b.buf[atAttributes:], controlAttribute)
		}
		binary.BigEndian.PutUint32(b.buf[atLastOffsetDelta:], uint32(b.count-1))
		binary.BigEndian.PutUint32(b.buf[atCount:], uint32(b.count))
		binary.BigEndian.PutUint32(b.buf[atCRC:], crc32.Checksum(b.buf[atAttributes:], crcTable))
	}
	return Batch(b.buf[:len(b.buf):len(b.buf)])
}
