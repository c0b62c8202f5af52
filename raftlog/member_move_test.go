package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/records"
)

// moveTo starts node i at another address.
func (c *cluster) moveTo(i int, addr string, change ...func(*Config)) *node {
	c.t.Helper()
	setID := func(config *Config) { config.NodeID = int32(i + 1) }
	n := openNode(c.t, c.disks[i], "d", append([]func(*Config){setID, c.at(addr)}, change...)...)
	c.nodes[i] = n
	return n
}

// listing returns an option whose settings name these addresses, for node 1 and the following ones.
func listing(addrs ...string) func(*Config) {
	return func(config *Config) {
		for i, addr := range addrs {
			config.Voters = append(config.Voters, Peer{NodeID: int32(i + 1), Addr: addr})
		}
	}
}

// relist restarts node i at its address with a list of voters.
func (c *cluster) relist(i int, addrs ...string) {
	c.t.Helper()
	at := c.nodes[i].config.Advertise
	c.stop(i)
	c.moveTo(i, at, listing(addrs...))
}

// mustAskFor fails the test unless node i says that its settings would have to name an address.
func (c *cluster) mustAskFor(i int, node int32, addr string) {
	c.t.Helper()
	await(c.t, c.nodes[i], "the node asks for "+addr, func() bool {
		return slices.ContainsFunc(c.nodes[i].Standing().Strangers, func(s Stranger) bool {
			return s.Node == node && s.Address == addr && s.Unlisted
		})
	})
}

// mustWrite commits a value. Leadership may change meanwhile.
func (c *cluster) mustWrite(value string) {
	c.t.Helper()
	c.commit(func(n *node) error { return n.append(n.batch("a", value)) })
}

// commit calls write with a leader that has taken over, until it succeeds.
func (c *cluster) commit(write func(*node) error) {
	c.t.Helper()
	err := errors.New("no node leads")
	for range 600 {
		for _, n := range c.nodes {
			if n == nil {
				continue
			}
			if _, leads := n.Leading(); !leads {
				continue
			}
			if _, err = n.takeOver(); err != nil {
				continue
			}
			if err = write(n); err == nil {
				return
			}
		}
		time.Sleep(50 * time.Millisecond) // virtual
	}
	c.t.Fatal("timeout: no write succeeds:", err)
}

// voterAddresses returns the voters' addresses that a node publishes.
func (n *node) voterAddresses() (all []string) {
	for _, v := range n.Voters() {
		all = append(all, fmt.Sprintf("%s:%d", v.Endpoints[0].Host, v.Endpoints[0].Port))
	}
	return all
}

// awaitAddresses waits until the leader knows the voters at these addresses. Like the active
// controller it then writes them to the log, and all nodes must know them.
func (c *cluster) awaitAddresses(want ...string) {
	c.t.Helper()
	c.commit(func(n *node) error {
		if have := n.voterAddresses(); !sameSet(have, want) {
			return fmt.Errorf("the leader knows %v", have)
		}
		b := records.NewBatchBuilder(n.next, n.epoch, n.timestamp())
		if err := b.AddControl(&records.KRaftVoters{Voters: n.Voters()}); err != nil {
			return err
		}
		return n.append(b.Batch())
	})
	for _, n := range c.nodes {
		if n != nil {
			await(c.t, n, fmt.Sprintf("node %d knows the addresses %v", n.config.NodeID, want), func() bool {
				return sameSet(n.voterAddresses(), want)
			})
		}
	}
}

func sameSet(a, b []string) bool {
	a, b = slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))
	return slices.Equal(a, b)
}

// expectAddress checks the address of a leader each time that the node publishes that leader.
func (c *cluster) expectAddress(n *node, leader int32, want string) {
	n.published.mu.Lock()
	defer n.published.mu.Unlock()
	n.published.watch = func(id, epoch int32) {
		for _, v := range n.Voters() {
			at := fmt.Sprintf("%s:%d", v.Endpoints[0].Host, v.Endpoints[0].Port)
			if v.ID == id && id == leader && at != want {
				c.t.Errorf("node %d publishes leader %d of epoch %d at %s, want %s",
					n.config.NodeID, id, epoch, at, want)
			}
		}
	}
}

