package records

// This file reads a record batch: its header, its records, and the checks of both. The format is that of Kafka's class
// DefaultRecordBatch. builder.go writes batches, and envelope.go has the format of each record inside one.
//
// There are two levels of checks. ParseBatch, Records and Decode follow Apache's readers. Check is stricter, and
// accepts only what a KRaft controller writes.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
)

// Batch is one v2 record batch. The metadata log is replicated, committed, stored and fetched in
// batches.
//
//	 0  int64   base offset
//	 8  int32   number of bytes after this field
//	12  int32   leader epoch (in a checkpoint: the checkpoint's epoch)
//	16  int8    magic, 2
//	17  uint32  CRC-32C of the bytes from 21 to the end
//	21  int16   attributes: 0 data, 0x20 control; the metadata log has no others
//	23  int32   last offset delta: count - 1
//	27  int64   base timestamp, milliseconds
//	35  int64   max timestamp, the same
//	43  int64   producer id -1, int16 producer epoch -1, int32 base sequence -1
//	57  int32   number of records
//	61  records
//
// The CRC does not cover offset, length, epoch and magic. A batch is never modified. The methods
// trust the header, so take batches only from ParseBatch, BatchReader or BatchBuilder.
type Batch []byte

// MaxBatchBytes is the largest size of a batch, as in Apache's controller.
const MaxBatchBytes = 8 << 20

// These are the positions of the header's fields, in bytes from the start of a batch.
const (
	atLength          = 8
	atEpoch           = 12
	atMagic           = 16
	atCRC             = 17
	atAttributes      = 21
	atLastOffsetDelta = 23
	atBaseTimestamp   = 27
	atMaxTimestamp    = 35
	atProducerID      = 43
	atProducerEpoch   = 51
	atBaseSequence    = 53
	atCount           = 57
	atRecords         = 61
)

const (
	// batchHeaderSize is the number of bytes before the first record.
	batchHeaderSize = atRecords
	// batchPrefixSize is the number of bytes that the length field does not count: the base offset and itself.
	batchPrefixSize = 12
	// minLengthField is the smallest length that Apache's readers do not treat as corrupt. It is the size of the
	// smallest message in Kafka's oldest format, so it is less than a header needs.
	minLengthField = 14

	// batchMagic is the version of the batch format. The metadata log has no other.
	batchMagic = 2
	// controlAttribute is the bit of the attributes that marks a batch of control records.
	controlAttribute = 0x20
	// compressionMask selects the bits of the attributes that name a compression. They are 0 without one.
	compressionMask = 0x07
	// noProducer is the producer id, producer epoch and base sequence of a batch that no producer has sent.
	noProducer = -1
)

// crcTable is for CRC-32C, the checksum of a batch.
var crcTable = crc32.MakeTable(crc32.Castagnoli)

// BaseOffset returns the offset of the first record.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b)) }

// LastOffset returns the offset of the last record.
func (b Batch) LastOffset() int64 { return b.EndOffset() - 1 }

// EndOffset returns the offset after the last record.
func (b Batch) EndOffset() int64 { return b.BaseOffset() + int64(b.Count()) }

// LengthField returns the number of bytes after the length field.
func (b Batch) LengthField() int32 { return int32(binary.BigEndian.Uint32(b[atLength:])) }

// Magic returns the format version, which is 2.
func (b Batch) Magic() int8 { return int8(b[atMagic]) }

// LeaderEpoch returns the epoch of the leader that wrote the batch.
func (b Batch) LeaderEpoch() int32 { return int32(binary.BigEndian.Uint32(b[atEpoch:])) }

// CRC returns the stored checksum.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[atCRC:]) }

// Attributes returns the attribute bits.
func (b Batch) Attributes() int16 { return int16(binary.BigEndian.Uint16(b[atAttributes:])) }

// Control reports whether the batch holds control records instead of metadata records.
func (b Batch) Control() bool { return b.Attributes()&controlAttribute != 0 }

// LastOffsetDelta returns the header's offset of the last record, relative to the base offset.
// Readers of the metadata log use Count instead.
func (b Batch) LastOffsetDelta() int32 {
	return int32(binary.BigEndian.Uint32(b[atLastOffsetDelta:]))
}

// Timestamp returns the creation time in milliseconds since the Unix epoch.
func (b Batch) Timestamp() int64 { return int64(binary.BigEndian.Uint64(b[atBaseTimestamp:])) }

// MaxTimestamp returns the latest timestamp of a record. KRaft always writes the value of
// Timestamp.
func (b Batch) MaxTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[atMaxTimestamp:])) }

// ProducerID returns the producer's id. KRaft always writes -1.
func (b Batch) ProducerID() int64 { return int64(binary.BigEndian.Uint64(b[atProducerID:])) }

// ProducerEpoch returns the producer's epoch. KRaft always writes -1.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[atProducerEpoch:])) }

