package records

import (
	"errors"
	"fmt"
	"io"
)

// maxReadBytes is the largest batch that BatchReader accepts. It limits the reader's memory and is
// well above the largest batch of KRaft.
const maxReadBytes = 8 * MaxBatchBytes

// BatchReader reads batches from a stream: a log segment or a checkpoint. It holds one batch at a
// time and serves one goroutine.
type BatchReader struct {
	stream io.Reader
	pos    int64
}

// NewBatchReader returns a reader of the batches in r. Its reads are few and large, so r needs no
// buffer.
func NewBatchReader(r io.Reader) *BatchReader { return &BatchReader{stream: r} }

// Position returns the position of the next batch in the stream. After an error, this is the
// position of the damaged batch.
func (r *BatchReader) Position() int64 { return r.pos }

// Next returns the next batch in its own memory, with the checks of ParseBatch. At the end it
// returns io.EOF. If the stream ends within a batch, the error wraps io.ErrUnexpectedEOF.
func (r *BatchReader) Next() (Batch, error) {
	head := make([]byte, atRecords)
	n, err := io.ReadFull(r.stream, head)
	if err == io.EOF {
		return nil, io.EOF
	}
	if err != nil && err != io.ErrUnexpectedEOF {
		return nil, fmt.Errorf("records: byte %d: %w", r.pos, err)
	}
	size, sizeErr := batchSize(head[:n])
	if sizeErr == nil && size > maxReadBytes {
		sizeErr = fmt.Errorf("a batch of %d bytes is too long for a metadata log", size)
	}
	if sizeErr == nil && size < atRecords {
		sizeErr = Batch(head[:min(size, n)]).checkHeader()
	}
	if sizeErr != nil {
		return nil, fmt.Errorf("records: byte %d: %w", r.pos, sizeErr)
	}
	if err != nil {
		return nil, fmt.Errorf("records: byte %d: %w", r.pos, err)
	}
	b, err := readUpTo(r.stream, head, size)
	if err != nil {
		return nil, fmt.Errorf("records: byte %d: the batch should have %d bytes: %w", r.pos, size, err)
	}
	if err := Batch(b).checkHeader(); err != nil {
		return nil, fmt.Errorf("records: byte %d: %w", r.pos, err)
	}
	r.pos += int64(size)
	return b, nil
}

// readUpTo reads until b has size bytes. It allocates in steps, because a damaged header can
// declare any size.
func readUpTo(r io.Reader, b []byte, size int) ([]byte, error) {
	const step = 64 << 10
	for len(b) < size {
		have := len(b)
		want := min(size, max(2*have, step))
		b = append(make([]byte, 0, want), b...)[:want]
		if _, err := io.ReadFull(r, b[have:]); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return b, nil
}
