package raftlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/store"
	"yakt/records"
)

func TestJoiningNodeIsNotReportedAsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		var text logBuffer
		_, err := c.tryStart(1, func(config *Config) {
			config.Peers = peersOf(0)
			logTo(&text)(config)
		})
		if err != nil {
			t.Fatal(err)
		}
		log := string(text.tail(10))
		if !strings.Contains(log, "joined the quorum") || strings.Contains(log, "yakt quorum add") {
			t.Errorf("the node has joined, but its log says:\n%s", log)
		}
	})
}

// TestNodesJoinOneAfterAnother starts a quorum like three `yakt server` commands do. Any node may
// then stop, and all may restart.
func TestNodesJoinOneAfterAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		l.set("a", "1")
		n := c.join(1, 0)
		if n.ClusterID() != l.ClusterID() {
			t.Fatal("the joined node has another cluster id")
		}
		c.awaitVoters(l, 1, 2)
		c.join(2, 0, 1)
		c.awaitVoters(l, 1, 2, 3)
		l.set("a", "2")
		c.converge()
		voters := c.nodes[2].Voters()
		if len(voters) != 3 || voters[1].DirectoryID != n.DirectoryID() || voters[1].Endpoints[0].Host != "node2" {
			t.Fatal(voters)
		}
		// A node that has data ignores its peers. They may be down.
		c.stop(0)
		l = c.leader(1, 2)
		l.set("a", "3")
		c.join(0)
		c.converge()
		for i := range c.nodes {
			c.stop(i)
		}
		for i := range c.nodes {
			c.join(i, (i+1)%3)
		}
		l = c.leader(0, 1, 2)
		l.set("a", "4")
		c.converge()
	})
}

// TestControllerCannotUseABrokersID checks the id of a joining node. With a shared id, clients
// would connect to the broker in place of the controller.
func TestControllerCannotUseABrokersID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		l, err := c.tryStart(0, func(config *Config) { config.InUse = func(id int32) bool { return id == 2 } })
		if err != nil {
			t.Fatal(err)
		}
		l.lead()
		if _, err := c.tryJoin(1, 0); !mentions(err, "in use by a broker") {
			t.Error("the node has joined:", err)
		}
		c.join(2, 0)
		c.awaitVoters(l, 1, 3)
	})
}

// TestFollowerRedirectsJoinersToTheLeader checks that a follower names the leader. Without a
// leader, the joining node waits.
func TestFollowerRedirectsJoinersToTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		c.join(1, 0)
		c.awaitVoters(c.nodes[0], 1, 2)
		c.converge()
		joined := make(chan error, 1)
		c.stop(0) // one of two voters cannot lead
		go func() {
			_, err := c.tryJoin(2, 1)
			joined <- err
		}()
		time.Sleep(20 * time.Second) // virtual
		select {
		case err := <-joined:
			t.Fatal("the node has joined a quorum without a leader:", err)
		default:
		}
		c.join(0)
		l := c.leader(0, 1)
		if err := <-joined; err != nil {
			t.Fatal(err)
		}
		c.awaitVoters(l, 1, 2, 3)
	})
}

func TestJoiningNodeReceivesASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		for i := range 3 {
			l.set("a", fmt.Sprint(i))
			l.snapshot()
		}
		l.set("b", "tail")
		n := c.join(1, 0)
		c.awaitVoters(l, 1, 2)
		c.converge()
		if n.StartOffset() == 0 || n.machine.get("a") != "2" || n.machine.get("b") != "tail" {
			t.Fatal(n.StartOffset(), n.machine.copy())
		}
		c.stop(1)
		c.join(1)
		c.leader(0, 1).set("a", "3")
		c.converge()
	})
}

// TestJoiningNodeVotesOnlyAfterCatchingUp delays all entries to a joining node. It stays a
// non-voter, and the quorum works without it.
func TestJoiningNodeVotesOnlyAfterCatchingUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		resume := c.net.pause(address(1))
		n := c.join(1, 0)
		await(t, l, "a non-voter", func() bool { return slices.Equal(memberIDs(l, raft.Nonvoter), []int32{2}) })
		time.Sleep(20 * time.Second) // virtual
		l.set("a", "1")
		if got := memberIDs(l, raft.Voter); !slices.Equal(got, []int32{1}) {
			t.Fatal(got)
		}
		if last, _ := n.store.LastIndex(); last != 0 {
			t.Fatal("the joining node has entries up to", last)
		}
		resume()
		c.awaitVoters(l, 1, 2)
	})
}

func TestJoinIsRefusedWithTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		c.join(1, 0)
		c.awaitVoters(l, 1, 2)
		other := records.UUID{7}.String()
		for name, test := range map[string]struct {
			change func(*Config)
			want   []string
		}{
			"another cluster": {
				func(c *Config) { c.ClusterID = other },
				[]string{l.ClusterID(), other, "1/node1:9093"},
			},
			"an id that is in use": {
				func(c *Config) { c.NodeID, c.Advertise = 2, "node3:9093" },
				[]string{
					"node 1/node1:9093 says", "node2:9093",
					"node id 2", c.nodes[1].DirectoryID().String(),
				},
			},
			"the leader's own id": {
				func(c *Config) { c.NodeID = 1 },
				[]string{"node 1/node1:9093 says", "already used by this node", l.DirectoryID().String()},
			},
			"the id of the follower asked": {
				func(c *Config) { c.NodeID, c.Peers = 2, peersOf(1) },
				[]string{"node 2/node2:9093 says", "already used by this node"},
			},
			"an address that is in use": {
				func(c *Config) { c.Advertise = "node2:9093" },
				[]string{"the address node2:9093 belongs to node 2"},
			},
		} {
			c.disks[2] = vfs.NewMem()
			_, err := c.tryStart(2, func(config *Config) {
				config.Peers = peersOf(0)
				test.change(config)
			})
			if !mentions(err, test.want...) {
				t.Errorf("%s: the error is %v, want %q in it", name, err, test.want)
			}
			if _, err := c.disks[2].Stat("d/" + store.MetaFile); err == nil {
				t.Errorf("%s: the refused node has stored an identity", name)
			}
		}
		if all, _ := l.membership(); len(all.Servers) != 2 {
			t.Fatal(all)
		}
		// At this address runs another node than the configured peer. The joining node waits until
		// its context ends.
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error, 1)
		go func() {
			_, err := c.tryStart(2, func(config *Config) {
				config.Context, config.Peers = ctx, []Peer{{NodeID: 7, Addr: address(0)}}
			})
			failed <- err
		}()
		time.Sleep(time.Minute) // virtual
		cancel()
		if err := <-failed; !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		n, err := c.tryStart(2, func(config *Config) { config.ClusterID, config.Peers = l.ClusterID(), peersOf(1) })
		if err != nil {
			t.Fatal(err)
		}
		c.awaitVoters(l, 1, 2, 3)
		n.awaitEndOf(l)
	})
}

// TestErasedNodeRejoinsAsANewMember checks that the new directory replaces the old member. Only one
// of them ever votes.
func TestErasedNodeRejoinsAsANewMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		c.join(1, 0)
		c.awaitVoters(l, 1, 2)
		c.join(2, 0)
		c.awaitVoters(l, 1, 2, 3)
		l.set("a", "1")
		c.converge()
		before := c.nodes[2].DirectoryID()
		c.stop(2)
		c.disks[2] = vfs.NewMem()
		n := c.join(2, 1)
		if n.DirectoryID() == before {
			t.Fatal("the new directory has the old id")
		}
		c.awaitVoters(l, 1, 2, 3)
		if all, _ := l.membership(); len(all.Servers) != 3 || all.Servers[2].ID != serverID(n.self) {
			t.Fatal(all)
		}
		// The new member votes: without the leader, the other two nodes are a majority.
		c.converge()
		c.stop(0)
		c.leader(1, 2).set("a", "2")
		c.converge()
	})
}

// TestVoterWithoutItsLogIsRefused keeps the identity of a directory and erases its log. The node
// has then lost entries that it acknowledged.
func TestVoterWithoutItsLogIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		n := c.join(1, 0)
		c.awaitVoters(l, 1, 2)
		c.join(2, 0)
		c.awaitVoters(l, 1, 2, 3)
		id := n.identity
		c.stop(1)
		c.disks[1] = vfs.NewMem()
		writeInterruptedJoin(t, c.disks[1], id, 3)
		if _, err := c.tryJoin(1, 0); !mentions(err, "belongs to a voter, but its log is gone") {
			t.Fatal(err)
		}
	})
}

// TestUnknownRequestClosesTheConnection checks that a joining node's connection accepts no other
// protocol.
func TestUnknownRequestClosesTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		conn, err := c.net.dialer("client")(t.Context(), address(0))
		if err != nil {
			t.Fatal(err)
		}
		hello, err := link.Greet(conn, link.Hello{From: "9:a"})
		if err != nil || hello.Cluster != c.nodes[0].ClusterID() || hello.From != serverID(c.nodes[0].self) {
			t.Fatal(hello, err)
		}
		_, err = conn.Write([]byte{1, 100}) // a request of an unknown kind
		if _, readErr := conn.Read(make([]byte, 1)); err != nil || readErr == nil {
			t.Fatal("the node answers an unknown request:", err)
		}
	})
}

// TestReplacedDiskCausesNoError restarts a follower whose replay passes the member with the lost directory.
func TestReplacedDiskCausesNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.nodes[1].snapshot()
		c.stop(2)
		c.disks[2] = vfs.NewMem()
		c.join(2, 0)
		c.awaitVoters(c.nodes[2], 1, 2, 3)
		c.nodes[0].set("a", "2")
		c.converge()
		c.stop(1)
		var log logBuffer
		n := c.moveTo(1, address(1), logTo(&log))
		if voters := n.Voters(); len(voters) != 3 || strings.Contains(string(log.tail(100)), "ERROR") {
			t.Errorf("the voters are %v:\n%s", voters, log.tail(100))
		}
	})
}
