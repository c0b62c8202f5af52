package raftlog

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

var (
	originalAddrs = []string{address(0), address(1), address(2)}
	stagingAddrs  = []string{"copy1:9093", "copy2:9093", "copy3:9093"}
)

// copiedCluster returns three voters that list each other, and a stopped cluster with snapshots of their
// disks on the same network. Node 1 leads.
func copiedCluster(t *testing.T) (original, copies *cluster) {
	original, copies = emptyCluster(t, 3), emptyCluster(t, 3)
	copies.net = original.net
	var ups []<-chan error
	for i := range original.nodes {
		original.disks[i] = vfs.NewCrashableMem()
		ups = append(ups, original.startListed(i))
	}
	original.awaitQuorum(ups...)
	original.awaitAddresses(originalAddrs...)
	original.converge()
	for i, disk := range original.disks {
		copies.disks[i] = disk.CrashClone(vfs.CrashCloneCfg{})
	}
	return original, copies
}

// crash ends node i without a transfer of leadership.
func (c *cluster) crash(i int) {
	addr := c.nodes[i].config.Advertise
	c.net.endProcess(addr)
	c.stop(i)
	c.net.startProcess(addr)
}

// mustBeWhole checks that all three voters are at their addresses and have these values, and that they
// take a change.
func (c *cluster) mustBeWhole(want map[string]string) {
	c.t.Helper()
	c.awaitAddresses(originalAddrs...)
	c.converge()
	if got := c.nodes[0].machine.copy(); !maps.Equal(got, want) {
		c.t.Errorf("the original has %v, want %v", got, want)
	}
}

func TestCopiedClusterLeavesItsOriginalAlone(t *testing.T) {
	for name, lists := range map[string][][]string{
		"own addresses":         {stagingAddrs, stagingAddrs, stagingAddrs},
		"one without a list":    {stagingAddrs, stagingAddrs, nil},
		"one names an original": {stagingAddrs, stagingAddrs, {address(0), stagingAddrs[1], stagingAddrs[2]}},
		"two of three":          {stagingAddrs, stagingAddrs},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				original, copies := copiedCluster(t)
				l := original.leader(0, 1, 2)
				l.set("since", "1")
				term, _ := l.Leading()
				for i, list := range lists {
					copies.moveTo(i, stagingAddrs[i], listing(list...))
				}
				for round := range 2 * len(lists) { // its terms and its log outgrow the original's
					copies.commit(func(n *node) error { return n.append(n.batch("staging", fmt.Sprint(round))) })
					i := round % len(lists)
					copies.crash(i)
					time.Sleep(5 * time.Second) // virtual
					copies.moveTo(i, stagingAddrs[i], listing(lists[i]...))
				}
				original.mustStillLead(l, term)
				for i := range original.nodes {
					original.crash(i)
					time.Sleep(10 * time.Second) // virtual
					original.moveTo(i, address(i), listing(originalAddrs...))
					original.mustWrite("2")
				}
				original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
			})
		})
	}
}

// TestCopyNeverReplacesItsCrashedMember has two faults at once. If the member has led, the next leader does
// not know what it has acknowledged.
func TestCopyNeverReplacesItsCrashedMember(t *testing.T) {
	for _, member := range []int{0, 2} {
		for _, list := range [][]string{nil, originalAddrs} {
			for _, advertised := range []string{stagingAddrs[member], address(member)} {
				synctest.Test(t, func(t *testing.T) {
					original, copies := copiedCluster(t)
					original.leader(0).set("since", "1")
					original.converge()
					n := copies.moveTo(member, stagingAddrs[member], listing(list...), func(c *Config) { c.Advertise = advertised })
					time.Sleep(5 * time.Second) // virtual
					original.crash(member)
					time.Sleep(30 * time.Second) // virtual
					original.mustWrite("2")
					original.moveTo(member, address(member))
					original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
					if n.machine.get("since") != "" {
						t.Errorf("the copy of node %d at %s has joined", member+1, advertised)
					}
				})
			}
		}
	}
}

// TestCopyWithAnUnchangedFileGetsNoVote would elect the copy: it has all that the other voter has. But only
// the crashed leader and the frozen voter have the last change.
func TestCopyWithAnUnchangedFileGetsNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		n := copies.moveTo(0, stagingAddrs[0], func(c *Config) { c.Advertise = address(0) })
		time.Sleep(5 * time.Second) // virtual
		original.net.block(address(0), address(2))
		original.leader(0).set("since", "1")
		thaw := original.net.freeze(address(1))
		original.crash(0)
		time.Sleep(30 * time.Second) // virtual
		if _, leads := n.Leading(); leads {
			t.Error("the copy leads")
		}
		thaw()
		original.moveTo(0, address(0))
		original.mustWrite("2")
		original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
	})
}

// TestDirectoryLeftBehindByAMoveStaysOut starts it at the address that the unchanged settings still name.
func TestDirectoryLeftBehindByAMoveStaysOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		original.stop(2)
		moved := original.moveTo(2, "moved:9093")
		original.awaitAddresses(address(0), address(1), "moved:9093")
		if err := (local{original.nodes[0].Log}).Transfer(moved.self); err != nil {
			t.Fatal(err)
		}
		original.leader(2).set("since", "1")
		original.converge()
		n := copies.moveTo(2, address(2), listing(originalAddrs...))
		original.crash(2)
		time.Sleep(30 * time.Second) // virtual
		l := original.leader(0, 1)
		refused := func(s Stranger) bool { return strings.Contains(s.Why, "older than the move") && !s.Unlisted }
		if n.machine.get("since") != "" || !slices.ContainsFunc(l.Standing().Strangers, refused) {
			t.Errorf("the old directory has %v, and the leader refuses %v", n.machine.copy(), l.Standing().Strangers)
		}
	})
}

// TestReusedIPAddressGivesACopyNothing lets the name of a member lead to its copy, as a stale DNS cache can.
func TestReusedIPAddressGivesACopyNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		original.leader(0).set("since", "1")
		original.converge()
		original.crash(2)
		n := copies.moveTo(2, address(2), func(c *Config) { c.Advertise = stagingAddrs[2] })
		time.Sleep(30 * time.Second) // virtual
		if n.machine.get("since") != "" {
			t.Error("the copy has received entries")
		}
	})
}

func TestStandingShowsCallsThatWorkOneWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.stop(2)
		c.net.block(address(2), address(0))
		c.net.block(address(2), address(1))
		n := c.join(2)
		c.nodes[0].set("a", "2")
		c.converge()
		time.Sleep(5 * time.Second) // virtual
		own, leaders := n.Standing(), c.nodes[0].Standing()
		if own.Connected || len(own.Uncalled) != 2 || !leaders.Connected || leaders.Unheard[3] == "" {
			t.Errorf("the node has %+v, and the leader %+v", own, leaders)
		}
		c.crash(0)
		c.leader(1).set("a", "3") // with the vote of that node
		c.net.unblock(address(2), address(1))
		await(t, n, "the node is connected", func() bool { return n.Standing().Connected })
	})
}

func TestLeaderThatNobodyCanCallHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.net.block(address(1), address(0))
		c.net.block(address(2), address(0))
		c.leader(1, 2).set("a", "2")
	})
}
