package records

import (
	"bytes"
	"encoding/json"
	"io"
	"testing"
)

// batchContent is a batch in the form of a dump.
type batchContent struct {
	BaseOffset           int64
	BatchLength          int32
	PartitionLeaderEpoch int32
	Magic                int8
	CRC                  uint32
	Attributes           int16
	LastOffsetDelta      int32
	BaseTimestamp        int64
	MaxTimestamp         int64
	ProducerID           int64
	ProducerEpoch        int16
	BaseSequence         int32
	RecordCount          int
	Control              bool
	Records              []recordContent
}

type recordContent struct {
	Offset      int64
	ControlType ControlType
	Type        string
	APIKey      Key
	Version     int16
	JSON        json.RawMessage
	KeyHex      hexBytes
	ValueHex    hexBytes
}

type batchVector struct {
	Kind    string
	Batches int
	Content []batchContent
	Hex     hexBytes
}

func TestEveryBatchVectorIsReproduced(t *testing.T) {
	readVectors(t, "batches.jsonl.gz", func(line int, v batchVector) {
		rest := []byte(v.Hex)
		var rebuilt []byte
		for i, content := range v.Content {
			b, after, err := ParseBatch(rest)
			if err != nil {
				t.Fatalf("line %d: batch %d: %v", line, i, err)
			}
			if err := b.Check(); err != nil {
				t.Errorf("line %d: batch %d: %v", line, i, err)
			}
			rest = after
			compareBatch(t, line, b, content)
			rebuilt = append(rebuilt, rebuild(t, line, content)...)
		}
		if len(rest) != 0 || v.Batches != len(v.Content) {
			t.Errorf("line %d: %d bytes left", line, len(rest))
		}
		if !bytes.Equal(rebuilt, v.Hex) {
			t.Errorf("line %d: rebuilt\n got %x\nwant %x", line, rebuilt, []byte(v.Hex))
		}

		stream := NewBatchReader(byteByByte(v.Hex))
		for i := range v.Content {
			if _, err := stream.Next(); err != nil {
				t.Errorf("line %d: batch %d from a stream: %v", line, i, err)
			}
		}
		if _, err := stream.Next(); err != io.EOF || stream.Position() != int64(len(v.Hex)) {
			t.Errorf("line %d: the stream ends with %v at %d", line, err, stream.Position())
		}
	})
}

// byteByByte returns a reader that returns one byte for each read.
func byteByByte(b []byte) io.Reader {
	var readers []io.Reader
	for i := range b {
		readers = append(readers, bytes.NewReader(b[i:i+1]))
	}
	return io.MultiReader(readers...)
}

func compareBatch(t *testing.T, line int, b Batch, want batchContent) {
	t.Helper()
	got := batchContent{
		BaseOffset:           b.BaseOffset(),
		BatchLength:          b.LengthField(),
		PartitionLeaderEpoch: b.LeaderEpoch(),
		Magic:                b.Magic(),
		CRC:                  b.CRC(),
		Attributes:           b.Attributes(),
		LastOffsetDelta:      b.LastOffsetDelta(),
		BaseTimestamp:        b.Timestamp(),
		MaxTimestamp:         b.MaxTimestamp(),
		ProducerID:           b.ProducerID(),
		ProducerEpoch:        b.ProducerEpoch(),
		BaseSequence:         b.BaseSequence(),
		RecordCount:          b.Count(),
		Control:              b.Control(),
	}
	head := want
	head.Records = nil
	if a, b := mustJSON(t, got), mustJSON(t, head); !bytes.Equal(a, b) {
		t.Errorf("line %d: header\n got %s\nwant %s", line, a, b)
	}
	if b.LastOffset() != want.BaseOffset+int64(want.LastOffsetDelta) || b.EndOffset() != b.LastOffset()+1 {
		t.Errorf("line %d: last offset %d, end offset %d", line, b.LastOffset(), b.EndOffset())
	}
	i := 0
	for raw, err := range b.Records() {
		if err != nil {
			t.Fatalf("line %d: %v", line, err)
		}
		w := want.Records[i]
		if raw.Offset != w.Offset || !bytes.Equal(raw.Value, w.ValueHex) || !bytes.Equal(raw.Key, w.KeyHex) {
			t.Errorf("line %d: record %d differs", line, i)
		}
		i++
	}
	if i != len(want.Records) {
		t.Errorf("line %d: %d records, want %d", line, i, len(want.Records))
	}
	if b.Control() {
		compareControls(t, line, b, want.Records)
	} else {
		compareRecords(t, line, b, want.Records)
	}
}

