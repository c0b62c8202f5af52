package shared

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"yakt/integration/harness"
	"yakt/records"
)

const manyBytes = 8 << 20

// memoryLog is a Log. Like the real one, it returns a new copy for each read.
type memoryLog []records.Batch

func (l memoryLog) EndOffset() int64 { return l[len(l)-1].EndOffset() }

func (l memoryLog) Read(offset int64, maxBytes int) (out []byte, _ error) {
	for _, b := range l {
		if b.EndOffset() <= offset {
			continue
		}
		if len(out) > 0 && len(out)+len(b) > maxBytes {
			break
		}
		out = append(out, b...)
	}
	return out, nil
}

// withLongBatch returns a log that has one batch of about 200 KB between short ones, and the offset
// of that batch.
func withLongBatch(t *testing.T) (r *Reader, log memoryLog, long int64) {
	t.Helper()
	var end int64
	for _, topics := range []int{1, 1, 1, 2000, 1, 1} {
		b := records.NewBatchBuilder(end, 1, 1000+end)
		for i := range topics {
			if err := b.Add(&records.Topic{Name: fmt.Sprintf("%080d", i)}, 0); err != nil {
				t.Fatal(err)
			}
		}
		log = append(log, b.Batch())
		end = log.EndOffset()
	}
	return new(Reader), log, 3
}

func TestLongBatchIsInMemoryOnce(t *testing.T) {
	r, log, long := withLongBatch(t)
	first, err := r.Read(log, long, manyBytes)
	if err != nil || len(first) <= ShortRead || records.Batch(first).BaseOffset() != long {
		t.Fatalf("%d bytes, %v", len(first), err)
	}
	for _, offset := range []int64{long, long + 1, long + 1999} {
		b, err := r.Read(log, offset, 1)
		if err != nil || !bytes.Equal(b, first) {
			t.Fatalf("offset %d: %d bytes instead of %d, %v", offset, len(b), len(first), err)
		}
		if &b[0] != &first[0] {
			t.Errorf("offset %d: the batch was read again", offset)
		}
	}
	runtime.KeepAlive(first)
}

func TestUnusedLongBatchIsFreed(t *testing.T) {
	r, log, long := withLongBatch(t)
	if _, err := r.Read(log, long, manyBytes); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	r.long.mu.Lock()
	defer r.long.mu.Unlock()
	if b := r.long.lookup(long); b != nil {
		t.Errorf("%d bytes are still in memory", len(b))
	}
}

// Under load, a new round is stored during each collection.
func TestUnusedSlicesAreFreedWhileOthersAreStored(t *testing.T) {
	var c Cache[int]
	load := func() ([]byte, error) { return make([]byte, 64), nil }
	first, _ := c.Get(0, load)
	unused := weak.Make(&first[0])

	var stopped atomic.Bool
	var storing sync.WaitGroup
	begun := make(chan struct{})
	storing.Go(func() {
		close(begun)
		for key := 1; !stopped.Load(); key++ {
			_, _ = c.Get(key, load)
		}
	})

	<-begun
	runtime.GC()
	runtime.GC()
	if unused.Value() != nil {
		t.Error("a slice that no response uses is still in memory")
	}
	stopped.Store(true)
	storing.Wait()

	harness.Eventually(t, time.Minute, "an empty cache", func() error {
		runtime.GC()
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.entries) > 0 {
			return fmt.Errorf("%d entries", len(c.entries))
		}
		return nil
	})
}

// TestSharedReadsReturnTheWholeLog starts at each batch and follows the log to its end.
func TestSharedReadsReturnTheWholeLog(t *testing.T) {
	r, log, long := withLongBatch(t)
	end := log.EndOffset()
	for start := range long + 1 {
		for _, maxBytes := range []int{1, 100, manyBytes} {
			for offset := start; offset < end; {
				b, err := r.Read(log, offset, maxBytes)
				if err != nil {
					t.Fatal(err)
				}
				for len(b) > 0 {
					var batch records.Batch
					if batch, b, err = records.ParseBatch(b); err != nil || batch.BaseOffset() != offset {
						t.Fatalf("offset %d: %v, batch at %d", offset, err, batch.BaseOffset())
					}
					offset = batch.EndOffset()
				}
			}
		}
	}
	if b, err := r.Read(log, end, manyBytes); err != nil || len(b) > 0 {
		t.Errorf("at the end: %d bytes, %v", len(b), err)
	}
}

func TestFailedLoadIsRepeated(t *testing.T) {
	var s Cache[string]
	failure := errors.New("no disk")
	if _, err := s.Get("a", func() ([]byte, error) { return nil, failure }); err != failure {
		t.Errorf("got %v", err)
	}
	b, err := s.Get("a", func() ([]byte, error) { return []byte("long enough to have its own memory"), nil })
	if err != nil || len(b) == 0 {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}

func TestReadToLeavesOutLaterBatches(t *testing.T) {
	r, log, _ := withLongBatch(t)
	for _, end := range []int64{2, 1, 3, 2} {
		if b, err := r.ReadTo(log, 0, end, manyBytes); err != nil || !bytes.Equal(b, slices.Concat(log[:end]...)) {
			t.Errorf("up to offset %d: %d bytes, %v", end, len(b), err)
		}
	}
}
