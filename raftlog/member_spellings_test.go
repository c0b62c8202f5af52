package raftlog

import (
	"cmp"
	"context"
	"io"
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

var fullNames = []string{"node1.example.:9093", "NODE2.example:9093", "[0:0::3]:9093"}

// respell starts node i where it has always run, but lets it advertise its entry of fullNames. No name
// resolves while dnsDown is set.
func (c *cluster) respell(i int, dnsDown *atomic.Bool, list func(*Config)) *node {
	resolving := dialing(func(_ context.Context, to string) string {
		if dnsDown.Load() {
			return "nowhere:1"
		}
		if node := slices.Index(fullNames, to); node >= 0 {
			return address(node)
		}
		return to
	})
	advertising := func(config *Config) { config.Advertise = fullNames[i] }
	return c.moveTo(i, address(i), resolving, advertising, list)
}

// TestQuorumSurvivesOtherSpellingsAndLateDNS has no leader that could admit anybody, and one voter lags.
func TestQuorumSurvivesOtherSpellingsAndLateDNS(t *testing.T) {
	tier.Gate(t)
	for name, list := range map[string]func(*Config){
		"the old spellings are listed": listing(originalAddrs...),
		"nothing is listed":            listing(),
		"only one peer is listed":      func(config *Config) { config.Peers = peersOf(int(config.NodeID) % 3) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := threeVoters(t)
				c.awaitAddresses(originalAddrs...)
				c.crash(2)
				c.mustWrite("2")
				c.crash(1)
				c.crash(0)

				var dnsDown atomic.Bool
				dnsDown.Store(true)
				for i := range c.nodes {
					c.respell(i, &dnsDown, list)
				}
				time.Sleep(10 * time.Second) // virtual
				dnsDown.Store(false)

				c.mustWrite("3")
				c.converge()
				for _, n := range c.nodes {
					await(t, n, "it calls and is called by all", func() bool {
						s := n.Standing()
						return s.Connected && len(s.Uncalled)+len(s.Unheard)+len(s.Strangers) == 0
					})
				}
			})
		})
	}
}

func TestOtherSpellingIsAdmittedDespiteAnOutdatedList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.awaitAddresses(originalAddrs...)
		c.converge()
		c.crash(2)
		c.crash(1)
		c.crash(0)

		for i := range c.nodes {
			gone := func(config *Config) { config.Peers = []Peer{{NodeID: 9, Addr: "gone" + address(i)}} }
			c.respell(i, new(atomic.Bool), gone)
		}
		c.mustWrite("2")
		c.converge()
	})
}

// TestLaggingVoterAdmitsNoCopyAfterAPowerFailure starts a copy under its member's name beside the one voter that
// lacks the same change. Together they would elect a leader without that change.
func TestLaggingVoterAdmitsNoCopyAfterAPowerFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		original.crash(1)
		original.leader(0, 2).set("since", "1")
		original.crash(2)
		original.crash(0)

		var isStale atomic.Bool
		isStale.Store(true)
		resolving := dialing(func(_ context.Context, to string) string {
			if isStale.Load() && to == address(2) {
				return stagingAddrs[2]
			}
			return to
		})
		lagging := original.moveTo(1, address(1), resolving)
		copied := copies.moveTo(2, stagingAddrs[2], listing(stagingAddrs...), resolving)
		time.Sleep(30 * time.Second) // virtual
		for _, n := range []*node{lagging, copied} {
			if _, leads := n.Leading(); leads {
				t.Fatalf("node %d leads without an acknowledged change", n.config.NodeID)
			}
		}

		isStale.Store(false)
		copies.stop(2)
		original.moveTo(0, address(0))
		original.moveTo(2, address(2))
		original.mustWrite("2")
		original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
	})
}

// slowRestore is a state machine whose Restore waits until proceed is closed. Its node answers that it is starting.
type slowRestore struct {
	StateMachine
	proceed <-chan struct{}
}

func (m slowRestore) Restore(id records.SnapshotID, checkpoint io.Reader) error {
	<-m.proceed
	return m.StateMachine.Restore(id, checkpoint)
}

// TestVoterWithoutItsLogVouchesForNoCopy is like the test above, but something answers at the address of the third
// voter. It cannot tell of the change that this voter has stored, so its answer must not count.
func TestVoterWithoutItsLogVouchesForNoCopy(t *testing.T) {
	// Each of these runs a process as node 1. The function that it returns ends that process.
	for name, standIn := range map[string]func(c *cluster, clusterID string) (end func()){
		"it is starting": func(c *cluster, _ string) func() {
			proceed := make(chan struct{})
			started := make(chan error, 1)
			go func() {
				_, err := c.tryStart(0, func(config *Config) { config.Machine = slowRestore{config.Machine, proceed} })
				started <- err
			}()
			return func() {
				close(proceed)
				c.awaitStarted(started)
				c.stop(0)
			}
		},
		"it has another directory": func(c *cluster, clusterID string) func() {
			identity := initialIdentity(0)
			identity.Cluster = clusterID
			disk := vfs.NewMem()
			bootstrap(c.t, disk, identity, []raft.Server{initialVoter(0), initialVoter(1), initialVoter(2)})
			c.nodes[0] = openNode(c.t, disk, "d", c.at(address(0)))
			return func() { c.stop(0) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				original, copies := copiedCluster(t)
				clusterID := original.nodes[0].ClusterID()
				original.nodes[0].snapshot()
				original.crash(1)
				original.leader(0, 2).set("since", "1")
				original.crash(2)
				original.crash(0)

				var isStale atomic.Bool
				isStale.Store(true)
				resolving := dialing(func(_ context.Context, to string) string {
					if isStale.Load() && to == address(2) {
						return stagingAddrs[2]
					}
					return to
				})
				endStandIn := standIn(original, clusterID)
				lagging := original.moveTo(1, address(1), resolving)
				copied := copies.moveTo(2, stagingAddrs[2], listing(stagingAddrs...), resolving)
				time.Sleep(30 * time.Second) // virtual
				for _, n := range []*node{lagging, copied} {
					if _, leads := n.Leading(); leads {
						t.Errorf("node %d leads without an acknowledged change", n.config.NodeID)
					}
				}

				isStale.Store(false)
				copies.stop(2)
				endStandIn()
				original.moveTo(0, address(0))
				original.moveTo(2, address(2))
				original.mustWrite("2")
				original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
			})
		})
	}
}

// TestNameThatIsStaleForEverybodyGivesACopyNothing lets the copy find itself under its member's name too.
func TestNameThatIsStaleForEverybodyGivesACopyNothing(t *testing.T) {
	tier.Gate(t)
	for _, hasServed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			original, copies := copiedCluster(t)
			var staleNames atomic.Pointer[map[string]string]
			staleNames.Store(&map[string]string{})
			resolving := dialing(func(_ context.Context, to string) string { return cmp.Or((*staleNames.Load())[to], to) })
			original.restartEach(resolving)
			original.nodes[0].set("since", "1")
			original.converge()
			if hasServed {
				copies.runAsStaging(stagingAddrs...)
				copies.stop(0)
			}

			original.crash(0)
			staleNames.Store(&map[string]string{address(0): stagingAddrs[0]})
			copied := copies.moveTo(0, stagingAddrs[0], listing(stagingAddrs...), resolving)
			time.Sleep(30 * time.Second) // virtual

			original.mustWrite("2")
			staleNames.Store(&map[string]string{})
			original.moveTo(0, address(0))
			original.mustBeWhole(map[string]string{"a": "2", "since": "1"})
			if copied.machine.get("since") != "" {
				t.Error("the copy has received entries")
			}
		})
	}
}
