package migration

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// followedQuorum is three nodes in the role of Apache's controllers, and a command that follows
// them. Node 1 leads. The tests in integration/apache have real controllers.
type followedQuorum struct {
	nodes []*node.Node
	dirs  []string // in Apache's layout, see save
	cmd   In
	ended chan error

	mu     sync.Mutex
	screen strings.Builder
}

// followQuorum starts the command with the directories of some nodes. Then the metadata changes.
func followQuorum(t *testing.T, ids ...int) *followedQuorum {
	t.Helper()
	first := cmdtest.SettingsIn(t.TempDir())
	first.MaxIdleInterval = 0
	nodes, addr := cmdtest.RunQuorum(t, first)
	q := &followedQuorum{nodes: nodes, dirs: []string{t.TempDir(), t.TempDir(), t.TempDir()}}
	q.cmd = In{DataDir: filepath.Join(t.TempDir(), "new"), Yes: true,
		Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	for i, id := range ids {
		q.save(t, id)
		if i == 0 {
			q.cmd.Dir = q.dirs[id-1]
		} else {
			q.cmd.Others = append(q.cmd.Others, q.dirs[id-1])
		}
	}
	report := q.cmd
	report.Yes = false
	if err := cmdtest.Execute(t, &report, io.Discard); err != nil { // it ends although the nodes run
		t.Fatal(err)
	}
	q.ended = make(chan error, 1)
	go func() { q.ended <- q.run() }()
	q.waitFor(t, "The copy has caught up")
	cmdtest.MakeChanges(t, nodes[0].Controller(), 0, 0)
	return q
}

// run runs the command as a new process would.
func (q *followedQuorum) run() error {
	cmd := q.cmd
	return cli.Execute(context.Background(), &cmd, q, q, cli.Verbatim)
}

// Write implements io.Writer.
func (q *followedQuorum) Write(b []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.screen.Write(b)
}

func (q *followedQuorum) waitFor(t *testing.T, text string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the command prints "+text, func() error {
		q.mu.Lock()
		defer q.mu.Unlock()
		if !strings.Contains(q.screen.String(), text) {
			return fmt.Errorf("it has printed %q", q.screen.String())
		}
		return nil
	})
}

// save writes the present log to the directory of a node.
func (q *followedQuorum) save(t *testing.T, id int) {
	t.Helper()
	dir := q.dirs[id-1]
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	running := &client.Client{Servers: []string{q.cmd.Server}, Timeout: time.Minute}
	if err := logcopy.Fetch(t.Context(), running, dir, io.Discard); err != nil {
		t.Fatal(err)
	}
	log := q.nodes[id-1].Log()
	text := fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%v\n",
		log.ClusterID(), id, log.DirectoryID())
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// stop stops the leader last, and returns the result of the command.
func (q *followedQuorum) stop(t *testing.T) error {
	t.Helper()
	cmdtest.StopNode(t, q.nodes[1])
	cmdtest.StopNode(t, q.nodes[2])
	q.waitFor(t, "Only node 1 is left")
	cmdtest.StopNode(t, q.nodes[0])
	return <-q.ended
}

// checkMoved compares the new directory with the leader's log.
func (q *followedQuorum) checkMoved(t *testing.T) {
	t.Helper()
	want := q.nodes[0].Controller().Image()
	if got := cmdtest.ImageAt(t, q.cmd.DataDir, want.EndOffset()); got.NumTopics() != want.NumTopics() {
		t.Errorf("%d topics instead of %d", got.NumTopics(), want.NumTopics())
	}
	for _, dir := range q.cmd.dirs() {
		if _, sealed, err := migrate.ReadIdentity(dir); !sealed {
			t.Errorf("%s is not sealed: %v", dir, err)
		}
	}
	if names, err := os.ReadDir(filepath.Dir(q.cmd.DataDir)); err != nil || len(names) != 1 {
		t.Error("other files are left:", names, err)
	}
}

