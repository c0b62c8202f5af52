package link

// This file lets one goroutine see how far another has read a stream, such as a snapshot.

import (
	"io"
	"sync/atomic"
)

// A Meter measures the reads of one stream at a time. The zero value is ready, and any goroutine may call its methods.
type Meter struct {
	bytesRead atomic.Int64
	isReading atomic.Bool
}

// Reader returns a reader of r whose reads the meter measures.
func (m *Meter) Reader(r io.Reader) io.Reader { return meteredReader{source: r, meter: m} }

// BytesRead returns the bytes that all of the meter's readers have read.
func (m *Meter) BytesRead() int64 { return m.bytesRead.Load() }

// IsReading reports whether a read is under way. If so, it is the source that keeps the caller waiting.
func (m *Meter) IsReading() bool { return m.isReading.Load() }

type meteredReader struct {
	source io.Reader
	meter  *Meter
}

// Read implements io.Reader.
func (r meteredReader) Read(p []byte) (int, error) {
	r.meter.isReading.Store(true)
	defer r.meter.isReading.Store(false)
	n, err := r.source.Read(p)
	r.meter.bytesRead.Add(int64(n))
	return n, err
}
