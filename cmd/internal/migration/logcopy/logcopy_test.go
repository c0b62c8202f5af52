package logcopy_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"yakt/cmd/internal/cli/quorum"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/raftlog/migrate"
)

// TestCopyContinuesAfterCompaction copies the log of one node three times. The first copy begins at
// a checkpoint, and the second one adds records. Before the third one, the node deletes records.
func TestCopyContinuesAfterCompaction(t *testing.T) {
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	dir := filepath.Join(t.TempDir(), "copy")
	var checkpoints []int64
	for run := range 3 {
		for writer := range 2 {
			cmdtest.MakeChanges(t, n.Controller(), run, writer)
			if run != 1 {
				cmdtest.Snapshot(t, n)
			}
		}
		end := n.Log().EndOffset()
		if err := logcopy.Fetch(t.Context(), clientOf(addr), dir, io.Discard); err != nil {
			t.Fatal(err)
		}
		cmdtest.CheckCopy(t, dir, n, end)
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
	_, addr = cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	cmdtest.CheckRefused(t, logcopy.Fetch(t.Context(), clientOf(addr), dir, io.Discard), "choose another directory")
}

// endlessCopy follows a quorum until its test ends, and reports how far it is.
type endlessCopy struct {
	*logcopy.RunningCopy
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
	harness.Slow(t)
	nodes, addr := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	defer func() {
		for _, n := range nodes {
			cmdtest.StopNode(t, n)
		}
	}()
	ctx, stop := context.WithCancel(t.Context())
	c := &endlessCopy{logcopy.New(t.TempDir(), io.Discard), make(chan int64, 1)}
	ended := make(chan error, 1)
	go func() { ended <- clientOf(addr).Follow(ctx, c) }()
	var last int64
	caughtUp := func(with *node.Node) {
		t.Helper()
		last = with.Log().EndOffset()
		harness.Eventually(t, time.Minute, "the copy has the log", func() error {
			if end := <-c.ends; end < last {
				return fmt.Errorf("it ends at %d instead of %d", end, last)
			}
			return nil
		})
	}
	caughtUp(nodes[0])
	for _, to := range []int32{2, 3} {
		transfer := &quorum.Transfer{Flags: client.Flags{Server: addr, Timeout: time.Minute}, To: to}
		harness.Eventually(t, time.Minute, "leadership moves", func() error {
			if _, leads := nodes[to-1].Log().Leading(); leads {
				return nil // the last attempt has succeeded after its time limit
			}
			return cmdtest.Execute(t, transfer, io.Discard)
		})
		harness.Eventually(t, time.Minute, "the new leader serves requests", nodes[to-1].Ready)
		cmdtest.MakeChanges(t, nodes[to-1].Controller(), int(to), 0)
		caughtUp(nodes[to-1])
	}
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	cmdtest.CheckCopy(t, c.Dir, nodes[2], last)
}

func clientOf(addr string) *client.Client {
	return &client.Client{Servers: []string{addr}, Timeout: time.Minute}
}
