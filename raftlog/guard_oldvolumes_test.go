package raftlog

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
)

// swapDisk restarts node i of three on another disk, and returns the one that it has had.
func (c *cluster) swapDisk(i int, disk *vfs.MemFS) *vfs.MemFS {
	c.t.Helper()
	old := c.disks[i]
	c.stop(i)
	c.disks[i] = disk
	c.join(i, (i+1)%3, (i+2)%3)
	return old
}

// awaitVote waits until each running node knows that node i votes with its present directory.
func (c *cluster) awaitVote(i int) {
	c.t.Helper()
	votes := func(s raft.Server) bool { return s.ID == serverID(c.nodes[i].self) && s.Suffrage == raft.Voter }
	for _, n := range c.nodes {
		if n != nil {
			await(c.t, n, fmt.Sprintf("node %d votes", i+1), func() bool {
				members, _ := n.membership()
				return slices.ContainsFunc(members.Servers, votes)
			})
		}
	}
}

func (n *node) mustHaveSeats(want ...int32) {
	n.t.Helper()
	var ids []int32
	for _, seat := range n.Seats() {
		ids = append(ids, seat.ID)
	}
	if !slices.Equal(ids, want) {
		n.t.Errorf("node %d has the seats %v, want %v", n.config.NodeID, ids, want)
	}
}

// TestQuorumRollsOntoOtherVolumesAndBack lets the first node return when no member is left that its log knows. The nodes
// may take snapshots meanwhile, as long as the leader keeps the end of the returning log.
func TestQuorumRollsOntoOtherVolumesAndBack(t *testing.T) {
	tier.Gate(t)
	for _, withSnapshot := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := threeVoters(t)
			spare := []*vfs.MemFS{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}
			for step := range 9 {
				i := step % 3
				spare[i] = c.swapDisk(i, spare[i])
				c.awaitVote(i)
				c.mustWrite(fmt.Sprint(step))
				c.converge()
				time.Sleep(5 * time.Second) // virtual; the members call each other
				if withSnapshot && step == 2 {
					for _, n := range c.nodes {
						n.snapshot()
					}
				}
			}
			c.mustBeWhole(map[string]string{"a": "8"})
		})
	}
}

// compactAll writes changes, and lets the running nodes delete all entries before those.
func (c *cluster) compactAll() {
	c.t.Helper()
	for i := range 3 {
		c.mustWrite(fmt.Sprint("compacted ", i))
		c.converge()
		for _, n := range c.nodes {
			if n != nil {
				n.snapshot()
			}
		}
	}
}

// TestSupersededDirectoryKeepsTheLastCopy puts two volumes back in time, and replaces the third one, which alone has
// a change. The quorum then passes that volume's index and term before it is mounted again.
func TestSupersededDirectoryKeepsTheLastCopy(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct{ compacted, crashed bool }{
		"the leader has other entries there": {},
		"the leader has compacted them":      {compacted: true},
		"the volume has forgotten a commit":  {crashed: true},
		"both at once":                       {compacted: true, crashed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, snapshots := copiedCluster(t)
				c.leader(0, 1, 2).set("only here", "1")
				c.converge()
				lastCopy := c.disks[2]
				if test.crashed {
					lastCopy = lastCopy.CrashClone(vfs.CrashCloneCfg{})
				}
				for i := 2; i >= 0; i-- {
					c.crash(i)
				}

				for i := range 2 {
					c.disks[i] = snapshots.disks[i]
					c.join(i)
				}
				for i := range 20 {
					c.mustWrite(fmt.Sprint(i))
				}
				c.disks[2] = vfs.NewMem()
				c.join(2, 0, 1)
				c.awaitVote(2)
				if test.compacted {
					c.compactAll()
				}

				c.swapDisk(2, lastCopy)
				time.Sleep(time.Minute) // virtual
				if c.leader(0, 1).quorum.IsMember(c.nodes[2].self) {
					t.Error("the directory was added")
				}

				for i := range c.nodes {
					c.stop(i)
				}
				recoverDir(t, lastCopy)
				n := c.join(2)
				n.lead()
				if n.machine.get("only here") != "1" {
					t.Errorf("the volume has %v", n.machine.copy())
				}
			})
		})
	}
}

// TestNodeWithAnUnprovenDirectoryReturnsOnAnEmptyOne follows the remedy for a directory that is too old to be compared.
func TestNodeWithAnUnprovenDirectoryReturnsOnAnEmptyOne(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		old := c.swapDisk(2, vfs.NewMem())
		c.awaitVote(2)
		c.compactAll()

		c.swapDisk(2, old)
		time.Sleep(time.Minute) // virtual
		if c.leader(0, 1).quorum.IsMember(c.nodes[2].self) {
			t.Fatal("the directory was added")
		}

		c.swapDisk(2, vfs.NewMem())
		c.awaitVote(2)
		c.mustWrite("last")
		c.mustBeWhole(map[string]string{"a": "last"})
	})
}

func TestOldVolumeWithoutAListFollowsReplacedPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, snapshots := copiedCluster(t)
		for i := 1; i < 3; i++ {
			c.swapDisk(i, vfs.NewMem())
			c.awaitVote(i)
		}
		c.crash(0)
		c.mustWrite("2")

		c.disks[0] = snapshots.disks[0]
		c.join(0)
		c.mustBeWhole(map[string]string{"a": "2"})
	})
}

