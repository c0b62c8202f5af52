package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/protocol/rpckind"
	"yakt/records"
)

// afterRecovery returns a quorum that node 3 has recovered, and node 1 with its old directory. The two
// old nodes have committed more than node 3 has.
func afterRecovery(t *testing.T, snapshot bool, change func(*Config)) (leader, stale *node) {
	c := newCluster(t)
	c.leader(0, 1, 2).set("a", "1")
	c.converge()
	c.stop(2)
	c.leader(0, 1).set("a", "lost")
	c.nodes[0].awaitEndOf(c.elected(0, 1))
	if snapshot {
		c.nodes[0].snapshot()
	}
	c.stop(0)
	c.stop(1)
	recoverDir(t, c.disks[2])
	leader, err := c.open(2, func(*Config) {})
	if err == nil {
		leader.lead()
		stale, err = c.open(0, change)
	}
	if err != nil {
		t.Fatal(err)
	}
	return leader, stale
}

func TestNodeWithAnotherLogIsNotAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, stale := afterRecovery(t, false, func(*Config) {})
		err := leader.AddVoter(t.Context(), 1, stale.self.DirectoryID, address(0))
		if !errors.Is(err, os.ErrInvalid) || !mentions(err, "has diverged", "empty data directory") {
			t.Error(err)
		}
		if members, _ := leader.membership(); len(members.Servers) != 1 {
			t.Errorf("the members are %v", members.Servers)
		}
	})
}

// hideOrigin lets a node claim that it has no log. The leader then adds it.
func hideOrigin(c *Config) {
	c.RPCHandlers = map[byte]Answerer{rpckind.Origin: func(_ context.Context, conn net.Conn, _ Sender) {
		_ = binary.Write(conn, binary.BigEndian, records.Origin{Empty: true})
	}}
	c.Peers = peersOf(2)
}

func TestNodeThatHangsUpOnTheQuestionForItsOriginIsNotAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, stale := afterRecovery(t, true, func(c *Config) {
			hideOrigin(c)
			c.RPCHandlers[rpckind.Origin] = func(context.Context, net.Conn, Sender) {}
		})
		if err := leader.AddVoter(t.Context(), 1, stale.self.DirectoryID, address(0)); !mentions(err, "cannot check whether the log") {
			t.Errorf("the error is %v", err)
		}
	})
}

// TestNodeThatHasMissedARecoveryKeepsItsChanges adds a node that has committed entries in the place of
// the continuation.
func TestNodeThatHasMissedARecoveryKeepsItsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, stale := afterRecovery(t, true, hideOrigin)
		if err := leader.AddVoter(t.Context(), 1, stale.self.DirectoryID, address(0)); err != nil {
			t.Fatal(err)
		}

		await(t, stale, "a quarantine", func() bool { return stale.QuarantineReason() != "" })
		if stale.machine.get("a") != "lost" {
			t.Errorf("the node has %v", stale.machine.copy())
		}
		leader.set("b", "the quorum goes on")
	})
}

// TestNodeThatCannotFollowStops adds a node with the same indexes and terms as the leader, but other
// offsets. raft finds no conflict, so only the continuation shows that.
func TestNodeThatCannotFollowStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clusterToDamage(t)
		for _, i := range []int{2, 1, 0} {
			c.crash(i)
		}
		c.rewrite(0, saying("no", 7))
		recoverDir(t, c.disks[2])
		leader := c.join(2)
		leader.lead()
		stale, err := c.open(0, hideOrigin)
		if err != nil {
			t.Fatal(err)
		}

		if err := leader.AddVoter(t.Context(), 1, stale.self.DirectoryID, address(0)); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-stale.fatal:
			if !mentions(err, "has diverged from the quorum's") {
				t.Error(err)
			}
		case <-time.After(time.Minute):
			t.Errorf("the node goes on with %v, and the leader has %v", stale.machine.copy(), leader.machine.copy())
		}
	})
}

func TestBatchThatAllNodesDropStopsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		term, _ := l.Leading()
		for _, offset := range []int64{0, l.EndOffset() + 5} {
			b := records.NewBatchBuilder(offset, term, 1)
			if err := b.AddControl(&records.LeaderChange{LeaderID: l.config.NodeID}); err != nil {
				t.Fatal(err)
			}
			f := l.raft.Apply(b.Batch(), 0)
			if err := f.Error(); err != nil || !errors.Is(f.Response().(error), ErrDropped) {
				t.Fatal(err, f.Response())
			}
		}
		l.set("a", "1")
		c.converge()
	})
}

