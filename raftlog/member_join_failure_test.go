package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/store"
	"yakt/records"
)

// oneWay is a joining node's connection that fails after the request was sent.
type oneWay struct {
	net.Conn
	writes int
}

// Write implements net.Conn.
func (c *oneWay) Write(p []byte) (int, error) {
	c.writes++
	return c.Conn.Write(p)
}

// Read implements net.Conn.
func (c *oneWay) Read(p []byte) (int, error) {
	if c.writes > 1 { // the first write was its hello
		return 0, io.ErrUnexpectedEOF
	}
	return c.Conn.Read(p)
}

// TestJoinerRestartsWithAnEmptyLog stops a new member before its first entry. It restarts without
// peers, under the same directory id.
func TestJoinerRestartsWithAnEmptyLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		resume := c.net.pause(address(1))
		before := c.join(1, 0).DirectoryID()
		c.stop(1)
		resume()
		n := c.join(1)
		if n.DirectoryID() != before {
			t.Fatal("the directory id has changed")
		}
		c.awaitVoters(l, 1, 2)
		if all, _ := l.membership(); len(all.Servers) != 2 {
			t.Fatal(all)
		}
	})
}

// TestInterruptedJoinContinuesFromEachStep restarts a joining node after each step of its storage.
// It joins under the same directory id.
func TestInterruptedJoinContinuesFromEachStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		stages := []string{"identity alone", "database", "term", "directory"}
		for stage, name := range stages {
			disk := vfs.NewMem()
			id := store.NewIdentity(l.ClusterID(), 2)
			id.Joined = true
			writeInterruptedJoin(t, disk, id, stage)
			c.disks[1] = disk
			if _, err := c.tryJoin(1); !mentions(err, "--peers") {
				t.Fatal(name, "without -e:", err)
			}
			n, err := c.tryJoin(1, 0)
			if err != nil {
				t.Fatal(name, err)
			}
			if n.DirectoryID() != id.Directory {
				t.Fatal(name, "the directory id has changed")
			}
			c.awaitVoters(l, 1, 2)
			l.set("a", name)
			c.converge()
			c.removeAndStop(1)
		}
	})
}

// writeInterruptedJoin writes the directory of a joining node that stopped after a stage.
func writeInterruptedJoin(t *testing.T, disk *vfs.MemFS, id store.Identity, stage int) {
	t.Helper()
	for _, dir := range []string{"d", "d/raft"} {
		if err := store.MakeDir(disk, dir); err != nil {
			t.Fatal(err)
		}
	}
	if err := id.Write(disk, "d"); err != nil {
		t.Fatal(err)
	}
	if stage >= 1 {
		writeDatabase(t, disk, id, stage >= 2)
	}
	if stage >= 3 {
		if err := store.MakeDir(disk, "d/"+store.MetadataDir); err != nil {
			t.Fatal(err)
		}
	}
}

func writeDatabase(t *testing.T, disk *vfs.MemFS, id store.Identity, term bool) {
	t.Helper()
	s, err := store.Open(disk, "d/raft", nil, discard, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	_, err = id.Claim(disk, s, "d")
	if term {
		err = errors.Join(err, s.SetUint64([]byte("CurrentTerm"), 1))
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestPowerFailureDuringAJoinLosesNothing ends the leader and the joining node together, before
// each file operation of the joining node. All acknowledged writes survive, and the new node
// becomes a voter once.
func TestPowerFailureDuringAJoinLosesNothing(t *testing.T) {
	tier.Gate(t)
	type image struct {
		disks [2]*vfs.MemFS
		acked int
		at    string
	}
	var mu sync.Mutex
	var images []image
	every, ops := 1, 0
	if testing.Short() {
		every = 13
	}
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		c.disks[0], c.disks[1] = vfs.NewCrashableMem(), vfs.NewCrashableMem()
		l := c.join(0)
		l.lead()
		acked := 0
		set := func() {
			l.set("a", fmt.Sprint(acked+1))
			mu.Lock()
			acked++
			mu.Unlock()
		}
		for range 3 {
			set()
			l.snapshot()
		}
		crash := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsRead {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			if ops++; ops%every == 0 {
				i := image{acked: acked, at: fmt.Sprintf("before operation %d, %v %s", ops, op.Kind, op.Path)}
				for d := range i.disks {
					i.disks[d] = c.disks[d].CrashClone(vfs.CrashCloneCfg{})
				}
				images = append(images, i)
			}
			return nil
		})
		n, err := c.tryStart(1, func(config *Config) {
			config.Peers, config.FS = peersOf(0), errorfs.Wrap(c.disks[1], crash)
		})
		if err != nil {
			t.Fatal(err)
		}
		c.awaitVoters(l, 1, 2)
		set()
		n.awaitEndOf(l)
		c.stop(1)
	})
	t.Logf("%d images", len(images))
	for _, i := range images {
		synctest.Test(t, func(t *testing.T) {
			c := emptyCluster(t, 3)
			c.disks[0], c.disks[1] = i.disks[0], i.disks[1]
			c.join(0)
			c.join(1, 0)
			l := c.leader(0, 1)
			c.awaitVoters(l, 1, 2)
			if all, _ := l.membership(); len(all.Servers) != 2 {
				t.Fatal(i.at, all)
			}
			if got := l.machine.get("a"); got != fmt.Sprint(i.acked) && got != fmt.Sprint(i.acked+1) {
				t.Fatalf("%s: %d writes were acknowledged, but the last one is %q", i.at, i.acked, got)
			}
			l.set("b", "1")
			c.converge()
		})
	}
}