func TestOnlyASupersededDirectoryAtTheMembersAddressRejoins(t *testing.T) {
	tier.Gate(t)
	for name, start := range map[string]func(*cluster) *node{
		"at another address": func(c *cluster) *node { return c.moveTo(2, "copy:9093", listing(originalAddrs...)) },
		"a copy that claims the address": func(c *cluster) *node {
			return c.moveTo(2, "copy:9093", func(config *Config) { config.Advertise = address(2) })
		},
		"an empty one that waits": func(c *cluster) *node {
			c.disks[2] = vfs.NewMem()
			return c.startWaiting(2, 0)
		},
		"without a majority": func(c *cluster) *node {
			c.crash(1)
			return c.join(2, 0, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, l := three(t)
				old := c.swapDisk(2, vfs.NewMem())
				c.awaitVote(2)
				l.set("since", "1")
				time.Sleep(time.Minute) // virtual; the leader gives up on the directory that it has removed
				c.stop(2)

				c.disks[2] = old
				n := start(c)
				time.Sleep(time.Minute) // virtual
				if l.quorum.IsMember(n.self) || n.machine.get("since") != "" {
					t.Error("the directory has joined")
				}
			})
		})
	}
}

// TestLastCopySurvivesBesideAnEmptiedQuorum mounts one real volume again after all nodes have begun anew, with the same
// cluster id. The new log is shorter, longer, or compacted beyond the old one.
func TestLastCopySurvivesBesideAnEmptiedQuorum(t *testing.T) {
	tier.Gate(t)
	for _, test := range []struct{ changes, snapshots int }{{0, 0}, {30, 0}, {30, 3}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				earlier, l := three(t)
				for i := range 10 {
					l.set("real", fmt.Sprint(i))
				}
				earlier.converge()
				for i := 2; i >= 0; i-- {
					earlier.stop(i)
				}

				c := emptyCluster(t, 3)
				first := c.moveTo(0, address(0), func(config *Config) { config.ClusterID = l.ClusterID() })
				first.lead()
				for i := 1; i < 3; i++ {
					c.join(i, 0)
					c.awaitVote(i)
				}
				for i := range test.changes {
					first.set("new", fmt.Sprint(i))
					if i >= test.changes-test.snapshots {
						first.snapshot()
					}
				}

				c.swapDisk(2, earlier.disks[2])
				time.Sleep(time.Minute) // virtual
				for i := range c.nodes {
					c.stop(i)
				}
				recoverDir(t, earlier.disks[2])
				n := earlier.join(2)
				n.lead()
				if n.machine.get("real") != "9" || n.machine.get("new") != "" {
					t.Errorf("the real volume has %v", n.machine.copy())
				}
				n.mustHaveSeats(3)
			})
		})
	}
}

// TestSeatOutlastsALeaderThatHasOnlyRemovedTheOldDirectory restarts all nodes between the two changes.
func TestSeatOutlastsALeaderThatHasOnlyRemovedTheOldDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		old := c.nodes[2]
		c.removeAndStop(2)
		for i := range 2 {
			c.crash(i)
			c.join(i)
		}
		l := c.letLead(1, 0, 1)
		l.mustHaveSeats(1, 2, 3)

		for _, n := range []*node{old, c.nodes[0]} {
			if err := l.remove(n); err != nil {
				t.Fatal(err)
			}
		}
		l.mustHaveSeats(2)
	})
}

// TestNextLeaderFinishesARejoin has a leader that has only removed the newer directory. If that was an operator's
// removal, the record of the voters says so, and the older directory stays out.
func TestNextLeaderFinishesARejoin(t *testing.T) {
	tier.Gate(t)
	for _, byOperator := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := threeVoters(t)
			old := c.swapDisk(2, vfs.NewMem())
			c.awaitVote(2)
			c.awaitAddresses(originalAddrs...)
			c.removeAndStop(2)
			if byOperator {
				c.awaitAddresses(originalAddrs[:2]...)
			}
			l := c.letLead(1, 0, 1)

			c.disks[2] = old
			c.join(2, 0, 1)
			time.Sleep(30 * time.Second) // virtual
			if voters := memberIDs(l, raft.Voter); slices.Contains(voters, 3) == byOperator {
				t.Errorf("removed by an operator: %v, but the voters are %v", byOperator, voters)
			}
		})
	}
}

// TestDirectoryThatHasServedAgainIsNotAdded puts the other two volumes back to the time when it was superseded.
func TestDirectoryThatHasServedAgainIsNotAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := copiedCluster(t)
		first := c.swapDisk(2, vfs.NewMem())
		c.awaitVote(2)
		earlier := []*vfs.MemFS{c.disks[0].CrashClone(vfs.CrashCloneCfg{}), c.disks[1].CrashClone(vfs.CrashCloneCfg{})}
		c.swapDisk(2, first)
		c.awaitVote(2)
		c.mustWrite("only here")
		c.converge()
		for i := 2; i >= 0; i-- {
			c.stop(i)
		}

		for i, disk := range earlier {
			c.disks[i] = disk
			c.join(i)
		}
		l := c.leader(0, 1)
		for i := range 20 {
			l.set("a", fmt.Sprint(i))
		}
		n := c.join(2)
		time.Sleep(30 * time.Second) // virtual
		if l.quorum.IsMember(n.self) {
			t.Error("the directory was added")
		}
	})
}