// TestMovedMemberIsFoundAtItsNewAddress moves the leader or a follower three times. Every node
// tells brokers the new address.
func TestMovedMemberIsFoundAtItsNewAddress(t *testing.T) {
	tier.Gate(t)
	for i := range 3 {
		synctest.Test(t, func(t *testing.T) {
			c := threeVoters(t)
			want := []string{address(0), address(1), address(2)}
			for _, to := range []string{"moved:9093", "again:9093", address(i)} {
				c.stop(i)
				for _, m := range c.nodes {
					if m != nil {
						c.expectAddress(m, int32(i+1), to)
					}
				}
				n := c.moveTo(i, to)
				want[i] = to
				c.awaitAddresses(want...)
				c.mustWrite(to)
				c.converge()
				for _, m := range c.nodes {
					v := m.Voters()
					if len(v) != 3 || !slices.ContainsFunc(v, func(v records.Voter) bool {
						return v.Endpoints[0].Host+":9093" == to && v.DirectoryID == n.DirectoryID()
					}) {
						t.Fatal(v)
					}
				}
			}
			// The moved member votes: without another node, the remaining two are a majority.
			c.stop((i + 1) % 3)
			c.leader(i, (i+2)%3).set("a", "last")
			c.converge()
		})
	}
}

// TestFollowerThatMissedAMoveFollowsTheMover learns the address of its leader from another member.
func TestFollowerThatMissedAMoveFollowsTheMover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOf(t, 5)
		l := c.leader(0, 1, 2, 3, 4)
		misses, mover := c.others(l)[0], c.others(l)[1]
		c.converge()
		c.stop(misses)
		c.stop(mover)
		n := c.moveTo(mover, "moved:9093")
		want := []string{address(0), address(1), address(2), address(3), address(4)}
		want[mover] = "moved:9093"
		c.awaitAddresses(want...)
		if err := (localNode{l.Log}).Transfer(n.self); err != nil {
			t.Fatal(err)
		}
		c.leader(mover).set("a", "2")
		c.start(misses)
		c.converge()
	})
}

// TestOperatorAdmitsAMoveThatNoLeaderHasSeen moves a member that has never answered the present leader.
func TestOperatorAdmitsAMoveThatNoLeaderHasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.stop(2)
		c.stop(0)
		c.join(0)
		l := c.leader(0, 1)
		n := c.moveTo(2, "moved:9093")
		c.mustAskFor(c.index(l), 3, "moved:9093")
		if err := l.add(n); err != nil {
			t.Fatal(err)
		}
		c.awaitAddresses(address(0), address(1), "moved:9093")
		c.converge()
		if strangers := l.Standing().Strangers; strangers != nil {
			t.Errorf("the leader still refuses %v", strangers)
		}
	})
}

// TestAllMembersMoveBehindTheNamesInTheirSettings is like containers that get a new host name at each start.
func TestAllMembersMoveBehindTheNamesInTheirSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		behind := map[string]string{"a:1": "host1:9093", "b:1": "host2:9093", "c:1": "host3:9093"}
		resolving := func(config *Config) {
			dial := config.Dial
			config.Dial = func(ctx context.Context, to string) (net.Conn, error) { return dial(ctx, cmp.Or(behind[to], to)) }
		}
		for i := range c.nodes {
			c.stop(i)
		}
		for i := range c.nodes {
			c.moveTo(i, fmt.Sprintf("host%d:9093", i+1), listing("a:1", "b:1", "c:1"), resolving)
		}
		c.awaitAddresses("host1:9093", "host2:9093", "host3:9093")
	})
}

// TestOneOfTwoMembersMoves has no leader that could admit the move, so the other member's settings must.
func TestOneOfTwoMembersMoves(t *testing.T) {
	for i := range 2 {
		synctest.Test(t, func(t *testing.T) {
			c := oneNodeCluster(t)
			c.join(1, 0)
			c.awaitVoters(c.nodes[0], 1, 2)
			c.nodes[0].set("a", "1")
			c.converge()
			c.stop(i)
			time.Sleep(time.Minute) // virtual
			c.moveTo(i, "moved:9093")
			c.mustAskFor(1-i, int32(i+1), "moved:9093")
			want := []string{address(0), address(1)}
			want[i] = "moved:9093"
			c.relist(1-i, want...)
			c.awaitAddresses(want...)
			c.mustWrite("2")
			c.converge()
		})
	}
}

func TestTwoOfThreeMembersMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.stop(0)
		c.stop(2)
		c.moveTo(0, "first:9093")
		c.moveTo(2, "third:9093")
		c.awaitAddresses("first:9093", address(1), "third:9093")
		c.mustWrite("2")
		c.converge()
	})
}

// TestAllMembersMoveWithAList moves all members at once. With a list of the new addresses they find
// each other. Without it they log the remedy.
func TestAllMembersMoveWithAList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for i := range c.nodes {
			c.stop(i)
		}
		moved := []string{"first:9093", "second:9093", "third:9093"}
		for i := range c.nodes {
			c.moveTo(i, moved[i], listing(moved...))
		}
		c.awaitAddresses(moved...)
		c.mustWrite("2")
		c.converge()

		for i := range c.nodes {
			c.stop(i)
		}
		var log logBuffer
		again := []string{"far1:9093", "far2:9093", "far3:9093"}
		for i := range c.nodes {
			c.moveTo(i, again[i], logTo(&log))
		}
		time.Sleep(time.Minute) // virtual
		log.mustContain(t, "no other member can be found", 12)
		for i := range c.nodes {
			c.relist(i, again...)
		}
		c.awaitAddresses(again...)
		c.mustWrite("3")
		c.converge()
	})
}

// TestMembersExchangeAddresses also lets each member lead afterwards and restarts all.
func TestMembersExchangeAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.stop(1)
		c.stop(2)
		traded := listing(address(0), address(2), address(1))
		c.relist(0, address(0), address(2), address(1))
		c.moveTo(1, address(2), traded)
		c.moveTo(2, address(1), traded)
		c.awaitAddresses(address(0), address(1), address(2))
		c.mustWrite("2")
		for _, leader := range []int{1, 2, 0} {
			l := c.elected(0, 1, 2)
			if l != c.nodes[leader] {
				if err := (localNode{l.Log}).Transfer(c.nodes[leader].self); err != nil {
					t.Fatal(err)
				}
			}
			c.leader(leader).set("a", fmt.Sprint(leader))
			c.converge()
		}
		for i := range c.nodes {
			c.stop(i)
		}
		c.moveTo(0, address(0))
		c.moveTo(1, address(2))
		c.moveTo(2, address(1))
		c.mustWrite("3")
		c.converge()
	})
}

// TestMemberMovesWhileTheLeaderDies stops the leader at several moments after the start of the
// moved member.
func TestMemberMovesWhileTheLeaderDies(t *testing.T) {
	tier.Gate(t)
	for after := time.Duration(0); after < 2*time.Second; after += 100 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			c := threeVoters(t)
			l := c.leader(0, 1, 2)
			mover, dies := c.others(l)[0], c.index(l)
			want := []string{address(0), address(1), address(2)}
			want[mover] = "moved:9093"
			c.relist(c.others(l)[1], want...)
			c.converge()
			c.stop(mover)
			c.moveTo(mover, "moved:9093")
			time.Sleep(after) // virtual
			c.stop(dies)
			c.mustWrite("2")
			c.join(dies)
			c.awaitAddresses(want...)
			c.mustWrite("3")
			c.converge()
		})
	}
}

// TestJoinerMovesWithAnEmptyLog moves a node after it joined and before it received an entry.
func TestJoinerMovesWithAnEmptyLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		resume := c.net.pause(address(1))
		id := c.join(1, 0).identity
		c.stop(1)
		resume()
		c.disks[1] = vfs.NewMem()
		writeInterruptedJoin(t, c.disks[1], id, 3)
		n := c.moveTo(1, "moved:9093", func(config *Config) { config.Peers = peersOf(0) })
		if n.DirectoryID() != id.Directory {
			t.Fatal("the directory id has changed")
		}
		c.awaitAddresses(address(0), "moved:9093")
		c.mustWrite("2")
		c.converge()
	})
}

