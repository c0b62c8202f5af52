package records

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

// Positions in a batch.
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
	batchPrefixSize   = 12 // number of bytes that the length field does not count
	minLengthField    = 14 // Apache treats a smaller length as corrupt
)

const (
	batchMagic       = 2
	controlAttribute = 0x20
	compressionMask  = 0x07
)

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
		return nil, b, err
	}
	if err != nil {
		return nil, b, fmt.Errorf("records: %w", err)
	}
	if size > len(b) {
		return nil, b, io.ErrUnexpectedEOF
	}
	first = Batch(b[:size:size])
	if err := first.checkHeader(); err != nil {
		return nil, b, fmt.Errorf("records: %w", err)
	}
	return first, b[size:], nil
}

// batchSize returns the size of the batch that begins with b. It needs the first atMagic+1 bytes.
func batchSize(b []byte) (int, error) {
	if len(b) < batchPrefixSize {
		return 0, io.ErrUnexpectedEOF
	}
	length := int32(binary.BigEndian.Uint32(b[atLength:]))
	if length < minLengthField {
		return 0, fmt.Errorf("the batch's length field is %d", length)
	}
	if len(b) <= atMagic {
		return 0, io.ErrUnexpectedEOF
	}
	if b[atMagic] != batchMagic {
		return 0, fmt.Errorf("the batch's magic is %d, not %d", int8(b[atMagic]), batchMagic)
	}
	return int(length) + batchPrefixSize, nil
}

// checkHeader checks a batch whose slice has the length that its header declares.
func (b Batch) checkHeader() error {
	if len(b) < atRecords {
		return fmt.Errorf("a batch of %d bytes is too short for its header", len(b))
	}
	if crc := crc32.Checksum(b[atAttributes:], crcTable); crc != b.CRC() {
		return fmt.Errorf("the batch at offset %d is damaged: its CRC is %08x, but its bytes have %08x",
			b.BaseOffset(), b.CRC(), crc)
	}
	if n := b.Count(); n < 1 {
		return fmt.Errorf("the batch at offset %d declares %d records", b.BaseOffset(), n)
	}
	return nil
}

// RawRecord is one record of a batch. Key and Value share the batch's memory.
type RawRecord struct {
	Offset int64
	Key    []byte // nil in a data batch
	Value  []byte
}

// Records iterates over the records and checks them like Apache's raft reader. All timestamps must
// be equal, and headers are not allowed. A data record has a value and no key, a control record has
// both. The position determines the offset. The iteration ends after an error.
func (b Batch) Records() iter.Seq2[RawRecord, error] {
	return func(yield func(RawRecord, error) bool) {
		if b.Attributes()&compressionMask != 0 {
			err := fmt.Errorf("records: the batch at offset %d is compressed; the metadata log has no compression",
				b.BaseOffset())
			yield(RawRecord{}, err)
			return
		}
		rest := []byte(b[atRecords:])
		for i := range b.Count() {
			offset := b.BaseOffset() + int64(i)
			n, size := readVarint(rest)
			if size == 0 || n <= 0 || int(n) > len(rest)-size {
				yield(RawRecord{}, fmt.Errorf("records: the record at offset %d has no valid length", offset))
				return
			}
			r := RawRecord{Offset: offset}
			if err := r.parse(rest[size:size+int(n)], b.Control()); err != nil {
				yield(RawRecord{}, fmt.Errorf("records: the record at offset %d %w", offset, err))
				return
			}
			if !yield(r, nil) {
				return
			}
			rest = rest[size+int(n):]
		}
	}
}

// Errors in a record's envelope. The caller puts "the record at offset N" before them.
var (
	errEnvelope  = errors.New("is cut off or malformed")
	errTimestamp = errors.New("has a timestamp of its own")
	errHeaders   = errors.New("has headers")
	errKeyInData = errors.New("has a key, which only control records have")
	errNoKey     = errors.New("has no key, which control records have")
	errNoValue   = errors.New("has no value")
)

// parse reads the record's envelope, without the length before it:
//
//	int8 attributes | varlong timestamp delta | varint offset delta
//	varint key length (-1: none) | key | varint value length | value | varint headers
func (r *RawRecord) parse(b []byte, control bool) error {
	pos := 1 // the attributes have no meaning
	if pos >= len(b) {
		return errEnvelope
	}
	timestamp, n := readVarlong(b[pos:])
	if n == 0 {
		return errEnvelope
	}
	if timestamp != 0 {
		return errTimestamp
	}
	pos += n
	if _, n = readVarint(b[pos:]); n == 0 { // the position determines the offset
		return errEnvelope
	}
	pos += n
	var err error
	if r.Key, pos, err = envelopeBytes(b, pos); err != nil {
		return err
	}
	if r.Value, _, err = envelopeBytes(b, pos); err != nil {
		return err
	}
	// Apache's reader checks the last byte, even if the value ends earlier.
	if b[len(b)-1] != 0 {
		return errHeaders
	}
	switch {
	case len(r.Value) == 0:
		return errNoValue
	case control && len(r.Key) == 0:
		return errNoKey
	case !control && r.Key != nil:
		return errKeyInData
	}
	return nil
}

