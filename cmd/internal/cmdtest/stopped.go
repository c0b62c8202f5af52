package cmdtest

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
	Dir    string
	Log    []byte // the batches from start on, as the node served them
	Start  int64  // of the log
	Image  *image.Image
	Newest records.SnapshotID
}

// StoppedWithSnapshots runs a node until its log starts at a snapshot, and stops it.
func StoppedWithSnapshots(t *testing.T) StoppedNode {
	t.Helper()
	dir := t.TempDir()
	n := RunFixedNode(t, dir)
	for w := range 3 {
		MakeChanges(t, n.Controller(), 0, w)
		if w < 2 {
			Snapshot(t, n)
		}
	}
	left := StoppedNode{Dir: dir, Start: n.Log().StartOffset(), Image: n.Controller().Image()}
	for at := left.Start; at < left.Image.EndOffset(); {
		data, err := n.Log().Read(at, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		left.Log = append(left.Log, data...)
		for len(data) > 0 {
			b, rest, err := records.ParseBatch(data)
			if err != nil {
				t.Fatal(err)
			}
			at = b.EndOffset()
			data = rest
		}
	}
	left.Newest, _ = n.Log().LatestSnapshot()
	StopNode(t, n)
	if left.Start == 0 || len(left.Log) == 0 || left.Newest.EndOffset <= left.Start {
		t.Fatalf("a log from %d with %d bytes, and snapshot %v", left.Start, len(left.Log), left.Newest)
	}
	return left
}

// CheckCopy compares a copy with the log of a running node. The copy must have the records up to
// this offset.
func CheckCopy(t *testing.T, dir string, n *node.Node, end int64) {
	t.Helper()
	a, err := migrate.OpenApache(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if a.End < end || a.Cluster != n.Log().ClusterID() {
		t.Errorf("cluster %s up to offset %d, want %s and %d", a.Cluster, a.End, n.Log().ClusterID(), end)
	}
	for b, err := range a.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		served, err := n.Log().Read(b.BaseOffset(), 1)
		if err != nil || !bytes.Equal(served, b) {
			t.Errorf("offset %d differs from the log: %v", b.BaseOffset(), err)
		}
	}
}

// ImageAt returns the image at an offset of a stopped node's log.
func ImageAt(t *testing.T, dir string, offset int64) *image.Image {
	t.Helper()
	s, err := datadir.OpenStopped(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var until iter.Seq2[records.Batch, error] = func(yield func(records.Batch, error) bool) {
		for b, err := range s.Batches() {
			if err == nil && b.EndOffset() > offset || !yield(b, err) {
				return
			}
		}
	}
	img, err := datadir.Replay(new(image.Image), until)
	if err != nil {
		t.Fatal(err)
	}
	if img.EndOffset() != offset {
		t.Fatalf("the log of %s has offset %d instead of %d", dir, img.EndOffset(), offset)
	}
	return img
}