// TestCopiedDirectoryReceivesNothing runs a copy of a directory while the original node runs.
func TestCopiedDirectoryReceivesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		c.disks[1] = vfs.NewCrashableMem()
		c.join(1, 0)
		c.awaitVoters(c.nodes[0], 1, 2)
		c.join(2, 0)
		c.awaitVoters(c.nodes[0], 1, 2, 3)
		c.mustWrite("1")
		c.converge()
		var log logBuffer
		setID := func(config *Config) { config.NodeID = 2 }
		second := openNode(t, c.disks[1].CrashClone(vfs.CrashCloneCfg{}), "d", setID, c.at("copy:9093"), logTo(&log))
		end := second.EndOffset()
		for i := range 60 {
			c.nodes[0].set("a", fmt.Sprint(i))
			time.Sleep(time.Second) // virtual
		}
		c.converge()
		log.mustContain(t, "node 2 still answers at node2:9093", 5)
		if second.EndOffset() > end+1 {
			t.Fatal("the copy has received new entries")
		}
		c.awaitAddresses(address(0), address(1), address(2))
	})
}

// TestRemovedNodeStaysOutAfterMoving removes an isolated node, which then moves. The members tell
// it of its removal, and it stops trying.
func TestRemovedNodeStaysOutAfterMoving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.net.isolate(address(2), true) // so node 3 does not learn of its removal
		c.removeAndStop(2)
		var log logBuffer
		c.moveTo(2, "moved:9093", logTo(&log))
		time.Sleep(time.Minute) // virtual
		log.mustContain(t, "removed from the quorum", 1)
		c.awaitVoters(c.nodes[0], 1, 2)
	})
}

// TestHostNameIsResolvedAtEachDial advertises a host name and changes the address behind it. No
// other node needs a new configuration.
func TestHostNameIsResolvedAtEachDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		// The first node keeps dialing while the name gets its new address.
		var resolved atomic.Pointer[string]
		resolved.Store(new("node2:9093"))
		named := func(config *Config) {
			config.Listener = c.net.listen(*resolved.Load())
			config.Peers = peersOf(0)
			config.Advertise = "name:9093"
		}
		c.stop(0)
		resolving := func(config *Config) {
			dial := config.Dial
			config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
				if to == "name:9093" {
					to = *resolved.Load()
				}
				return dial(ctx, to)
			}
		}
		if _, err := c.tryStart(0, resolving); err != nil {
			t.Fatal(err)
		}
		if _, err := c.tryStart(1, named); err != nil {
			t.Fatal(err)
		}
		c.awaitVoters(c.nodes[0], 1, 2)
		c.mustWrite("1")
		c.stop(1)
		resolved.Store(new("elsewhere:9093"))
		if _, err := c.tryStart(1, named); err != nil {
			t.Fatal(err)
		}
		c.mustWrite("2")
		c.converge()
		c.awaitAddresses(address(0), "name:9093")
	})
}

// TestMemberMovesWhileAnotherOneHangs has a node that accepts connections and answers nothing. The
// moved member lacks an entry, so only the third one can lead.
func TestMemberMovesWhileAnotherOneHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.stop(2)
		c.mustWrite("2")
		c.relist(1, address(0), address(1), "moved:9093")
		c.converge()
		thaw := c.net.freeze(address(0))
		defer thaw()
		c.moveTo(2, "moved:9093")
		c.leader(1).set("a", "3")
	})
}

func TestTwoMembersExchangeAddressesWithoutTheThird(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for i := range c.nodes {
			c.stop(i)
		}
		traded := listing(address(0), address(2), address(1))
		c.moveTo(1, address(2), traded)
		c.moveTo(2, address(1), traded)
		c.leader(1, 2).set("a", "2")
	})
}

// TestAdmittedNodeMovesBeforeItHasEntries: it does not know from its log that it is a member.
func TestAdmittedNodeMovesBeforeItHasEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		resume := c.net.pause(address(1)) // the leader's requests do not arrive
		n := c.join(1, 0)
		if len(memberIDs(n, raft.Nonvoter)) > 0 || n.raft.LastIndex() > 0 {
			t.Fatal("it has entries")
		}
		c.stop(1)
		resume()
		c.moveTo(1, "moved:9093", func(config *Config) { config.Peers = peersOf(0) })
		c.awaitVoters(c.nodes[0], 1, 2)
	})
}
