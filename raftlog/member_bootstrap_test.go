package raftlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/raftlog/store"
	"yakt/records"
)

// startListed starts node i with a list of all three voters. The channel returns the result of
// Open.
func (c *cluster) startListed(i int, change ...func(*Config)) <-chan error {
	up := make(chan error, 1)
	go func() {
		_, err := c.tryStart(i, func(config *Config) {
			config.Voters = peersOf(2, 0, 1)
			for _, f := range change {
				f(config)
			}
		})
		up <- err
	}()
	return up
}

// awaitQuorum waits until the given nodes have started. It then checks that all three nodes form
// one working quorum.
func (c *cluster) awaitQuorum(ups ...<-chan error) *node {
	c.t.Helper()
	c.awaitStarted(ups...)
	l := c.leader(0, 1, 2)
	c.awaitVoters(l, 1, 2, 3)
	l.set("a", "one quorum")
	c.converge()
	for _, n := range c.nodes {
		if n.ClusterID() != l.ClusterID() {
			c.t.Fatal("the nodes have different cluster ids:", n.ClusterID(), l.ClusterID())
		}
	}
	return l
}

func (c *cluster) awaitStarted(ups ...<-chan error) {
	c.t.Helper()
	timeout := time.After(5 * time.Minute) // virtual
	for _, up := range ups {
		select {
		case err := <-up:
			if err != nil {
				c.t.Fatal(err)
			}
		case <-timeout:
			c.t.Fatal("timeout: a node does not start")
		}
	}
}

// checkNothingStored checks after a minute that no node has started or stored an identity.
func (c *cluster) checkNothingStored(ups ...<-chan error) {
	c.t.Helper()
	time.Sleep(time.Minute) // virtual
	for _, up := range ups {
		select {
		case err := <-up:
			c.t.Fatal("a node has started or failed:", err)
		default:
		}
	}
	for i, disk := range c.disks {
		if _, err := disk.Stat("d/" + store.MetaFile); err == nil {
			c.t.Fatalf("node %d has stored an identity", i+1)
		}
	}
}

// TestListedNodesFormOneQuorum starts the nodes in every order. Later restarts ignore the list.
func TestListedNodesFormOneQuorum(t *testing.T) {
	tier.Gate(t)
	for _, order := range [][3]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		for _, apart := range []time.Duration{0, 3 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				c := emptyCluster(t, 3)
				var ups []<-chan error
				for _, i := range order {
					ups = append(ups, c.startListed(i))
					time.Sleep(apart) // virtual
				}
				c.awaitQuorum(ups...)
				for i := range c.nodes {
					c.stop(i)
				}
				otherList := func(config *Config) { config.Voters = peersOf(0, 8) }
				c.awaitQuorum(c.startListed(2), c.startListed(1), c.startListed(0, otherList))
			})
		}
	}
}

func TestBootstrapWaitsForAllListedNodes(t *testing.T) {
	for missing := range 3 {
		synctest.Test(t, func(t *testing.T) {
			c := emptyCluster(t, 3)
			var ups []<-chan error
			var logs [3]logBuffer
			for i := range 3 {
				if i != missing {
					ups = append(ups, c.startListed(i, logTo(&logs[i])))
				}
			}
			c.checkNothingStored(ups...)
			for i := range 3 {
				if i != missing {
					logs[i].mustContain(t, fmt.Sprintf("node %d/%s: no route", missing+1, address(missing)), 5)
				}
			}
			c.awaitQuorum(append(ups, c.startListed(missing))...)
		})
	}
}

// TestDifferentListsPreventBootstrap checks that the nodes log both lists. They continue once the
// lists are the same.
func TestDifferentListsPreventBootstrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		var logs [3]logBuffer
		ctx, cancel := context.WithCancel(t.Context())
		wrong := func(config *Config) { config.Voters, config.Context = peersOf(1, 2), ctx }
		ups := []<-chan error{c.startListed(0, logTo(&logs[0])), c.startListed(1, logTo(&logs[1]))}
		third := c.startListed(2, logTo(&logs[2]), wrong)
		c.checkNothingStored(append(ups, third)...)
		two, three := "2@node2:9093,3@node3:9093", "1@node1:9093,2@node2:9093,3@node3:9093"
		says := "node %d/%s says: its list of voters is %s, and the list of node %d is %s"
		logs[0].mustContain(t, fmt.Sprintf(says, 3, address(2), two, 1, three), 5)
		logs[2].mustContain(t, fmt.Sprintf(says, 2, address(1), three, 3, two), 5)
		cancel()
		if err := <-third; !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		c.awaitQuorum(append(ups, c.startListed(2))...)
	})
}