func compareControls(t *testing.T, line int, b Batch, want []recordContent) {
	t.Helper()
	controls, err := b.DecodeControl()
	if err != nil {
		t.Fatalf("line %d: %v", line, err)
	}
	for i, c := range controls {
		w := want[i]
		if c.ControlType() != w.ControlType || c.ControlType().String() != w.Type {
			t.Errorf("line %d: type %v, want %v (%s)", line, c.ControlType(), w.ControlType, w.Type)
		}
		if printed, err := AppendControlJSON(nil, c); err != nil || !sameJSON(t, printed, w.JSON) {
			t.Errorf("line %d: %v: %v %s, want %s", line, c.ControlType(), err, printed, w.JSON)
		}
	}
}

func compareRecords(t *testing.T, line int, b Batch, want []recordContent) {
	t.Helper()
	records, err := b.Decode()
	if err != nil {
		t.Fatalf("line %d: %v", line, err)
	}
	for i, r := range records {
		w := want[i]
		printed, err := AppendJSON(nil, r, w.Version)
		if err != nil || !sameJSON(t, printed, w.JSON) || r.APIKey() != w.APIKey {
			t.Errorf("line %d: %v: %v %s, want %s", line, r.APIKey(), err, printed, w.JSON)
		}
	}
}

// rebuild builds the batch again from the values of its records.
func rebuild(t *testing.T, line int, content batchContent) Batch {
	t.Helper()
	builder := NewBatchBuilder(content.BaseOffset, content.PartitionLeaderEpoch, content.BaseTimestamp)
	for _, r := range content.Records {
		if err := addRecord(builder, content.Control, r); err != nil {
			t.Fatalf("line %d: %v", line, err)
		}
	}
	if builder.Len() != content.RecordCount || builder.Size() != int(content.BatchLength)+batchPrefixSize {
		t.Errorf("line %d: %d records, %d bytes", line, builder.Len(), builder.Size())
	}
	return builder.Batch()
}

func addRecord(builder *BatchBuilder, control bool, content recordContent) error {
	if control {
		r, err := ReadControl(content.KeyHex, content.ValueHex)
		if err != nil {
			return err
		}
		return builder.AddControl(r)
	}
	r, version, err := ReadRecord(content.ValueHex)
	if err != nil {
		return err
	}
	return builder.Add(r, version)
}

func mustJSON(t *testing.T, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestOddBatchesAreReadAsInApache(t *testing.T) {
	readVectors(t, "invalid.jsonl", func(line int, v invalidVector) {
		if v.Kind != "batch" {
			return
		}
		batches, records, err := readAll(v.Hex)
		if (err == nil) != v.Apache.Accepted {
			t.Errorf("line %d: %s: %v, Apache accepts: %v", line, v.Case, err, v.Apache.Accepted)
			return
		}
		if err == nil && (batches != v.Apache.Batches || records != v.Apache.Records) {
			t.Errorf("line %d: %s: %d batches and %d records, Apache reads %d and %d",
				line, v.Case, batches, records, v.Apache.Batches, v.Apache.Records)
		}
	})
}

// readAll counts the batches and records up to the end or up to an incomplete batch.
func readAll(b []byte) (batches, records int, err error) {
	for {
		first, rest, err := ParseBatch(b)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return batches, records, nil
		}
		if err != nil {
			return batches, records, err
		}
		b = rest
		if first.Control() {
			_, err = first.DecodeControl()
		} else {
			_, err = first.Decode()
		}
		if err != nil {
			return batches, records, err
		}
		batches++
		records += first.Count()
	}
}