func TestFollowingMoveTakesACompleteLog(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for name, ids := range map[string][]int{"the last leader": {1}, "the newer one of a majority": {2, 3}} {
		t.Run(name, func(t *testing.T) {
			q := followQuorum(t, ids...)
			cmdtest.CheckRefused(t, q.run(), "another command is writing")
			q.save(t, ids[len(ids)-1])
			if err := q.stop(t); err != nil {
				t.Fatal(err)
			}
			q.waitFor(t, "records left to copy")
			q.waitFor(t, fmt.Sprintf("yakt server -i %d ", ids[0]))
			q.checkMoved(t)
			cmdtest.CheckRefused(t, q.run(), "was migrated to")
			q.cmd.Undo = true
			if err := q.run(); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestOperatorChoosesAmongDoubtfulLogs has only the directory of a standby.
func TestOperatorChoosesAmongDoubtfulLogs(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := followQuorum(t, 2)
	q.waitFor(t, "was not given the directory of node 1")
	q.save(t, 2)
	cmdtest.CheckRefused(t, q.stop(t), "--accept-loss", "[1 3]")
	cmdtest.CheckRefused(t, q.run(), "may be missing")
	q.cmd.Server = ""
	if err := q.run(); err != nil {
		t.Fatal(err)
	}
	q.checkMoved(t)
}

func TestLeaderThatStopsFirstIsNotTrusted(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := followQuorum(t, 1)
	q.save(t, 1)
	for _, n := range q.nodes {
		cmdtest.StopNode(t, n)
	}
	cmdtest.CheckRefused(t, <-q.ended, "may be missing")
}

func TestCopyContinuesOnlyWithAcceptedLoss(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for reason, ids := range map[string][]int{"no directory": nil, "had committed up to": {1}} {
		t.Run(reason, func(t *testing.T) {
			q := followQuorum(t, ids...)
			harness.Eventually(t, time.Minute, "a kill would leave the committed offset", func() error {
				var known struct{ Committed int64 }
				err := migrate.ReadStateFile(filepath.Join(migrate.CopyBeside(q.cmd.DataDir), "followed.json"), &known)
				if known.Committed < q.nodes[0].Log().EndOffset() {
					return fmt.Errorf("%+v, %v", known, err)
				}
				return nil
			})
			cmdtest.CheckRefused(t, q.stop(t), "acknowledged changes may be missing", reason, "--accept-loss")
			cmdtest.CheckRefused(t, q.run(), reason)
			q.cmd.AcceptLoss = true
			if err := q.run(); err != nil {
				t.Fatal(err)
			}
			n := cmdtest.RunFixedNode(t, q.cmd.DataDir)
			if img := n.Controller().Image(); img.NumTopics() == 0 || img.Epoch() < records.RestoredGap {
				t.Errorf("%d topics in epoch %d", img.NumTopics(), img.Epoch())
			}
		})
	}
}

func TestOnlyOneCommandWritesADirectory(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := followQuorum(t, 1, 2)
	q.save(t, 3)
	for _, second := range []cli.Command{
		&In{Dir: q.dirs[2], DataDir: q.cmd.DataDir + "/", Yes: true},
		&Out{Dir: "old", To: q.cmd.DataDir, Controllers: "1@node.example:5010", Yes: true},
		&In{Dir: q.dirs[2], DataDir: q.cmd.DataDir, Undo: true},
		&Out{Dir: "old", To: q.cmd.DataDir, Undo: true},
		&data.Restore{DataDir: q.cmd.DataDir},
		&data.Backup{File: q.cmd.DataDir},
	} {
		cmdtest.CheckRefused(t, cmdtest.Execute(t, second, io.Discard), "another command is writing")
	}
	q.save(t, 1)
	q.save(t, 2)
	if err := q.stop(t); err != nil {
		t.Fatal(err)
	}
	q.checkMoved(t)
}
