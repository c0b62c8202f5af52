package raftlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"yakt/integration/harness/tier"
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
	tier.Gate(t)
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
	tier.Gate(t)
	for _, member := range []int{0, 2} {
		for _, list := range [][]string{nil, originalAddrs} {
			for _, advertised := range []string{stagingAddrs[member], address(member)} {
				synctest.Test(t, func(t *testing.T) {
					original, copies := copiedCluster(t)
					original.leader(0).set("since", "1")
					original.converge()
					advertise := func(c *Config) { c.Advertise = advertised }
					n := copies.moveTo(member, stagingAddrs[member], listing(list...), advertise)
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
// two crashed voters have the last change. The copy and that voter restart, so neither remembers a process.
func TestCopyWithAnUnchangedFileGetsNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		unchanged := func(c *Config) { c.Advertise = address(0) }
		copies.moveTo(0, stagingAddrs[0], unchanged)
		time.Sleep(5 * time.Second) // virtual
		original.net.block(address(0), address(2))
		original.leader(0).set("since", "1")
		original.crash(1)
		original.crash(0)
		original.relist(2, originalAddrs...)
		copies.stop(0)
		n := copies.moveTo(0, stagingAddrs[0], unchanged)
		time.Sleep(30 * time.Second) // virtual
		if _, leads := n.Leading(); leads || !strings.Contains(n.QuarantineReason(), "it is a copy") {
			t.Errorf("the copy leads: %v; its quarantine reason is %q", leads, n.QuarantineReason())
		}
		original.moveTo(1, address(1))
		original.moveTo(0, address(0))
		original.mustWrite("2")
		original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
	})
}

// TestMemberMovesAgainBeforeItHasStoredItsMove loses the leader too, so only the settings can admit it.
func TestMemberMovesAgainBeforeItHasStoredItsMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.awaitAddresses(originalAddrs...)
		c.stop(2)
		c.moveTo(2, "second:9093")
		await(t, c.nodes[0], "the move", func() bool { return c.nodes[0].voterAddresses()[2] == "second:9093" })
		c.crash(2)
		c.awaitAddresses(address(0), address(1), "second:9093")
		list := []string{address(0), address(1), "third:9093"}
		c.relist(1, list...)
		c.crash(0)
		c.moveTo(2, "third:9093", listing(list...))
		c.leader(1, 2).set("a", "2")
	})
}

// TestDirectoryLeftBehindByAMoveStaysOut starts it at the address that the unchanged settings still name.
func TestDirectoryLeftBehindByAMoveStaysOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		original.stop(2)
		moved := original.moveTo(2, "moved:9093")
		original.awaitAddresses(address(0), address(1), "moved:9093")
		if err := (localNode{original.nodes[0].Log}).Transfer(moved.self); err != nil {
			t.Fatal(err)
		}
		original.leader(2).set("since", "1")
		original.converge()
		n := copies.moveTo(2, address(2), listing(originalAddrs...))
		original.crash(2)
		time.Sleep(30 * time.Second) // virtual
		l := original.leader(0, 1)
		refused := func(s Stranger) bool { return strings.Contains(s.Why, "moved to moved:9093") && !s.Unlisted }
		if n.machine.get("since") != "" || !slices.ContainsFunc(l.Standing().Strangers, refused) {
			t.Errorf("the old directory has %v, and the leader refuses %v", n.machine.copy(), l.Standing().Strangers)
		}
	})
}

// dialing passes the calls of a node through a function, which returns the address to use.
func dialing(through func(ctx context.Context, to string) string) func(*Config) {
	return func(c *Config) {
		dial := c.Dial
		c.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			if to = through(ctx, to); ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return dial(ctx, to)
		}
	}
}

// restartEach restarts the three voters with more settings. Node 1 leads afterwards.
func (c *cluster) restartEach(option func(*Config)) {
	for i := range c.nodes {
		c.stop(i)
		c.moveTo(i, address(i), listing(originalAddrs...), option)
		c.mustWrite("1")
		c.converge()
	}
	c.letLead(0, 0, 1, 2)
	c.converge()
}

// letLead makes node i the active leader. A transfer may end with another winner, or be followed by another
// election, so it tries several times.
func (c *cluster) letLead(i int, among ...int) *node {
	c.t.Helper()
	var err error
	for range 20 {
		err = c.tryToLead(i, among)
		if err == nil {
			return c.nodes[i]
		}
		time.Sleep(50 * time.Millisecond) // virtual
	}
	c.t.Fatalf("node %d does not become the leader: %v", i+1, err)
	return nil
}

