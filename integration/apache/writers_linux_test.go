package apache

// This file follows testdata/PartitionWriters.java, which shows for how long each partition serves no client.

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

// partitionWriters is a Java process with clients for each partition of a topic.
type partitionWriters struct {
	process *harness.Process
	// parsed is the length of the output that the other fields cover.
	parsed int
	// acknowledged has the records that were acknowledged with acks=all.
	acknowledged map[writtenRecord]bool
	// acksOne says when each record with acks=1 was acknowledged.
	acksOne map[writtenRecord]time.Time
	// lastSent and lastAck have the times of each partition's latest acknowledged record with acks=all.
	lastSent, lastAck []time.Time
	// lastRead has the time at which each partition's consumer last got records. It is empty without consumers.
	lastRead []time.Time
	figures  writeFigures
	// timings has an entry for each record that was acknowledged with acks=all.
	timings []writeTiming
}

type writeTiming struct{ sent, acknowledged time.Time }

// writtenRecord identifies a record.
type writtenRecord struct {
	partition int
	key       string
}

// writeFigures is what the clients have seen in some period.
type writeFigures struct {
	acknowledged int
	// failed counts the records that a producer has given up.
	failed int
	// stalls has each partition's longest time between two acknowledgements with acks=all, and readStalls between two reads.
	stalls, readStalls []time.Duration
	// retries counts the batches that a producer has sent again, by the name of the error.
	retries map[string]int
}

// retryLine matches the warning with which a producer sends a batch again. The application never sees that error.
var retryLine = regexp.MustCompile(`Got error produce response .* Error: ([A-Z_]+)`)

// startPartitionWriters starts the clients of a sickCluster.
func startPartitionWriters(t *testing.T, brokers []string, o sickOptions) *partitionWriters {
	partitions := len(o.replicas())
	jvm := []string{
		shortLivedFlags, fmt.Sprint("-DallClients=", o.allClients), fmt.Sprint("-DsharedClients=", o.manyPartitions > 0),
		filepath.Join("testdata", "PartitionWriters.java"),
	}
	args := slices.Concat(jvm, []string{strings.Join(brokers, ","), sickTopic, strconv.Itoa(partitions)}, o.producer)
	w := &partitionWriters{
		process:      harness.StartProcess(t, "Java producers", java(t, Current, toolHeap, "warn", logToStdout, args...)),
		acknowledged: map[writtenRecord]bool{},
		acksOne:      map[writtenRecord]time.Time{},
		lastSent:     make([]time.Time, partitions),
		lastAck:      make([]time.Time, partitions),
	}
	if o.allClients || o.manyPartitions > 0 {
		w.lastRead = make([]time.Time, partitions)
	}
	w.resetFigures()
	return w
}

func (w *partitionWriters) resetFigures() {
	w.figures = writeFigures{
		stalls:     make([]time.Duration, len(w.lastAck)),
		readStalls: make([]time.Duration, len(w.lastRead)),
		retries:    map[string]int{},
	}
}

// parseOutput adds the lines that the producers have printed since the last call.
func (w *partitionWriters) parseOutput() {
	text := w.process.Output().Since(w.parsed)
	text = text[:strings.LastIndexByte(text, '\n')+1]
	w.parsed += len(text)

	for line := range strings.Lines(text) {
		var r writtenRecord
		var sent, now int64
		if _, err := fmt.Sscanf(line, "acknowledged all %d %s %d %d", &r.partition, &r.key, &sent, &now); err == nil {
			w.addAcknowledgement(r, time.UnixMilli(sent), time.UnixMilli(now))
		} else if _, err := fmt.Sscanf(line, "acknowledged 1 %d %s %d %d", &r.partition, &r.key, &sent, &now); err == nil {
			w.acksOne[r] = time.UnixMilli(now)
		} else if _, err := fmt.Sscanf(line, "consumed %d %d", &r.partition, &now); err == nil {
			w.addRead(r.partition, time.UnixMilli(now))
		} else if strings.HasPrefix(line, "failed") {
			w.figures.failed++
		} else if retry := retryLine.FindStringSubmatch(line); retry != nil {
			w.figures.retries[retry[1]]++
		}
	}
}

func (w *partitionWriters) addAcknowledgement(r writtenRecord, sent, now time.Time) {
	w.acknowledged[r] = true
	w.timings = append(w.timings, writeTiming{sent, now})
	w.figures.acknowledged++
	if previous := w.lastAck[r.partition]; !previous.IsZero() {
		w.figures.stalls[r.partition] = max(w.figures.stalls[r.partition], now.Sub(previous))
	}
	w.lastSent[r.partition] = sent
	w.lastAck[r.partition] = now
}

func (w *partitionWriters) addRead(partition int, now time.Time) {
	if previous := w.lastRead[partition]; !previous.IsZero() {
		w.figures.readStalls[partition] = max(w.figures.readStalls[partition], now.Sub(previous))
	}
	w.lastRead[partition] = now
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

// servedSince is writtenSince, but each consumer must also have got records after that time.
func (w *partitionWriters) servedSince(since time.Time) error {
	if err := w.writtenSince(since); err != nil {
		return err
	}
	for partition, read := range w.lastRead {
		if !read.After(since) {
			return fmt.Errorf("the consumer of partition %d has got nothing since %s", partition, read.Format(time.TimeOnly))
		}
	}
	return nil
}

// awaitService waits until no partition is stalled.
func (w *partitionWriters) awaitService(t *testing.T) {
	t.Helper()
	now := time.Now()
	harness.Eventually(t, sickTimeout, "all partitions serve their clients", func() error { return w.servedSince(now) })
}

// takeFigures waits until no partition is stalled, and returns the figures since the previous call.
func (w *partitionWriters) takeFigures(t *testing.T) writeFigures {
	t.Helper()
	w.awaitService(t)
	figures := w.figures
	w.resetFigures()
	return figures
}

// checkStored ends the clients, and consumes until it has each record that was acknowledged with acks=all.
func (w *partitionWriters) checkStored(t *testing.T, consumer *kgo.Client) (lostAcksOne int) {
	t.Helper()
	// After this wait, a record with acks=all follows each of these, so the consumer passes all that are stored.
	w.parseOutput()
	missingAcksOne := maps.Clone(w.acksOne)
	w.awaitService(t)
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
			stored := writtenRecord{int(r.Partition), string(r.Key)}
			delete(missing, stored)
			delete(missingAcksOne, stored)
		}
	}
	t.Logf("all %d records with acks=all are stored", len(w.acknowledged))

	lostBySecond := map[string]int{}
	for _, at := range missingAcksOne {
		lostBySecond[at.Format(time.TimeOnly)]++
	}
	t.Log("lost records with acks=1:", lostBySecond)
	return len(missingAcksOne)
}

// refusals counts the batches that a leader has refused for too few in-sync replicas.
func (f writeFigures) refusals() int {
	return f.retries["NOT_ENOUGH_REPLICAS"] + f.retries["NOT_ENOUGH_REPLICAS_AFTER_APPEND"]
}

func (f writeFigures) String() string {
	return fmt.Sprintf("%d acknowledged, %d given up, longest stalls of writes %v and of reads %v, retries %v",
		f.acknowledged, f.failed, f.stalls, f.readStalls, f.retries)
}
