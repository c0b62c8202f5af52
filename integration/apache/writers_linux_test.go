package apache

// This file follows testdata/PartitionWriters.java, which shows for how long each partition takes no writes.

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// partitionWriters is a Java process with a producer for each partition of a topic.
type partitionWriters struct {
	process *harness.Process
	// parsed is the length of the output that the other fields cover.
	parsed       int
	acknowledged map[writtenRecord]bool
	// lastSent and lastAck have the times of each partition's latest acknowledged record.
	lastSent, lastAck []time.Time
	figures           writeFigures
}

// writtenRecord identifies a record.
type writtenRecord struct{ partition, number int }

// writeFigures is what the producers have seen in some period.
type writeFigures struct {
	acknowledged int
	// failed counts the records that a producer has given up.
	failed int
	// stalls has each partition's longest time between two acknowledgements.
	stalls []time.Duration
	// retries counts the batches that a producer has sent again, by the name of the error.
	retries map[string]int
}

// retryLine matches the warning with which a producer sends a batch again. The application never sees that error.
var retryLine = regexp.MustCompile(`Got error produce response .* Error: ([A-Z_]+)`)

// startPartitionWriters starts the producers, which have Java's defaults except for settings.
func startPartitionWriters(t *testing.T, brokers []string, topic string, partitions int, settings ...string) *partitionWriters {
	source := filepath.Join("testdata", "PartitionWriters.java")
	args := append([]string{shortLivedFlags, source, strings.Join(brokers, ","), topic, strconv.Itoa(partitions)}, settings...)
	w := &partitionWriters{
		process:      harness.StartProcess(t, "Java producers", java(t, Current, toolHeap, "warn", logToStdout, args...)),
		acknowledged: map[writtenRecord]bool{},
		lastSent:     make([]time.Time, partitions),
		lastAck:      make([]time.Time, partitions),
	}
	w.resetFigures()
	return w
}

func (w *partitionWriters) resetFigures() {
	w.figures = writeFigures{stalls: make([]time.Duration, len(w.lastAck)), retries: map[string]int{}}
}

// parseOutput adds the lines that the producers have printed since the last call.
func (w *partitionWriters) parseOutput() {
	text := w.process.Output().Since(w.parsed)
	text = text[:strings.LastIndexByte(text, '\n')+1]
	w.parsed += len(text)

	for line := range strings.Lines(text) {
		var r writtenRecord
		var sent, now int64
		if _, err := fmt.Sscanf(line, "acknowledged %d %d %d %d", &r.partition, &r.number, &sent, &now); err == nil {
			w.addAcknowledgement(r, time.UnixMilli(sent), time.UnixMilli(now))
		} else if strings.HasPrefix(line, "failed") {
			w.figures.failed++
		} else if retry := retryLine.FindStringSubmatch(line); retry != nil {
			w.figures.retries[retry[1]]++
		}
	}
}

func (w *partitionWriters) addAcknowledgement(r writtenRecord, sent, now time.Time) {
	w.acknowledged[r] = true
	w.figures.acknowledged++
	if previous := w.lastAck[r.partition]; !previous.IsZero() {
		w.figures.stalls[r.partition] = max(w.figures.stalls[r.partition], now.Sub(previous))
	}
	w.lastSent[r.partition] = sent
	w.lastAck[r.partition] = now
}

// writtenSince returns an error unless each partition has acknowledged a record that was sent after a time.
func (w *partitionWriters) writtenSince(since time.Time) error {
	w.parseOutput()
	for partition, sent := range w.lastSent {
		if !sent.After(since) {
			return fmt.Errorf("partition %d has acknowledged nothing since %s", partition, w.lastAck[partition].Format(time.TimeOnly))
		}
	}
	return nil
}

// takeFigures waits until no partition is stalled, and returns the figures since the previous call.
func (w *partitionWriters) takeFigures(t *testing.T) writeFigures {
	t.Helper()
	now := time.Now()
	harness.Eventually(t, sickTimeout, "all partitions take writes", func() error { return w.writtenSince(now) })
	figures := w.figures
	w.resetFigures()
	return figures
}

// checkStored ends the producers, and consumes until it has each acknowledged record.
func (w *partitionWriters) checkStored(t *testing.T, consumer *kgo.Client) {
	t.Helper()
	w.process.Kill()
	w.parseOutput()

	ctx, cancel := context.WithTimeout(t.Context(), sickTimeout)
	defer cancel()
	missing := maps.Clone(w.acknowledged)
	for len(missing) > 0 {
		if ctx.Err() != nil {
			t.Fatalf("%d of %d acknowledged records are lost", len(missing), len(w.acknowledged))
		}
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			number, err := strconv.Atoi(string(r.Key))
			if err != nil {
				t.Fatal(err)
			}
			delete(missing, writtenRecord{int(r.Partition), number})
		}
	}
	t.Logf("all %d acknowledged records are stored", len(w.acknowledged))
}

// refusals counts the batches that a leader has refused for too few in-sync replicas.
func (f writeFigures) refusals() int {
	return f.retries["NOT_ENOUGH_REPLICAS"] + f.retries["NOT_ENOUGH_REPLICAS_AFTER_APPEND"]
}

func (f writeFigures) longestStall() time.Duration { return slices.Max(f.stalls) }

func (f writeFigures) String() string {
	var stalls []string
	for _, stall := range f.stalls {
		stalls = append(stalls, fmt.Sprintf("%.1f", stall.Seconds()))
	}
	return fmt.Sprintf("%d acknowledged, %d given up, longest stalls %v s, retries %v", f.acknowledged, f.failed, stalls, f.retries)
}