// tryToLead transfers the leadership to node i once, and lets that node take over.
func (c *cluster) tryToLead(i int, among []int) error {
	wanted := c.nodes[i]
	if leader := c.elected(among...); leader != wanted {
		if err := (localNode{leader.Log}).Transfer(wanted.self); err != nil {
			return err
		}
	}

	if c.elected(among...) != wanted {
		return errors.New("another node leads")
	}
	_, err := wanted.takeOver()
	return err
}

// runAsStaging runs the copies of nodes 1 and 2 until their terms have outgrown the original's. Node 1 leads.
func (c *cluster) runAsStaging(list ...string) {
	for i := range 2 {
		c.moveTo(i, stagingAddrs[i], listing(list...))
	}
	c.awaitAddresses(stagingAddrs[0], stagingAddrs[1], address(2))
	for round := range 8 {
		c.commit(func(n *node) error { return n.append(n.batch("staging", fmt.Sprint(round))) })
		c.crash(round % 2)
		time.Sleep(3 * time.Second) // virtual
		c.moveTo(round%2, stagingAddrs[round%2], listing(list...))
	}
	c.mustWrite("s")
	c.letLead(0, 0, 1)
}

// TestStaleNameGivesACopyNothing lets the name of a crashed leader lead to its copy, which has got its IP address.
func TestStaleNameGivesACopyNothing(t *testing.T) {
	tier.Gate(t)
	for _, startCopies := range []func(*cluster){
		func(c *cluster) { c.moveTo(0, stagingAddrs[0], listing(stagingAddrs...)) },
		func(c *cluster) { c.moveTo(0, stagingAddrs[0], listing(originalAddrs...)) },
		func(c *cluster) { c.runAsStaging(stagingAddrs...) },
	} {
		synctest.Test(t, func(t *testing.T) {
			original, copies := copiedCluster(t)
			var stale atomic.Bool
			original.restartEach(dialing(func(_ context.Context, to string) string {
				if to == address(0) && stale.Load() {
					return stagingAddrs[0]
				}
				return to
			}))
			original.nodes[0].set("since", "1")
			original.converge()
			startCopies(copies)
			original.crash(0)
			stale.Store(true)
			time.Sleep(30 * time.Second) // virtual
			original.mustWrite("2")
			stale.Store(false)
			original.moveTo(0, address(0))
			original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
			if copies.nodes[0].machine.get("since") != "" {
				t.Error("the copy has received entries")
			}
		})
	}
}

func TestRemovedNodeDoesNotFollowACopy(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		copies.runAsStaging(stagingAddrs...)
		l, n := original.leader(0), original.nodes[2]
		if err := l.remove(n); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second) // virtual
		if err := l.add(n); err != nil {
			t.Fatal(err)
		}
		original.mustWrite("2")
		original.mustBeWhole(map[string]string{"a": "2"})
	})
}

// TestCallerThatNamesNoProcessGetsNoRaftConnection keeps a copy from passing the checks by the handshake of tools.
func TestCallerThatNamesNoProcessGetsNoRaftConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		hello := c.nodes[c.others(l)[0]].hello()
		if err := l.contacts.CheckCaller(t.Context(), hello); err != nil {
			t.Errorf("the member is refused: %v", err)
		}

		hello.Process = ""
		if err := l.contacts.CheckCaller(t.Context(), hello); !mentions(err, "names no address and no process") {
			t.Errorf("without its process, the error is %v", err)
		}
	})
}

// TestCopyBesideItsMemberGetsNoVote has a voter that cannot check in time who runs at the leader's address.
// The copy has an unchanged file and a log as new, so raft takes it for the leader.
func TestCopyBesideItsMemberGetsNoVote(t *testing.T) {
	tier.Gate(t)
	for _, delay := range []time.Duration{600 * time.Millisecond, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			original, copies := copiedCluster(t)
			original.stop(2)
			original.moveTo(2, address(2), dialing(func(ctx context.Context, to string) string {
				if to == address(0) {
					ctx, cancel := context.WithTimeout(ctx, delay)
					defer cancel()
					<-ctx.Done()
				}
				return to
			}))
			time.Sleep(10 * time.Second) // virtual
			n := copies.moveTo(0, stagingAddrs[0], func(c *Config) { c.Advertise = address(0) })
			time.Sleep(30 * time.Second) // virtual
			if _, epoch := n.Leader(); n.raft.LastIndex() > original.nodes[0].raft.LastIndex() {
				t.Errorf("the copy has led epoch %d", epoch)
			}
			original.mustWrite("2")
			original.mustBeWhole(map[string]string{"a": "2"})
		})
	}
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
