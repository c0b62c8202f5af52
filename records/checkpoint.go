package records

// This file writes and reads checkpoints, the files of Kafka's snapshots (KIP-630). A checkpoint is a file of batches
// with all metadata at one offset of the log:
//
//	control batch   SnapshotHeader; with kraft.version 1 also KRaftVersion and KRaftVoters
//	data batches    the records of the image
//	control batch   SnapshotFooter
//
// Its own offsets start at 0 and are not offsets of the log. Each batch has the checkpoint's epoch.
// A file without a footer is incomplete.

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
)

// SnapshotID identifies a snapshot of the metadata log.
type SnapshotID struct {
	// EndOffset is the offset in the log after the last record that the snapshot replaces.
	EndOffset int64
	// Epoch is the leader epoch of the last batch that the snapshot replaces.
	Epoch int32
}

// checkpointSuffix ends the name of each finished checkpoint.
const checkpointSuffix = ".checkpoint"

// FileName returns Kafka's name for the snapshot's file.
func (id SnapshotID) FileName() string { return id.String() + checkpointSuffix }

// String returns the file name without its suffix.
func (id SnapshotID) String() string {
	return fmt.Sprintf("%020d-%010d", id.EndOffset, id.Epoch)
}

// checkpointName matches what FileName returns. Its groups are the end offset and the epoch. The last backslash
// escapes the dot with which the suffix begins.
var checkpointName = regexp.MustCompile(`^(\d{20})-(\d{10})\` + checkpointSuffix + `$`)

// ParseSnapshotFileName returns the snapshot's id from its file name. It returns false for other
// files, such as unfinished ones and those marked for deletion.
func ParseSnapshotFileName(name string) (SnapshotID, bool) {
	groups := checkpointName.FindStringSubmatch(name)
	if groups == nil {
		return SnapshotID{}, false
	}

	endOffset, offsetErr := strconv.ParseInt(groups[1], 10, 64)
	epoch, epochErr := strconv.ParseInt(groups[2], 10, 32)
	inRange := offsetErr == nil && epochErr == nil
	return SnapshotID{EndOffset: endOffset, Epoch: int32(epoch)}, inRange
}

// recordsPerGroup is the number of records that the writer keeps together in one batch, as Apache's writer does.
const recordsPerGroup = 1024

// CheckpointWriter writes a checkpoint. All calls after an error return that error. A writer serves
// one goroutine.
//
// It collects the records in groups, and fills each batch with as many whole groups as fit. It reuses
// the memory of one batch and one group of records. New memory for each batch would make the garbage
// collector slow down the controller.
type CheckpointWriter struct {
	file io.Writer
	// epoch is the leader epoch of all batches.
	epoch int32
	// timestamp is the time of all batches, in milliseconds since the Unix epoch.
	timestamp int64
	// nextOffset is the offset after the batches that have been written to the file.
	nextOffset int64
	// batch has the groups that have not been written to the file yet.
	batch *BatchBuilder
	// group encodes the records that are not in the batch yet. Its output has their values, one after the other.
	group codec
	// valueEnds has the position after each of those values.
	valueEnds []int
	// err is the first error, or errClosed. Once it is set, nothing more is written to the file. So a checkpoint
	// that lacks records never gets a footer.
	err error
}

// errClosed is the error for the use of a writer after Close.
var errClosed = errors.New("the checkpoint is closed")

// NewWriter returns a writer of a checkpoint, and writes this header. The checkpoint's batches get the timestamp nowMs.
// kraft and voters are nil if the log has none.
func (r *SnapshotHeader) NewWriter(
	w io.Writer, id SnapshotID, nowMs int64, kraft *KRaftVersion, voters *KRaftVoters,
) *CheckpointWriter {
	writer := &CheckpointWriter{
		file:      w,
		epoch:     id.Epoch,
		timestamp: nowMs,
		batch:     NewBatchBuilder(0, id.Epoch, nowMs),
	}

	header := []ControlRecord{r}
	if kraft != nil {
		header = append(header, kraft)
	}
	if voters != nil {
		header = append(header, voters)
	}
	writer.writeControlBatch(header...)
	return writer
}

// keepFirstError records an error, unless the writer has one already. nil changes nothing.
func (w *CheckpointWriter) keepFirstError(err error) {
	if w.err == nil {
		w.err = err
	}
}

// writeControlBatch writes one batch of control records to the file. The current batch must be empty.
func (w *CheckpointWriter) writeControlBatch(records ...ControlRecord) {
	for _, record := range records {
		err := w.batch.AddControl(record)
		w.keepFirstError(err)
	}
	w.flush()
}

// Append adds records in the versions that the level uses. It does not retain them.
func (w *CheckpointWriter) Append(records []Record, level MetadataVersion) error {
	for _, record := range records {
		if w.err != nil {
			break
		}

		w.err = w.group.appendRecord(record, VersionOf(record, level))
		if w.err != nil {
			break
		}
		w.valueEnds = append(w.valueEnds, len(w.group.output))

		groupIsFull := len(w.valueEnds) == recordsPerGroup || len(w.group.output) >= MaxBatchBytes
		if groupIsFull {
			w.endGroup()
		}
	}
	return w.err
}

// endGroup adds the group to the current batch, or to a new one if the whole group does not fit. A
// group that is larger than a batch is split.
func (w *CheckpointWriter) endGroup() {
	size := w.groupSize()
	fitsCurrentBatch := w.batch.Size()+size <= MaxBatchBytes
	fitsEmptyBatch := batchHeaderSize+size <= MaxBatchBytes
	if !fitsCurrentBatch && fitsEmptyBatch {
		w.flush()
	}

	start := 0
	for _, end := range w.valueEnds {
		value := w.group.output[start:end]
		err := w.batch.addValue(value)
		if err == ErrBatchFull && w.batch.Len() > 0 {
			// The group is split here. Only a record that is too large for an empty batch is an error.
			w.flush()
			err = w.batch.addValue(value)
		}
		w.keepFirstError(err)
		start = end
	}

	w.group.output = w.group.output[:0]
	w.valueEnds = w.valueEnds[:0]
}

// groupSize returns the number of bytes that the group adds to the current batch.
func (w *CheckpointWriter) groupSize() int {
	size := 0
	start := 0
	for i, end := range w.valueEnds {
		offsetDelta := int32(w.batch.Len() + i)
		length := envelopeSize(offsetDelta, nil, end-start)
		size += varintSize(int32(length)) + length
		start = end
	}
	return size
}

// flush writes the current batch to the file, if it has records, and begins the next one.
func (w *CheckpointWriter) flush() {
	batch := w.batch.Batch()
	if batch != nil && w.err == nil {
		w.nextOffset = batch.EndOffset()
		_, w.err = w.file.Write(batch)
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

// CheckpointReader reads a checkpoint, one batch at a time. It serves one goroutine.
type CheckpointReader struct {
	// Epoch is the leader epoch of all batches in the checkpoint.
	Epoch int32
	// Header is the first record of the checkpoint.
	Header SnapshotHeader
	// KRaft is the checkpoint's kraft.version, or nil if it has none.
	KRaft *KRaftVersion
	// Voters is the checkpoint's set of voters, or nil if it has none.
	Voters *KRaftVoters

	batches *BatchReader
	// nextOffset is the base offset that the next batch must have.
	nextOffset int64
	// done says that the footer has been read, and that the file ends there.
	done bool
}

// ReadCheckpoint reads the header of a checkpoint and returns a reader for the rest.
func ReadCheckpoint(r io.Reader) (*CheckpointReader, error) {
	reader := &CheckpointReader{batches: NewBatchReader(r)}
	first, err := reader.readBatch()
	if err == io.EOF {
		return nil, errors.New("records: the checkpoint is empty")
	}
	if err != nil {
		return nil, err
	}

	if err := reader.loadHeader(first); err != nil {
		return nil, err
	}
	return reader, nil
}

// loadHeader sets Header, KRaft and Voters from the first batch. That must begin with the only SnapshotHeader.
func (r *CheckpointReader) loadHeader(first Batch) error {
	if !first.Control() {
		return errors.New("records: the checkpoint has no header")
	}
	records, err := first.DecodeControl()
	if err != nil {
		return err
	}

	for i, record := range records {
		switch record := record.(type) {
		case *SnapshotHeader:
			if i > 0 {
				return errors.New("records: the checkpoint has a second header")
			}
			r.Header = *record
		case *KRaftVersion:
			r.KRaft = record
		case *KRaftVoters:
			r.Voters = record
		default:
			return fmt.Errorf("records: the checkpoint has a %v in its header", record.ControlType())
		}

		_, isHeader := record.(*SnapshotHeader)
		if i == 0 && !isHeader {
			return errors.New("records: the checkpoint does not begin with its header")
		}
	}
	return nil
}

// readBatch returns the next batch of any kind. The first one sets the checkpoint's epoch.
func (r *CheckpointReader) readBatch() (Batch, error) {
	pos := r.batches.Position()
	batch, err := r.batches.Next()
	if err != nil {
		return nil, err
	}
	if pos == 0 {
		r.Epoch = batch.LeaderEpoch()
	}

	// The checksums cannot show that a whole batch is missing or repeated, and they cover neither offset nor epoch.
	if batch.BaseOffset() != r.nextOffset || batch.LeaderEpoch() != r.Epoch {
		return nil, fmt.Errorf("records: byte %d: the checkpoint continues with offset %d, epoch %d instead of offset %d, epoch %d",
			pos, batch.BaseOffset(), batch.LeaderEpoch(), r.nextOffset, r.Epoch)
	}
	r.nextOffset = batch.EndOffset()
	return batch, nil
}

// nextBatch returns the next data batch. After the last one, it checks that the file ends with the
// footer and returns io.EOF. Without a footer it returns io.ErrUnexpectedEOF.
func (r *CheckpointReader) nextBatch() (Batch, error) {
	if r.done {
		return nil, io.EOF
	}

	batch, err := r.readBatch()
	if err == io.EOF {
		// A file that was cut off between two batches would otherwise pass for all of the metadata.
		return nil, fmt.Errorf("records: the checkpoint has no footer: %w", io.ErrUnexpectedEOF)
	}
	if err != nil {
		return nil, err
	}
	if !batch.Control() {
		return batch, nil
	}

	if err := r.readEnd(batch); err != nil {
		return nil, err
	}
	r.done = true
	return nil, io.EOF
}

// readEnd checks that a control batch has nothing but the footer, and reads on to check that the file ends there.
func (r *CheckpointReader) readEnd(control Batch) error {
	records, err := control.DecodeControl()
	if err != nil {
		return err
	}
	_, isFooter := records[0].(*SnapshotFooter)
	if !isFooter || len(records) > 1 {
		return fmt.Errorf("records: the checkpoint has a %v in place of its footer", records[0].ControlType())
	}

	// One more byte tells a file that is too long from one that cannot be read.
	pos := r.batches.Position()
	_, err = io.ReadFull(r.batches.stream, make([]byte, 1))
	switch err {
	case io.EOF:
		return nil
	case nil:
		return fmt.Errorf("records: byte %d: the checkpoint continues after its footer", pos)
	default:
		return fmt.Errorf("records: byte %d: reading past the checkpoint's footer: %w", pos, err)
	}
}

// Next returns the records of the next data batch. After the last one it returns io.EOF if the
// checkpoint is complete, and io.ErrUnexpectedEOF if it has no footer.
func (r *CheckpointReader) Next() ([]Record, error) {
	batch, err := r.nextBatch()
	if err != nil {
		return nil, err
	}
	return batch.Decode()
}