// BaseSequence returns the first sequence number. KRaft always writes -1.
func (b Batch) BaseSequence() int32 { return int32(binary.BigEndian.Uint32(b[atBaseSequence:])) }

// Count returns the number of records.
func (b Batch) Count() int { return int(int32(binary.BigEndian.Uint32(b[atCount:]))) }

// ParseBatch splits the first batch off b, without a copy. It checks the batch's length, magic and
// CRC and requires at least one record, but does not check the records. An incomplete batch returns
// io.ErrUnexpectedEOF, and an empty b returns io.EOF.
func ParseBatch(b []byte) (first Batch, rest []byte, err error) {
	if len(b) == 0 {
		return nil, nil, io.EOF
	}

	size, err := batchSize(b)
	if err == io.ErrUnexpectedEOF {
		return nil, b, err // It is not wrapped, so that callers can compare it.
	}
	if err != nil {
		return nil, b, fmt.Errorf("records: %w", err)
	}
	if size > len(b) {
		return nil, b, io.ErrUnexpectedEOF
	}

	// The capacity is limited too, so that an append to the batch cannot overwrite the next one.
	first = Batch(b[:size:size])
	if err := first.checkHeader(); err != nil {
		return nil, b, fmt.Errorf("records: %w", err)
	}
	return first, b[size:], nil
}

// batchSize returns the size that a batch declares in its first bytes. It needs them up to and including the magic,
// and returns io.ErrUnexpectedEOF if there are fewer.
func batchSize(start []byte) (int, error) {
	if len(start) < batchPrefixSize {
		return 0, io.ErrUnexpectedEOF
	}
	length := int32(binary.BigEndian.Uint32(start[atLength:]))
	if length < minLengthField {
		return 0, fmt.Errorf("the batch's length field is %d, which is invalid", length)
	}

	if len(start) <= atMagic {
		return 0, io.ErrUnexpectedEOF
	}
	if start[atMagic] != batchMagic {
		return 0, fmt.Errorf("the batch's magic is %d, not %d", int8(start[atMagic]), batchMagic)
	}
	return batchPrefixSize + int(length), nil
}

// checkHeader checks that a batch has a whole header, the right CRC, and at least one record. The slice must have
// the length that the header declares.
func (b Batch) checkHeader() error {
	if len(b) < batchHeaderSize {
		return fmt.Errorf("a batch of %d bytes is too short for its header", len(b))
	}

	computedCRC := crc32.Checksum(b[atAttributes:], crcTable)
	if computedCRC != b.CRC() {
		return fmt.Errorf("the batch at offset %d is damaged: its CRC is %08x, but its bytes have %08x",
			b.BaseOffset(), b.CRC(), computedCRC)
	}

	if b.Count() < 1 {
		return fmt.Errorf("the batch at offset %d declares %d records", b.BaseOffset(), b.Count())
	}
	return nil
}

// Records iterates over the records and checks them like Apache's raft reader. All timestamps must
// be equal, and headers are not allowed. A data record has a value and no key, a control record has
// both. The position determines the offset. The iteration ends after an error.
func (b Batch) Records() iter.Seq2[RawRecord, error] {
	return func(yield func(RawRecord, error) bool) {
		if b.Attributes()&compressionMask != 0 {
			yield(RawRecord{}, errCompressed(b))
			return
		}

		rest := []byte(b[atRecords:])
		for i := range b.Count() {
			offset := b.BaseOffset() + int64(i)

			// Each record begins with its length as a varint, which takes prefixSize bytes.
			length, prefixSize := readVarint(rest)
			if prefixSize == 0 || length <= 0 || int(length) > len(rest)-prefixSize {
				yield(RawRecord{}, fmt.Errorf("records: the record at offset %d has no valid length", offset))
				return
			}
			end := prefixSize + int(length)

			record := RawRecord{Offset: offset}
			if err := record.parse(rest[prefixSize:end], b.Control()); err != nil {
				yield(RawRecord{}, fmt.Errorf("records: the record at offset %d %w", offset, err))
				return
			}
			if !yield(record, nil) {
				return
			}
			rest = rest[end:]
		}
	}
}

// errCompressed returns the error for a batch with compressed records.
func errCompressed(b Batch) error {
	return fmt.Errorf("records: the batch at offset %d is compressed; the metadata log has no compression",
		b.BaseOffset())
}

// minRecordSize is about the smallest size of a record in bytes.
const minRecordSize = 10

// Decode returns the records of a data batch. It accepts the same batches as Apache's reader. The
// records do not refer to the batch.
func (b Batch) Decode() ([]Record, error) { return b.DecodeUsing(nil) }

