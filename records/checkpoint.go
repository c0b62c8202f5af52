package records

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
)

// A checkpoint is a file of batches with the metadata at one offset:
//
//	control batch   SnapshotHeader; with kraft.version 1 also KRaftVersion and KRaftVoters
//	data batches    the records of the image
//	control batch   SnapshotFooter
//
// Its own offsets start at 0 and are not offsets of the log. Each batch has the checkpoint's epoch.
// A file without a footer is incomplete.

// SnapshotID identifies a snapshot of the metadata log.
type SnapshotID struct {
	EndOffset int64 // the offset after the last record in the snapshot
	Epoch     int32 // leader epoch of the last batch in the snapshot
}

const checkpointSuffix = ".checkpoint"

// FileName returns Kafka's name for the snapshot's file.
func (id SnapshotID) FileName() string { return id.String() + checkpointSuffix }

// String returns the file name without its suffix.
func (id SnapshotID) String() string {
	return fmt.Sprintf("%020d-%010d", id.EndOffset, id.Epoch)
}

var checkpointName = regexp.MustCompile(`^(\d{20})-(\d{10})\` + checkpointSuffix + `$`)

// ParseSnapshotFileName returns the snapshot's id from its file name. It returns false for other
// files, such as unfinished ones and those marked for deletion.
func ParseSnapshotFileName(name string) (SnapshotID, bool) {
	m := checkpointName.FindStringSubmatch(name)
	if m == nil {
		return SnapshotID{}, false
	}
	end, err1 := strconv.ParseInt(m[1], 10, 64)
	epoch, err2 := strconv.ParseInt(m[2], 10, 32)
	return SnapshotID{EndOffset: end, Epoch: int32(epoch)}, err1 == nil && err2 == nil
}

// recordsPerGroup is the number of records that the writer keeps in one batch, as in Apache's
// writer.
const recordsPerGroup = 1024

// CheckpointWriter writes a checkpoint. All calls after an error return that error. A writer serves
// one goroutine.
//
// It reuses the memory of one batch and one group of records. New memory for each batch would make
// the garbage collector slow down the controller.
type CheckpointWriter struct {
	file       io.Writer
	epoch      int32
	timestamp  int64
	nextOffset int64 // of the next batch
	batch      *BatchBuilder
	group      codec // its buffer holds the values of the group's records
	valueEnds  []int // the end of each value in that buffer
	err        error
}

// NewCheckpointWriter returns a writer and writes the header. The checkpoint's batches get the
// timestamp nowMs. lastContainedTimestamp is the timestamp of the last log batch in the checkpoint.
// kraft and voters are nil if the log has none.
func NewCheckpointWriter(
	w io.Writer, id SnapshotID, lastContainedTimestamp, nowMs int64, kraft *KRaftVersion, voters *KRaftVoters,
) *CheckpointWriter {
	header := SnapshotHeader{LastContainedLogTimestamp: lastContainedTimestamp}
	return header.NewWriter(w, id, nowMs, kraft, voters)
}

// NewWriter is NewCheckpointWriter for a checkpoint with this header.
func (r *SnapshotHeader) NewWriter(
	w io.Writer, id SnapshotID, nowMs int64, kraft *KRaftVersion, voters *KRaftVoters,
) *CheckpointWriter {
	cw := &CheckpointWriter{file: w, epoch: id.Epoch, timestamp: nowMs, batch: NewBatchBuilder(0, id.Epoch, nowMs)}
	header := []ControlRecord{r}
	if kraft != nil {
		header = append(header, kraft)
	}
	if voters != nil {
		header = append(header, voters)
	}
	cw.writeControlBatch(header...)
	return cw
}

func (w *CheckpointWriter) writeControlBatch(records ...ControlRecord) {
	for _, r := range records {
		if err := w.batch.AddControl(r); err != nil && w.err == nil {
			w.err = err
		}
	}
	w.flush()
}

// Append adds records in the versions that the level uses. It does not retain them.
func (w *CheckpointWriter) Append(records []Record, level MetadataVersion) error {
	for _, r := range records {
		if w.err != nil {
			break
		}
		if w.err = w.group.appendRecord(r, VersionOf(r, level)); w.err != nil {
			break
		}
		w.valueEnds = append(w.valueEnds, len(w.group.output))
		if len(w.valueEnds) == recordsPerGroup || len(w.group.output) >= MaxBatchBytes {
			w.endGroup()
		}
	}
	return w.err
}

// endGroup adds the group to the current batch, or to a new one if the whole group does not fit. A
// group that is larger than a batch is split.
func (w *CheckpointWriter) endGroup() {
	if size := w.groupSize(); w.batch.Size()+size > MaxBatchBytes && atRecords+size <= MaxBatchBytes {
		w.flush()
	}
	start := 0
	for _, end := range w.valueEnds {
		value := w.group.output[start:end]
		err := w.batch.add(false, nil, value)
		if err == ErrBatchFull && w.batch.Len() > 0 {
			w.flush()
			err = w.batch.add(false, nil, value)
		}
		if err != nil && w.err == nil {
			w.err = err
		}
		start = end
	}
	w.group.output, w.valueEnds = w.group.output[:0], w.valueEnds[:0]
}

// groupSize returns the number of bytes that the group adds to the current batch.
func (w *CheckpointWriter) groupSize() int {
	size, start := 0, 0
	for i, end := range w.valueEnds {
		n := envelopeSize(int32(w.batch.Len()+i), nil, end-start)
		size += varintSize(int32(n)) + n
		start = end
	}
	return size
}

// flush writes the current batch and begins the next one.
func (w *CheckpointWriter) flush() {
	if b := w.batch.Batch(); b != nil && w.err == nil {
		w.nextOffset = b.EndOffset()
		_, w.err = w.file.Write(b)
	}
	w.batch.begin(w.nextOffset, w.epoch, w.timestamp)
}

// Close writes the remaining records and the footer. It does not close the underlying writer.
func (w *CheckpointWriter) Close() error {
	if w.err == nil {
		w.endGroup()
		w.flush()
		w.writeControlBatch(&SnapshotFooter{})
	}
	if w.err != nil {
		return fmt.Errorf("records: writing a checkpoint: %w", w.err)
	}
	w.err = errClosed
	return nil
}

var errClosed = errors.New("the checkpoint is closed")

// CheckpointReader reads a checkpoint, one batch at a time. It serves one goroutine.
type CheckpointReader struct {
	Epoch  int32 // of all batches
	Header SnapshotHeader
	KRaft  *KRaftVersion // nil if the checkpoint has none
	Voters *KRaftVoters  // nil if the checkpoint has none

	batches    *BatchReader
	nextOffset int64
	done       bool
}

// ReadCheckpoint reads the header of a checkpoint and returns a reader for the rest.
func ReadCheckpoint(r io.Reader) (*CheckpointReader, error) {
	cr := &CheckpointReader{batches: NewBatchReader(r)}
	b, err := cr.readBatch()
	if err == io.EOF {
		return nil, errors.New("records: the checkpoint is empty")
	}
	if err != nil {
		return nil, err
	}
	if !b.Control() {
		return nil, errors.New("records: the checkpoint has no header")
	}
	controls, err := b.DecodeControl()
	if err != nil {
		return nil, err
	}
	for i, c := range controls {
		switch c := c.(type) {
		case *SnapshotHeader:
			if i > 0 {
				return nil, errors.New("records: the checkpoint has a second header")
			}
			cr.Header = *c
		case *KRaftVersion:
			cr.KRaft = c
		case *KRaftVoters:
			cr.Voters = c
		default:
			return nil, fmt.Errorf("records: the checkpoint has a %v in its header", c.ControlType())
		}
		if _, ok := controls[0].(*SnapshotHeader); !ok {
			return nil, errors.New("records: the checkpoint does not begin with its header")
		}
	}
	return cr, nil
}

// readBatch returns the next batch. Its offset must follow the previous batch.
func (r *CheckpointReader) readBatch() (Batch, error) {
	pos := r.batches.Position()
	b, err := r.batches.Next()
	if err != nil {
		return nil, err
	}
	if pos == 0 {
		r.Epoch = b.LeaderEpoch()
	}
	if b.BaseOffset() != r.nextOffset || b.LeaderEpoch() != r.Epoch {
		return nil, fmt.Errorf("records: byte %d: the checkpoint continues with offset %d, epoch %d instead of %d, %d",
			pos, b.BaseOffset(), b.LeaderEpoch(), r.nextOffset, r.Epoch)
	}
	r.nextOffset = b.EndOffset()
	return b, nil
}

// NextBatch returns the next data batch. After the last one, it checks that the file ends with the
// footer and returns io.EOF. Without a footer it returns io.ErrUnexpectedEOF.
func (r *CheckpointReader) NextBatch() (Batch, error) {
	if r.done {
		return nil, io.EOF
	}
	b, err := r.readBatch()
	if err == io.EOF {
		return nil, fmt.Errorf("records: the checkpoint has no footer: %w", io.ErrUnexpectedEOF)
	}
	if err != nil || !b.Control() {
		return b, err
	}
	controls, err := b.DecodeControl()
	if err != nil {
		return nil, err
	}
	if _, ok := controls[0].(*SnapshotFooter); !ok || len(controls) > 1 {
		return nil, fmt.Errorf("records: the checkpoint has a %v in place of its footer", controls[0].ControlType())
	}
	pos := r.batches.Position()
	if _, err := r.batches.Next(); err != io.EOF {
		return nil, fmt.Errorf("records: byte %d: the checkpoint continues after its footer", pos)
	}
	r.done = true
	return nil, io.EOF
}

// Next returns the records of the next data batch. After the last one it returns io.EOF if the
// checkpoint is complete, and io.ErrUnexpectedEOF if it has no footer.
func (r *CheckpointReader) Next() ([]Record, error) {
	b, err := r.NextBatch()
	if err != nil {
		return nil, err
	}
	return b.Decode()
}
