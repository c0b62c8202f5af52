package cmdtest

// This file serves the tests of commands that work on stored metadata, such as backups and migrations. It makes a data
// directory with a known history, and compares what such a command has written with the original.

import (
	"bytes"
	"iter"
	"testing"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/node"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// StoppedNode is a data directory with the state that its node had at the end.
type StoppedNode struct {
	// Dir is the path of the data directory.
	Dir string
	// Log has all batches from the offset Start on, as the node served them.
	Log []byte
	// Start is the offset at which the log begins. A snapshot has replaced the records before it.
	Start int64
	// Image is the metadata at the end of the log.
	Image *image.Image
	// Newest identifies the latest snapshot, which ends after Start.
	Newest records.SnapshotID
}

// StoppedWithSnapshots runs a node until its log starts at a snapshot, and stops it. The log then has a second snapshot
// in its middle, and records after that.
func StoppedWithSnapshots(t *testing.T) StoppedNode {
	t.Helper()
	dir := t.TempDir()
	n := RunFixedNode(t, dir)

	MakeChanges(t, n.Controller(), 0, 0)
	Snapshot(t, n)
	MakeChanges(t, n.Controller(), 0, 1)
	Snapshot(t, n)
	MakeChanges(t, n.Controller(), 0, 2)

	stopped := StoppedNode{Dir: dir, Start: n.Log().StartOffset(), Image: n.Controller().Image()}
	stopped.Log = readLog(t, n, stopped.Start, stopped.Image.EndOffset())
	stopped.Newest, _ = n.Log().LatestSnapshot()
	StopNode(t, n)

	// Without this shape, the caller's test would pass and not cover what it means to.
	if stopped.Start == 0 || len(stopped.Log) == 0 || stopped.Newest.EndOffset <= stopped.Start {
		t.Fatalf("a log from %d with %d bytes, and snapshot %v", stopped.Start, len(stopped.Log), stopped.Newest)
	}
	return stopped
}

// readLog returns the batches of a running node from the offset start, at least up to the offset end.
func readLog(t *testing.T, n *node.Node, start, end int64) []byte {
	t.Helper()
	const maxBytesPerRead = 1 << 20

	var log []byte
	offset := start
	for offset < end {
		data, err := n.Log().Read(offset, maxBytesPerRead)
		if err != nil {
			t.Fatal(err)
		}
		log = append(log, data...)

		// The next read begins after the last batch of this one.
		for len(data) > 0 {
			batch, rest, err := records.ParseBatch(data)
			if err != nil {
				t.Fatal(err)
			}
			offset = batch.EndOffset()
			data = rest
		}
	}
	return log
}

// CheckCopy fails the test unless a directory in Apache's format has the log of a running node, byte for byte, and at
// least up to the offset end.
func CheckCopy(t *testing.T, dir string, n *node.Node, end int64) {
	t.Helper()
	copied, err := migrate.OpenApache(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Close()

	if copied.End < end || copied.Cluster != n.Log().ClusterID() {
		t.Errorf("cluster %s up to offset %d, want %s and %d", copied.Cluster, copied.End, n.Log().ClusterID(), end)
	}

	for batch, err := range copied.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		original, err := n.Log().Read(batch.BaseOffset(), 1) // With a limit of one byte, Read returns one whole batch.
		if err != nil || !bytes.Equal(original, batch) {
			t.Errorf("offset %d differs from the log: %v", batch.BaseOffset(), err)
		}
	}
}

// ImageAt replays the log of a stopped node up to an offset, and returns the image. A batch must end at that offset.
func ImageAt(t *testing.T, dir string, offset int64) *image.Image {
	t.Helper()
	stopped, err := datadir.OpenStopped(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer stopped.Close()

	img, err := datadir.Replay(new(image.Image), batchesUpTo(offset, stopped.Batches()))
	if err != nil {
		t.Fatal(err)
	}
	if img.EndOffset() != offset {
		t.Fatalf("the log of %s has offset %d instead of %d", dir, img.EndOffset(), offset)
	}
	return img
}

// batchesUpTo passes on batches and errors, and ends before the first batch that goes beyond an offset.
func batchesUpTo(offset int64, batches iter.Seq2[records.Batch, error]) iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		for batch, err := range batches {
			if err == nil && batch.EndOffset() > offset {
				return
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}