// DecodeUsing is Decode with less garbage. It decodes the batch's PartitionChange records into the elements of
// spare, as long as there are any left. So these records are valid only until spare is used again. The lists inside
// them are newly allocated.
func (b Batch) DecodeUsing(spare []PartitionChange) ([]Record, error) {
	if b.Control() {
		return nil, fmt.Errorf("records: the batch at offset %d holds control records", b.BaseOffset())
	}

	c := newCodec()
	defer c.free()
	c.spare = spare

	// The header can declare any number of records, so the size of the batch limits the allocation.
	mostThatFit := len(b)/minRecordSize + 1
	records := make([]Record, 0, min(b.Count(), mostThatFit))
	for raw, err := range b.Records() {
		if err != nil {
			return nil, err
		}
		record, _, err := c.readRecord(raw.Value)
		if err != nil {
			return nil, fmt.Errorf("records: offset %d: %w", raw.Offset, err)
		}
		records = append(records, record)
	}
	return records, nil
}

// DecodeControl returns the records of a control batch. It accepts the same batches as Apache's
// raft reader.
func (b Batch) DecodeControl() ([]ControlRecord, error) {
	if !b.Control() {
		return nil, fmt.Errorf("records: the batch at offset %d holds no control records", b.BaseOffset())
	}

	var records []ControlRecord
	for raw, err := range b.Records() {
		if err != nil {
			return nil, err
		}
		record, err := ReadControl(raw.Key, raw.Value)
		if err != nil {
			return nil, fmt.Errorf("records: offset %d: %w", raw.Offset, err)
		}
		records = append(records, record)
	}
	return records, nil
}

// LeaderChange returns the LeaderChange record at the start of the batch, or nil.
func (b Batch) LeaderChange() *LeaderChange {
	if !b.Control() {
		return nil
	}
	records, err := b.DecodeControl()
	if err != nil || len(records) == 0 {
		return nil
	}

	change, _ := records[0].(*LeaderChange)
	return change
}

// KRaftVoters returns the last KRaftVoters record of the batch, or nil.
func (b Batch) KRaftVoters() (last *KRaftVoters) {
	if !b.Control() {
		return nil
	}
	records, err := b.DecodeControl()
	if err != nil {
		// A batch that cannot be decoded, such as one with an unknown control record, names no voters.
		return nil
	}

	for _, record := range records {
		if voters, ok := record.(*KRaftVoters); ok {
			last = voters
		}
	}
	return last
}

// Check returns an error if KRaft would write the batch differently. It also checks the parts that
// Apache's readers ignore: header fields, offset deltas, record attributes, the shortest form of
// lengths, and bytes after the last record. It checks control records completely, but only the
// envelope of metadata records.
func (b Batch) Check() error {
	err := b.checkCanonicalHeader()
	if err == nil {
		err = b.checkCanonicalRecords()
	}
	if err != nil {
		return fmt.Errorf("records: the batch at offset %d %w", b.BaseOffset(), err)
	}
	return nil
}

// checkCanonicalHeader checks that the header has values that KRaft writes. Its error completes a sentence about
// the batch.
func (b Batch) checkCanonicalHeader() error {
	offsetOverflows := b.EndOffset() <= b.BaseOffset()
	hasProducer := b.ProducerID() != noProducer || b.ProducerEpoch() != noProducer || b.BaseSequence() != noProducer

	switch {
	case b.BaseOffset() < 0 || offsetOverflows:
		return errors.New("has an offset out of range")
	case b.LeaderEpoch() < 0:
		return fmt.Errorf("has leader epoch %d", b.LeaderEpoch())
	case b.Attributes()&^controlAttribute != 0:
		return fmt.Errorf("has attributes %#x", b.Attributes())
	case int(b.LastOffsetDelta()) != b.Count()-1:
		return fmt.Errorf("has last offset delta %d and %d records", b.LastOffsetDelta(), b.Count())
	case b.Timestamp() != b.MaxTimestamp():
		return fmt.Errorf("has base timestamp %d and max timestamp %d, which must be equal",
			b.Timestamp(), b.MaxTimestamp())
	case hasProducer:
		return errors.New("has a producer id, producer epoch or base sequence other than -1")
	case len(b) > MaxBatchBytes:
		return fmt.Errorf("has %d bytes, more than %d", len(b), MaxBatchBytes)
	}
	return nil
}

// checkCanonicalRecords writes each record's key and value again as KRaft does, and checks that the batch consists
// of exactly these bytes. Its error completes a sentence about the batch.
func (b Batch) checkCanonicalRecords() error {
	var canonical []byte
	pos := atRecords
	for raw, err := range b.Records() {
		if err != nil {
			return err
		}

		offsetDelta := int32(raw.Offset - b.BaseOffset())
		canonical = appendEnvelope(canonical[:0], offsetDelta, raw.Key, raw.Value)
		if !bytes.HasPrefix(b[pos:], canonical) {
			return fmt.Errorf("has a record at offset %d whose framing is not valid in KRaft", raw.Offset)
		}
		pos += len(canonical)

		if b.Control() {
			if _, err := readControlStrict(raw.Key, raw.Value); err != nil {
				return fmt.Errorf("has a record at offset %d: %w", raw.Offset, err)
			}
		}
	}

	if pos != len(b) {
		return fmt.Errorf("has %d bytes after its last record", len(b)-pos)
	}
	return nil
}
