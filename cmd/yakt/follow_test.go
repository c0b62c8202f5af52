package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/raftlog/migrate"
)

func fromNode(addr string) followFlags { return followFlags{From: addr, Timeout: time.Minute} }

// checkCopy compares a copy with the log of a running node. The copy must have the records up to
// this offset.
func checkCopy(t *testing.T, dir string, n *node, end int64) {
	t.Helper()
	a, err := migrate.OpenApache(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if a.End < end || a.Cluster != n.log.ClusterID() {
		t.Errorf("cluster %s up to offset %d, want %s and %d", a.Cluster, a.End, n.log.ClusterID(), end)
	}
	for b, err := range a.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		served, err := n.log.Read(b.BaseOffset(), 1)
		if err != nil || !bytes.Equal(served, b) {
			t.Errorf("offset %d differs from the log: %v", b.BaseOffset(), err)
		}
	}
}

// TestCopyContinuesAfterCompaction copies the log of one node three times. The first copy begins at
// a checkpoint, and the second one adds records. Before the third one, the node deletes records.
func TestCopyContinuesAfterCompaction(t *testing.T) {
	n, addr := runNode(t, settingsIn(t.TempDir()))
	defer stopNode(t, n)
	dir := filepath.Join(t.TempDir(), "copy")
	var checkpoints []int64
	for run := range 3 {
		for writer := range 2 {
			makeChanges(t, n.controller, run, writer)
			if run != 1 {
				snapshot(t, n)
			}
		}
		end := n.log.EndOffset()
		if err := copyRunning(t.Context(), fromNode(addr), dir, io.Discard); err != nil {
			t.Fatal(err)
		}
		checkCopy(t, dir, n, end)
		a, err := migrate.OpenApache(dir)
		if err != nil {
			t.Fatal(err)
		}
		checkpoints = append(checkpoints, a.Checkpoint.EndOffset)
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if checkpoints[0] != checkpoints[1] || checkpoints[1] >= checkpoints[2] {
		t.Errorf("checkpoints at %d; only the last copy needs a new one", checkpoints)
	}
	other, addr := runNode(t, settingsIn(t.TempDir()))
	defer stopNode(t, other)
	checkRefused(t, copyRunning(t.Context(), fromNode(addr), dir, io.Discard), "choose another directory")
}

// endlessCopy follows a quorum until its test ends, and reports how far it is.
type endlessCopy struct {
	*runningCopy
	ends chan int64
}

// Committed implements wire.MetadataLog.
func (c *endlessCopy) Committed(int64) (done bool, err error) {
	end, _ := c.End()
	select {
	case <-c.ends: // not read yet
	default:
	}
	c.ends <- end
	return false, nil
}

// TestCopyFollowsTheLeader transfers leadership while a copy follows the log. The observer knows
// one address only.
func TestCopyFollowsTheLeader(t *testing.T) {
	nodes, addr := runQuorum(t, settingsIn(t.TempDir()))
	defer func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	}()
	ctx, stop := context.WithCancel(t.Context())
	c := &endlessCopy{&runningCopy{dir: t.TempDir(), goal: -1, progress: newProgress(io.Discard)}, make(chan int64, 1)}
	ended := make(chan error, 1)
	go func() { ended <- fromNode(addr).follow(ctx, c) }()
	var last int64
	caughtUp := func(with *node) {
		t.Helper()
		last = with.log.EndOffset()
		harness.Eventually(t, time.Minute, "the copy has the log", func() error {
			if end := <-c.ends; end < last {
				return fmt.Errorf("it ends at %d instead of %d", end, last)
			}
			return nil
		})
	}
	caughtUp(nodes[0])
	for _, to := range []int32{2, 3} {
		transfer := &quorumTransferCmd{quorumFlags{Server: addr, Timeout: time.Minute}, to}
		harness.Eventually(t, time.Minute, "leadership moves", func() error {
			if _, leads := nodes[to-1].log.Leading(); leads {
				return nil // the last attempt has succeeded after its time limit
			}
			return transfer.run(ctx, io.Discard)
		})
		harness.Eventually(t, time.Minute, "the new leader serves requests", nodes[to-1].ready)
		makeChanges(t, nodes[to-1].controller, int(to), 0)
		caughtUp(nodes[to-1])
	}
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	checkCopy(t, c.dir, nodes[2], last)
}
