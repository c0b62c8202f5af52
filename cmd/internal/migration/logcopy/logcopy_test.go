package logcopy_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cli/quorum"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog/migrate"
	"yakt/records"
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

// logOf returns a log with one topic in each batch. A word such as "b2" stands for that topic in epoch 2.
func logOf(t *testing.T, words string) (log []records.Batch) {
	t.Helper()
	for offset, word := range strings.Fields(words) {
		builder := records.NewBatchBuilder(int64(offset), int32(word[1]-'0'), 0)
		if err := builder.Add(&records.Topic{Name: word, TopicID: records.UUID{1, word[0]}}, 0); err != nil {
			t.Fatal(err)
		}
		log = append(log, builder.Batch())
	}
	return log
}

func TestResumedCopyHasOnlyTheLeadersLog(t *testing.T) {
	for name, later := range map[string]string{
		"the same log":                       "a1 b1 c1 d2",
		"a new leader has replaced a batch":  "a1 b1 x2 y2",
		"formatted again, and shorter":       "x1",
		"formatted again, and as long":       "x1 y1 z1",
		"formatted again, and longer":        "v1 w1 x1 y1 z1",
		"formatted again, with a new leader": "x1 y1 z2 w2",
		"restored from an earlier volume":    "a1 b1 z1 w1",
	} {
		t.Run(name, func(t *testing.T) {
			state := harness.CombinedState{Cluster: "MkU3OEVBNTcwNTJENDM2Qg", Epoch: 2, Leads: true, Log: logOf(t, "a1 b1 c1")}
			kafka := harness.StartFakeCombined(t, 1, state)
			dir := t.TempDir()
			for _, words := range []string{"a1 b1 c1", later} {
				state.Log = logOf(t, words)
				kafka.Restart(state)
				if err := logcopy.Fetch(t.Context(), clientOf(kafka.Addr), dir, io.Discard); err != nil {
					t.Fatal(err)
				}
			}

			copied, err := migrate.OpenApache(dir)
			if err != nil {
				t.Fatal(err)
			}
			defer copied.Close()
			var topics []string
			for batch, err := range copied.Batches() {
				if err != nil {
					t.Fatal(err)
				}
				decoded, _ := batch.Decode()
				topics = append(topics, decoded[0].(*records.Topic).Name)
			}
			if got := strings.Join(topics, " "); got != later {
				t.Errorf("the copy has %q, and the leader %q", got, later)
			}
		})
	}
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
	tier.Gate(t)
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
