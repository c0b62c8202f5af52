package controller

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"yakt/records"
)

// withLongBatch returns a controller whose log has one batch of about 200 KB between short ones,
// and the offset of that batch.
func withLongBatch(t *testing.T) (c *Controller, long int64) {
	t.Helper()
	var topics []records.Record
	for i := range 2000 {
		id := records.UUID{0: byte(i), 1: byte(i >> 8), 15: 200}
		topics = append(topics, &records.Topic{Name: fmt.Sprintf("%080d", i), TopicID: id})
	}
	level := &records.FeatureLevel{
		Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion),
	}
	c = written(t, []records.Record{level}, []records.Record{&records.NoOp{}}, topics,
		[]records.Record{&records.NoOp{}}, []records.Record{&records.NoOp{}})
	return c, 3 // after the LeaderChange and two records
}

func TestLongBatchIsInMemoryOnce(t *testing.T) {
	c, long := withLongBatch(t)
	first, err := c.shared.read(c.log, long, maxFetchBytes)
	if err != nil || len(first) <= shortRead || records.Batch(first).BaseOffset() != long {
		t.Fatalf("%d bytes, %v", len(first), err)
	}
	for _, offset := range []int64{long, long + 1, long + 1999} {
		b, err := c.shared.read(c.log, offset, 1)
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
	c, long := withLongBatch(t)
	if _, err := c.shared.read(c.log, long, maxFetchBytes); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	c.shared.long.mu.Lock()
	defer c.shared.long.mu.Unlock()
	if b := c.shared.long.known(long); b != nil {
		t.Errorf("%d bytes are still in memory", len(b))
	}
}

// TestSharedReadsReturnTheWholeLog starts at each batch and follows the log to its end.
func TestSharedReadsReturnTheWholeLog(t *testing.T) {
	c, long := withLongBatch(t)
	end := c.log.EndOffset()
	for start := range long + 1 {
		for _, maxBytes := range []int{1, 100, maxFetchBytes} {
			for offset := start; offset < end; {
				b, err := c.shared.read(c.log, offset, maxBytes)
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
	if b, err := c.shared.read(c.log, end, maxFetchBytes); err != nil || len(b) > 0 {
		t.Errorf("at the end: %d bytes, %v", len(b), err)
	}
}

func TestFailedLoadIsRepeated(t *testing.T) {
	var s shared[string]
	failure := errors.New("no disk")
	if _, err := s.get("a", func() ([]byte, error) { return nil, failure }); err != failure {
		t.Errorf("got %v", err)
	}
	b, err := s.get("a", func() ([]byte, error) { return []byte("long enough to have its own memory"), nil })
	if err != nil || len(b) == 0 {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}

// TestLongerHistoryIsReportedOnceForEachBroker sends offsets beyond the end of the log. Clients
// that are no brokers may do so without a reason.
func TestLongerHistoryIsReportedOnceForEachBroker(t *testing.T) {
	var out bytes.Buffer
	c, l := startWith(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&out, nil)) })
	register(t, c, 101)
	register(t, c, 102)
	for _, id := range []int32{-1, 7, 101, 101, 102} {
		req := fetchRequest(18, 1, l.EndOffset()+5, 1)
		req.ReplicaState.ID = id
		fetchOnce(t, c, req)
	}
	c.Close() // ends all writes to the log
	text := out.String()
	for _, want := range []string{"broker=101 ", "broker=102 "} {
		if n := strings.Count(text, want); n != 1 {
			t.Errorf("%d lines about %s", n, want)
		}
	}
	if n := strings.Count(text, "knows records that are lost"); n != 2 {
		t.Errorf("%d lines, want 2:\n%s", n, text)
	}
}