// TestJoinContinuesUnderTheNextLeader isolates the leader during a join. The next leader adds the
// new node, or finds it in the configuration.
func TestJoinContinuesUnderTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		c.disks[2] = vfs.NewMem()
		c.join(1, 0)
		c.awaitVoters(c.nodes[0], 1, 2)
		c.join(2, 0, 1)
		c.awaitVoters(c.nodes[0], 1, 2, 3)
		c.converge()
		// The leader receives the hello of a fourth node and is then isolated.
		resume := c.net.pause(address(3))
		fourth := make(chan *node, 1)
		disk := vfs.NewMem()
		go func() {
			n, err := tryOpen(t, disk, "d", c.at(address(3)), func(config *Config) {
				config.NodeID, config.Peers = 4, peersOf(0, 1, 2)
			})
			if err != nil {
				t.Error(err)
			}
			fourth <- n
		}()
		l := c.nodes[0]
		await(t, l, "a non-voter", func() bool { return len(memberIDs(l, raft.Nonvoter)) == 1 })
		c.net.isolate(address(0), true)
		resume()
		n := <-fourth
		if n == nil {
			t.FailNow()
		}
		l = c.leader(1, 2)
		c.awaitVoters(l, 1, 2, 3, 4)
		l.set("a", "1")
		await(t, n, "the fourth node has the new value", func() bool { return n.machine.get("a") == "1" })
		c.net.isolate(address(0), false)
		c.converge()
	})
}

// TestJoinerMayLeadBeforeItsJoinIsAnswered loses the answer to a successful join. The new node can
// then only learn of it from its own election.
func TestJoinerMayLeadBeforeItsJoinIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		c.join(1, 0)
		c.awaitVoters(l, 1, 2)
		timeout, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		joined := make(chan *node, 1)
		var dials atomic.Int32
		go func() {
			n, err := c.open(2, func(config *Config) {
				config.Peers, config.Context = peersOf(0), timeout
				dial := config.Dial
				config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
					if to != address(0) {
						return dial(ctx, to)
					}
					switch dials.Add(1) {
					case 1: // the check without a change
						return dial(ctx, to)
					case 2:
						conn, err := dial(ctx, to)
						return &oneWay{Conn: conn}, err
					}
					return nil, net.ErrClosed
				}
			})
			if err != nil {
				t.Error(err)
			}
			joined <- n
		}()
		c.awaitVoters(l, 1, 2, 3)
		time.Sleep(2 * time.Second) // virtual
		select {
		case <-joined:
			t.Fatal("the node has started without an answer")
		default:
		}
		members, _ := l.membership()
		next, err := records.ParseReplicaKey(string(members.Servers[2].ID))
		if err != nil {
			t.Fatal(err)
		}
		if err := (localNode{l.Log}).Transfer(next); err != nil {
			t.Fatal(err)
		}
		n := <-joined
		if n == nil {
			t.FailNow()
		}
		c.nodes[2] = n
		n.lead()
		n.set("a", "1")
		await(t, c.nodes[1], "node 2 follows the new leader", func() bool { return c.nodes[1].machine.get("a") == "1" })
	})
}