func TestListedQuorumUsesTheGivenClusterID(t *testing.T) {
	one, other := records.UUID{7}.String(), records.UUID{8}.String()
	given := func(id string) func(*Config) { return func(config *Config) { config.ClusterID = id } }
	for _, ids := range [][3]string{{one, one, one}, {one, "", ""}, {"", "", one}, {"", one, one}} {
		synctest.Test(t, func(t *testing.T) {
			c := emptyCluster(t, 3)
			var ups []<-chan error
			for i := range 3 {
				ups = append(ups, c.startListed(i, given(ids[i])))
			}
			if l := c.awaitQuorum(ups...); l.ClusterID() != one {
				t.Fatal(l.ClusterID())
			}
		})
	}
	for _, ids := range [][3]string{{one, other, ""}, {"", one, other}} {
		synctest.Test(t, func(t *testing.T) {
			c := emptyCluster(t, 3)
			var logs logBuffer
			ctx, cancel := context.WithCancel(t.Context())
			var ups []<-chan error
			for i := range 3 {
				setContext := func(config *Config) { config.Context = ctx }
				ups = append(ups, c.startListed(i, given(ids[i]), logTo(&logs), setContext))
			}
			c.checkNothingStored(ups...)
			logs.mustContain(t, one, 5)
			logs.mustContain(t, "cluster id", 5)
			cancel()
			for _, up := range ups {
				if err := <-up; !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
			}
		})
	}
}

// TestListedNodesJoinAnExistingQuorum checks that a list creates no second cluster if one of the
// listed nodes has a quorum.
func TestListedNodesJoinAnExistingQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		cluster := c.nodes[0].ClusterID()
		if l := c.awaitQuorum(c.startListed(1), c.startListed(2)); l.ClusterID() != cluster {
			t.Fatal("the nodes have created another cluster")
		}
		// Each node loses its disk in turn. Node 1 would bootstrap alone.
		for i := range 3 {
			before := c.nodes[i].DirectoryID()
			c.stop(i)
			c.disks[i] = vfs.NewMem()
			c.leader(c.others(nil)...)
			if l := c.awaitQuorum(c.startListed(i)); l.ClusterID() != cluster || c.nodes[i].DirectoryID() == before {
				t.Fatal("the erased node has another cluster or its old directory")
			}
		}
		// A node with another cluster id is refused. The error names the peer.
		c.stop(2)
		c.disks[2] = vfs.NewMem()
		err := <-c.startListed(2, func(config *Config) { config.ClusterID = records.UUID{7}.String() })
		if !mentions(err, "node 1/node1:9093", cluster) {
			t.Fatal(err)
		}
		// A node with an id that is in use is refused too.
		err = <-c.startListed(2, func(config *Config) {
			config.NodeID, config.Voters, config.Advertise = 2, peersOf(0, 1), "node3:9093"
		})
		if !mentions(err, "node 1/node1:9093", "node id 2", c.nodes[1].DirectoryID().String()) {
			t.Fatal(err)
		}
	})
}

// TestBootstrapEndsWithAMajority checks that the bootstrapping node serves nothing before a
// majority votes. A restart without the list changes nothing.
func TestBootstrapEndsWithAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		id := store.NewIdentity("", 1)
		id.Listed = "1,2,3"
		if err := errors.Join(store.MakeDir(c.disks[0], "d"), id.Write(c.disks[0], "d")); err != nil {
			t.Fatal(err)
		}
		alone := func(log *logBuffer) (<-chan error, func()) {
			ctx, cancel := context.WithCancel(t.Context())
			up := c.startListed(0, logTo(log), func(config *Config) { config.Voters, config.Context = nil, ctx })
			return up, cancel
		}
		var log logBuffer
		for range 2 {
			up, cancel := alone(&log)
			time.Sleep(time.Minute) // virtual
			cancel()
			if err := <-up; !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
		log.mustContain(t, `missing="[2 3]"`, 10)
		up, cancel := alone(&log)
		defer cancel()
		if err := errors.Join(<-c.startListed(2), <-up); err != nil {
			t.Fatal(err)
		}
		c.awaitVoters(c.nodes[0], 1, 3)
		if got := c.nodes[2].ClusterID(); got != id.Cluster {
			t.Fatal("node 3 has another cluster id:", got)
		}
		// After a majority has voted once, the node no longer waits for it.
		c.stop(2)
		c.stop(0)
		up, cancel = alone(&log)
		defer cancel()
		c.awaitQuorum(up, c.startListed(2), c.startListed(1))
	})
}