func TestNodeWithoutALeaderKnowsTheLatestVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for i := range 3 {
			c.nodes[i].awaitEndOf(c.nodes[0])
			c.awaitVoters(c.nodes[i], 1, 2, 3)
		}
		for i := range 3 {
			c.stop(2 - i)
		}
		if voters := c.join(2, 0).LatestVoters(); len(voters) != 3 {
			t.Errorf("the voters are %v", voters)
		}
	})
}

// TestOnlyAWholeBatchGivesALogItsOrigin keeps other bytes from making a sound node look diverged.
func TestOnlyAWholeBatchGivesALogItsOrigin(t *testing.T) {
	batch := controlBatch(7, 9, &records.LeaderChange{Continues: &records.Continuation{Offset: 7, LastEpoch: 2, Epoch: 9}})
	for name, test := range map[string]struct {
		entry raft.Log
		want  records.Origin
	}{
		"a continuation":        {raft.Log{Type: raft.LogCommand, Data: batch}, records.Origin{Offset: 7, LastEpoch: 2, Epoch: 9}},
		"one of raft's entries": {raft.Log{Type: raft.LogBarrier, Data: batch}, records.Origin{}},
		"a part of a batch":     {raft.Log{Type: raft.LogCommand, Data: batch[:len(batch)-1]}, records.Origin{}},
	} {
		test.entry.Index = 1
		later := &raft.Log{Index: 2, Type: raft.LogCommand, Data: controlBatch(8, 10, &records.LeaderChange{})}
		if got, err := logWithEntries(t, &test.entry, later).origin(); got != test.want || err != nil {
			t.Errorf("after %s, the origin is %+v, with %v", name, got, err)
		}
	}
}

// TestOriginIsToldOnlyToControllersByAnOpenLog also covers a node that stops during its start, and has no log to read.
func TestOriginIsToldOnlyToControllersByAnOpenLog(t *testing.T) {
	open := logWithEntries(t)
	close(open.started)
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	for name, test := range map[string]struct {
		log      *Log
		ctx      context.Context
		from     Sender
		answered bool
	}{
		"a controller asks":   {open, t.Context(), Sender{}, true},
		"a stranger asks":     {open, t.Context(), Sender{Stranger: errors.New("no controller")}, false},
		"the log never opens": {logWithEntries(t), ended, Sender{}, false},
	} {
		caller, callee := net.Pipe()
		go func() {
			test.log.answerOrigin(test.ctx, callee, test.from)
			callee.Close()
		}()
		if answer, _ := io.ReadAll(caller); (len(answer) > 0) != test.answered {
			t.Errorf("%s: the answer is %v", name, answer)
		}
	}
}

// TestUnknownOriginAdmitsNoNode prevents that a failed check counts as a passed one, and lets raft mix two logs.
func TestUnknownOriginAdmitsNoNode(t *testing.T) {
	for name, test := range map[string]struct {
		answer           Answerer
		leaderCannotRead bool
	}{
		"half an answer":                      {answer: func(_ context.Context, conn net.Conn, _ Sender) { conn.Write([]byte{0}) }},
		"no answer":                           {answer: func(ctx context.Context, _ net.Conn, _ Sender) { <-ctx.Done() }},
		"the leader cannot read its snapshot": {leaderCannotRead: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := emptyCluster(t, 2)
			var armed atomic.Bool
			disk, _ := failingDisk(c.disks[0], ".checkpoint", &armed, errorfs.OpOpen)
			leader, err := c.open(0, func(config *Config) { config.FS = disk })
			must(err)
			leader.lead()
			leader.snapshot()
			other, err := c.open(1, func(config *Config) {
				config.ClusterID = leader.ClusterID()
				config.RPCHandlers = map[byte]Answerer{rpckind.Origin: test.answer}
			})
			must(err)
			armed.Store(test.leaderCannotRead)

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			start := time.Now()
			err = leader.checkOrigin(ctx, other.self, address(1))
			if err == nil || errors.Is(err, errOtherLog) {
				t.Errorf("%s: the check ends with %v", name, err)
			}
			if took := time.Since(start); took > time.Second {
				t.Errorf("%s: the check outlasts its deadline, and takes %v", name, took)
			}
		})
	}
}