// envelopeBytes reads a length and that many bytes. A negative length means null.
func envelopeBytes(b []byte, pos int) ([]byte, int, error) {
	length, n := readVarint(b[pos:])
	if n == 0 {
		return nil, 0, errEnvelope
	}
	pos += n
	if length < 0 {
		return nil, pos, nil
	}
	if int(length) > len(b)-pos {
		return nil, 0, errEnvelope
	}
	return b[pos : pos+int(length) : pos+int(length)], pos + int(length), nil
}

// minRecordSize is about the smallest size of a record. Decode uses it to limit its first allocation,
// because the header can declare any number of records.
const minRecordSize = 10

// Decode returns the records of a data batch. It accepts the same batches as Apache's reader. The
// records do not refer to the batch.
func (b Batch) Decode() ([]Record, error) { return b.DecodeUsing(nil) }

// DecodeUsing is Decode with less garbage: the first changes of partitions are the elements of spare,
// which it overwrites. Their lists are new.
func (b Batch) DecodeUsing(spare []PartitionChange) ([]Record, error) {
	if b.Control() {
		return nil, fmt.Errorf("records: the batch at offset %d holds control records", b.BaseOffset())
	}
	c := newCodec()
	defer c.free()
	c.spare = spare
	records := make([]Record, 0, min(b.Count(), len(b)/minRecordSize+1))
	for raw, err := range b.Records() {
		if err != nil {
			return nil, err
		}
		r, _, err := c.readRecord(raw.Value)
		if err != nil {
			return nil, fmt.Errorf("records: offset %d: %w", raw.Offset, err)
		}
		records = append(records, r)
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
		r, err := ReadControl(raw.Key, raw.Value)
		if err != nil {
			return nil, fmt.Errorf("records: offset %d: %w", raw.Offset, err)
		}
		records = append(records, r)
	}
	return records, nil
}

// Check returns an error if KRaft would write the batch differently. It also checks the parts that
// Apache's readers ignore: header fields, offset deltas, record attributes, the shortest form of
// lengths, and bytes after the last record. It checks control records completely, but only the
// envelope of metadata records.
func (b Batch) Check() error {
	if err := b.check(); err != nil {
		return fmt.Errorf("records: the batch at offset %d %w", b.BaseOffset(), err)
	}
	return nil
}

func (b Batch) check() error {
	switch {
	case b.BaseOffset() < 0 || b.EndOffset() <= b.BaseOffset():
		return errors.New("has an offset out of range")
	case b.LeaderEpoch() < 0:
		return fmt.Errorf("has leader epoch %d", b.LeaderEpoch())
	case b.Attributes()&^controlAttribute != 0:
		return fmt.Errorf("has attributes %#x", b.Attributes())
	case int(b.LastOffsetDelta()) != b.Count()-1:
		return fmt.Errorf("has last offset delta %d and %d records", b.LastOffsetDelta(), b.Count())
	case b.Timestamp() != b.MaxTimestamp():
		return errors.New("has two timestamps")
	case b.ProducerID() != -1 || b.ProducerEpoch() != -1 || b.BaseSequence() != -1:
		return errors.New("has a producer")
	case len(b) > MaxBatchBytes:
		return fmt.Errorf("has %d bytes, more than %d", len(b), MaxBatchBytes)
	}
	var canonical []byte // the current record as KRaft writes it
	size := atRecords
	for raw, err := range b.Records() {
		if err != nil {
			return err
		}
		canonical = appendEnvelope(canonical[:0], int32(raw.Offset-b.BaseOffset()), raw.Key, raw.Value)
		if !bytes.HasPrefix(b[size:], canonical) {
			return fmt.Errorf("has a record at offset %d whose envelope differs from KRaft's", raw.Offset)
		}
		size += len(canonical)
		if b.Control() {
			if _, err := ReadControlStrict(raw.Key, raw.Value); err != nil {
				return fmt.Errorf("has a record at offset %d: %w", raw.Offset, err)
			}
		}
	}
	if size != len(b) {
		return fmt.Errorf("has %d bytes after its last record", len(b)-size)
	}
	return nil
}
