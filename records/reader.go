package records

// This file reads record batches from a stream. A batch declares its own size in its header, but its checksum does not
// cover that field. So the reader does not trust the size: it has a limit, and allocates only as the bytes arrive.

import (
	"errors"
	"fmt"
	"io"
)

const (
	// maxReadBytes is the largest batch that BatchReader accepts. It limits the reader's memory and is
	// well above the largest batch of KRaft.
	maxReadBytes = 8 * MaxBatchBytes
	// firstReadBytes is how much memory the reader allocates for a batch on the word of its header alone.
	firstReadBytes = 64 << 10
)

// BatchReader reads batches from a stream: a log segment or a checkpoint. It holds one batch at a
// time and serves one goroutine.
type BatchReader struct {
	stream io.Reader
	// pos is the number of bytes in the batches that Next has returned.
	pos int64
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
	header, size, err := r.readHeader()
	if err == io.EOF {
		return nil, io.EOF
	}
	if err != nil {
		return nil, fmt.Errorf("records: byte %d: %w", r.pos, err)
	}

	data, err := readUpTo(r.stream, header, size)
	if err != nil {
		return nil, fmt.Errorf("records: byte %d: the batch should have %d bytes: %w", r.pos, size, err)
	}
	batch := Batch(data)
	if err := batch.checkHeader(); err != nil {
		return nil, fmt.Errorf("records: byte %d: %w", r.pos, err)
	}

	r.pos += int64(size)
	return batch, nil
}

// readHeader reads the header of the next batch, and returns it with the size that it declares for the batch. It
// returns io.EOF if the stream ends before the header's first byte.
func (r *BatchReader) readHeader() (header []byte, size int, err error) {
	header = make([]byte, batchHeaderSize)
	got, err := io.ReadFull(r.stream, header)
	cutOff := err == io.ErrUnexpectedEOF
	if err != nil && !cutOff {
		return nil, 0, err
	}

	// A header that is cut off is checked too, so that damage is not reported as a mere end of the stream.
	size, err = batchSize(header[:got])
	switch {
	case err != nil:
		return nil, 0, err
	case size > maxReadBytes:
		return nil, 0, fmt.Errorf("a batch of %d bytes is too long for a metadata log", size)
	case size < batchHeaderSize:
		// checkHeader always fails on so few bytes, with the error that ParseBatch has for them.
		tooShort := Batch(header[:min(size, got)])
		return nil, 0, tooShort.checkHeader()
	case cutOff:
		return nil, 0, io.ErrUnexpectedEOF
	}
	return header, size, nil
}

// readUpTo extends data with bytes of the stream until it has size bytes. It doubles its memory step by step,
// because a damaged header can declare any size.
func readUpTo(stream io.Reader, data []byte, size int) ([]byte, error) {
	for len(data) < size {
		have := len(data)
		allowed := max(2*have, firstReadBytes)
		grown := make([]byte, min(size, allowed))
		copy(grown, data)
		data = grown

		_, err := io.ReadFull(stream, data[have:])
		if errors.Is(err, io.EOF) {
			return nil, io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
	}
	return data, nil
}