// TestDuplicateNodeIDPreventsBootstrap starts two directories under the lowest node id. Both ask
// the other nodes to confirm their bootstrap.
func TestDuplicateNodeIDPreventsBootstrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		ups := []<-chan error{c.startListed(0), c.startListed(1)}
		ctx, cancel := context.WithCancel(t.Context())
		second := make(chan error, 1)
		go func() {
			_, err := tryOpen(t, vfs.NewMem(), "d", func(config *Config) {
				config.Voters, config.Context = peersOf(0, 1, 2), ctx
				config.Listener, config.Dial = c.net.listen("elsewhere:9093"), c.net.dialer("elsewhere:9093")
			})
			second <- err
		}()
		time.Sleep(10 * time.Second) // virtual
		ups = append(ups, c.startListed(2))
		c.checkNothingStored(append(ups, second)...)
		cancel()
		if err := <-second; !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		c.awaitQuorum(ups...)
	})
}

// TestNodesThatAllWaitLogTheReason starts nodes that shall all join, so that no node may bootstrap.
func TestNodesThatAllWaitLogTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		var log logBuffer
		var peers []Peer
		for i := range 3 {
			peers = append(peers, Peer{NodeID: AnyNode, Addr: address(i)})
		}
		join := func(config *Config) { config.Voters, config.Peers = nil, peers }
		ups := []<-chan error{c.startListed(0, join, logTo(&log)), c.startListed(1, join, logTo(&log))}
		c.checkNothingStored(ups...)
		log.mustContain(t, "node node1:9093 says: its directory is empty, and it waits to join the quorum of "+
			"node1:9093,node2:9093,node3:9093", 5)
		log.mustContain(t, "that is this node itself", 5)
		c.disks[2] = vfs.NewMem()
		third := c.startListed(2, func(config *Config) { config.Voters = nil })
		c.awaitQuorum(append(ups, third)...)
	})
}

// TestPowerFailureDuringBootstrapLosesNothing ends all nodes at one moment, before a file operation
// of any of them. The nodes then form one quorum from their lists, with all acknowledged writes.
func TestPowerFailureDuringBootstrapLosesNothing(t *testing.T) {
	tier.Gate(t)
	type image struct {
		disks []*vfs.MemFS
		acked string
		at    string
	}
	var mu sync.Mutex
	var images []image
	every := 5 // all operations would be a few hundred quorums; the seed chooses some
	if testing.Short() {
		every = 29
	}
	ops := testenv.Rand().IntN(every)
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		acked := ""
		for i := range c.disks {
			c.disks[i] = vfs.NewCrashableMem()
		}
		crash := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsRead {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			if ops++; ops%every == 0 {
				at := fmt.Sprintf("before operation %d, %v %s", ops, op.Kind, op.Path)
				i := image{disks: make([]*vfs.MemFS, 3), acked: acked, at: at}
				for d := range i.disks {
					i.disks[d] = c.disks[d].CrashClone(vfs.CrashCloneCfg{})
				}
				images = append(images, i)
			}
			return nil
		})
		var ups []<-chan error
		for i := range c.disks {
			ups = append(ups, c.startListed(i, func(config *Config) { config.FS = errorfs.Wrap(c.disks[i], crash) }))
		}
		l := c.awaitQuorum(ups...)
		mu.Lock()
		acked = l.machine.get("a")
		mu.Unlock()
		for i := range c.nodes {
			c.stop(i)
		}
	})
	t.Logf("%d images", len(images))
	for n, i := range images {
		synctest.Test(t, func(t *testing.T) {
			c := emptyCluster(t, 3)
			c.disks = i.disks
			ups := []<-chan error{c.startListed(0), c.startListed(1), c.startListed(2)}
			if n%2 == 1 {
				slices.Reverse(ups)
			}
			t.Log(i.at)
			c.awaitStarted(ups...)
			l := c.leader(0, 1, 2)
			c.awaitVoters(l, 1, 2, 3)
			c.converge()
			if got := l.machine.get("a"); i.acked != "" && got != i.acked {
				t.Fatalf("%s: the state is %q, but %q was acknowledged", i.at, got, i.acked)
			}
			c.awaitQuorum()
		})
	}
}
