package raftlog

// These tests put the voters into different regions. Each new connection also pays for a TLS handshake. All times are virtual.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/internal/contact"
	"yakt/raftlog/link"
)

// maxRoundTrip is the largest distance for which one election is promised.
const maxRoundTrip = 150 * time.Millisecond

// distanceSeeds is the number of random layouts that are tried.
const distanceSeeds = 12

// setRoundTrip gives the later connections between two addresses a distance.
func (n *network) setRoundTrip(a, b string, roundTrip time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.roundTrip[[2]string{a, b}] = roundTrip
	n.roundTrip[[2]string{b, a}] = roundTrip
}

func (n *network) roundTripBetween(a, b string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roundTrip[[2]string{a, b}]
}

func sleepWithin(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// distantPipe is net.Pipe with a delay in each direction, which also applies to the end of the connection.
func distantPipe(delay time.Duration) (a, b net.Conn) {
	if delay == 0 {
		return net.Pipe()
	}
	a, nearA := net.Pipe()
	b, nearB := net.Pipe()
	go relayAfter(delay, nearA, nearB)
	go relayAfter(delay, nearB, nearA)
	return a, b
}

// relayAfter copies bytes with a delay, and closes to once from has ended.
func relayAfter(delay time.Duration, from, to net.Conn) {
	type packet struct {
		data    []byte
		arrival time.Time
	}
	const window = 256
	packets := make(chan packet, window)
	go func() {
		defer close(packets)
		buffer := make([]byte, 16<<10)
		for {
			n, err := from.Read(buffer)
			packets <- packet{slices.Clone(buffer[:n]), time.Now().Add(delay)}
			if err != nil {
				return
			}
		}
	}()

	defer to.Close()
	for p := range packets {
		time.Sleep(time.Until(p.arrival))
		if len(p.data) > 0 {
			to.Write(p.data) // After a failure, the packets are lost.
		}
	}
}

// outlastPackets keeps a test running until the last packets of the nodes that it starts later have arrived.
func outlastPackets(t *testing.T) {
	t.Cleanup(func() { time.Sleep(time.Second) })
}

// distantCluster starts voters whose writes take 5 ms, at the distances that a function gives for each pair.
func distantCluster(t *testing.T, voters int, roundTrip func(a, b int) time.Duration, changes ...func(*Config)) (*cluster, *node) {
	outlastPackets(t)
	c := emptyCluster(t, voters)
	var all []int
	for i := range voters {
		all = append(all, i)
		c.ids = append(c.ids, initialVoter(i))
		for j := range i {
			c.net.setRoundTrip(address(i), address(j), roundTrip(j, i))
		}
	}
	for i := range voters {
		c.restart(i, func(config *Config) {
			logTo(&c.log)(config)
			config.slowWrite = func() { time.Sleep(2500 * time.Microsecond) } // before and after each write
			for _, change := range changes {
				change(config)
			}
		})
	}

	// The first election may be split. A voter that has lost it stays a candidate until raft's timeout, and cannot stand again.
	time.Sleep(20 * time.Second)
	isCandidate := func(n *node) bool { return n.raft.State() == raft.Candidate }
	if !within(2*longTimeout, func() bool { return !slices.ContainsFunc(c.nodes, isCandidate) }) {
		t.Fatal("the first election does not end")
	}
	return c, c.leader(all...)
}

func equalDistances(roundTrip time.Duration) func(a, b int) time.Duration {
	return func(int, int) time.Duration { return roundTrip }
}

// keepWriting appends batches without waiting for them until the returned function is called, so that the followers'
// logs differ.
func (n *node) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for sleepWithin(ctx, 7*time.Millisecond) == nil {
			n.Append(n.batch("load", "1"), nil, func(error) {})
		}
	}()
	return cancel
}

// leaderFailures are the ways in which a leader goes.
var leaderFailures = map[string]func(c *cluster, address string) (heal func()){
	"killed": func(c *cluster, address string) func() {
		c.net.endProcess(address)
		return func() {}
	},
	"frozen": func(c *cluster, address string) func() { return c.net.freeze(address) },
}

// mustElectOnce fails the test unless the next term gets a leader among some nodes, and keeps it. It returns how long
// the election took.
func (c *cluster) mustElectOnce(after int32, among ...int) time.Duration {
	c.t.Helper()
	began := time.Now()
	next := c.elected(among...)
	took := time.Since(began)

	time.Sleep(3 * time.Second) // A second candidate would depose it.
	if term, leads := next.Leading(); !leads || term != after+1 {
		c.t.Errorf("term %d follows term %d, and its first leader leads: %v", term, after, leads)
	}
	return took
}

// mustHaveOneCandidate is mustElectOnce for a distantCluster. Two candidates need luck not to split the vote.
func (c *cluster) mustHaveOneCandidate(after int32, among ...int) time.Duration {
	c.t.Helper()
	const line = "standing for election"
	before := c.log.count(line)
	took := c.mustElectOnce(after, among...)
	if candidates := c.log.count(line) - before; candidates != 1 {
		c.t.Errorf("%d voters have stood:\n%s", candidates, c.log.tail(20))
	}
	return took
}

func TestOneElectionReplacesALeaderAtAnyDistance(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(distanceSeeds) {
		for failure, fail := range leaderFailures {
			random := rand.New(rand.NewPCG(seed, 0))
			voters := 3 + 2*int(seed%2)
			busy := seed%4 >= 2
			distances := []time.Duration{2 * time.Millisecond, 20 * time.Millisecond, 60 * time.Millisecond, maxRoundTrip}

			t.Run(fmt.Sprintf("%s, %d voters, seed %d", failure, voters, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, l := distantCluster(t, voters, func(int, int) time.Duration { return distances[random.IntN(len(distances))] })
					term, _ := l.Leading()
					stopWriting := func() {}
					if busy {
						stopWriting = l.keepWriting()
					}
					time.Sleep(time.Second + time.Duration(random.Int64N(int64(time.Second))))

					defer fail(c, address(c.index(l)))()
					stopWriting()
					limit := 7 * maxRoundTrip // The news, the probe, TCP, TLS, the handshake, the poll and the vote.
					if failure == "frozen" {
						limit += l.config.silenceTimeout
					}
					if took := c.mustHaveOneCandidate(term, c.others(l)...); took > limit {
						t.Errorf("the election took %v", took)
					}
				})
			})
		}
	}
}

// TestOneVoterStandsDespiteSlowDisks kills a leader whose last entries wait for the followers' disks. The election then takes
// longer than the head start of the best candidate. Each write takes less than half a second, so that the three of the
// candidate and the three of the voter fit into a candidacy.
func TestOneVoterStandsDespiteSlowDisks(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(distanceSeeds) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			var delays [3]atomic.Int64
			c, l := distantCluster(t, 3, equalDistances(2*time.Millisecond), withLongTimeout, func(config *Config) {
				delay := &delays[config.NodeID-1]
				config.slowWrite = func() { time.Sleep(time.Duration(delay.Load())) }
			})
			term, _ := l.Leading()
			for _, i := range c.others(l) {
				delays[i].Store(int64(100*time.Millisecond) + random.Int64N(int64(140*time.Millisecond))) // half of a write
			}
			stopWriting := l.keepWriting()
			time.Sleep(time.Second + time.Duration(random.Int64N(int64(time.Second))))

			c.net.endProcess(address(c.index(l)))
			stopWriting()
			c.mustHaveOneCandidate(term, c.others(l)...)
		})
	}
}

// TestVoterPollsWithTheLastEntryOfADeadLeader has only one voter with that entry, which is still writing it. With its
// earlier log, it would yield to the other voter, and that one to it.
func TestVoterPollsWithTheLastEntryOfADeadLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write = 400 * time.Millisecond
		c, delays := clusterWithSlowDisks(t)
		l := c.leader(0, 1, 2)
		c.converge()
		term, _ := l.Leading()
		lagging, best := c.others(l)[0], c.others(l)[1]

		resume := c.net.pause(address(lagging))
		delays[best].Store(int64(write))
		l.Append(l.batch("a", "2"), nil, func(error) {})
		synctest.Wait()
		delays[best].Store(0) // Only the write that has begun is slow.
		c.net.endProcess(address(c.index(l)))
		synctest.Wait()
		resume()

		if took := c.mustElectOnce(term, best); took > write+100*time.Millisecond {
			t.Errorf("the election took %v", took)
		}
	})
}

func TestVoterThatCannotPollTheBestCandidateYieldsToIt(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l := distantCluster(t, 5, equalDistances(60*time.Millisecond))
		term, _ := l.Leading()
		others := c.others(l)
		c.net.block(address(others[1]), address(others[0]))

		c.net.endProcess(address(c.index(l)))
		c.mustHaveOneCandidate(term, others...)
	})
}

// TestPollWaitsForADistantCandidate has two voters that each have a majority of pre-votes before they hear of each other.
func TestPollWaitsForADistantCandidate(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l := distantCluster(t, 5, equalDistances(20*time.Millisecond))
		term, _ := l.Leading()
		others := c.others(l)
		c.net.setRoundTrip(address(others[0]), address(others[1]), maxRoundTrip)
		time.Sleep(5 * time.Second) // The periodic calls measure the new distance.

		c.net.endProcess(address(c.index(l)))
		c.mustHaveOneCandidate(term, others...)
	})
}

// TestHalfOpenConnectionsOfADeadLeaderSplitNoVote loses the packet that ends one connection to each follower.
func TestHalfOpenConnectionsOfADeadLeaderSplitNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := distantCluster(t, 3, equalDistances(2*time.Millisecond))
		term, _ := l.Leading()
		for _, i := range c.others(l) {
			// The end of the leader's process does not close a connection from another address.
			conns := link.Listen(nil, c.net.dialer("gateway"), l.hello(), nil, link.Anyone, discard)
			defer conns.Close()
			if _, err := conns.Connect(t.Context(), serverID(c.nodes[i].self), address(i)); err != nil {
				t.Fatal(err)
			}
		}

		c.net.endProcess(address(c.index(l)))
		c.mustHaveOneCandidate(term, c.others(l)...)
	})
}

// TestSecondFailureDelaysAnElectionOnlyBriefly breaks the best candidate of five voters too.
func TestSecondFailureDelaysAnElectionOnlyBriefly(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		breakNode func(c *cluster, i int) (heal func())
		limit     time.Duration
	}{
		"it is stopped": {limit: 50 * time.Millisecond, breakNode: func(c *cluster, i int) func() {
			c.stop(i)
			return func() {}
		}},
		"it is frozen": {limit: 250 * time.Millisecond, breakNode: func(c *cluster, i int) func() {
			return c.net.freeze(address(i))
		}},
		"it has just restarted, and knows no leader": {limit: 1100 * time.Millisecond, breakNode: func(c *cluster, i int) func() {
			c.net.block(address(c.index(c.elected(0, 1, 2, 3, 4))), address(i))
			c.stop(i)
			c.start(i)
			return func() {}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newClusterOf(t, 5)
				l := c.leader(0, 1, 2, 3, 4)
				c.converge()
				term, _ := l.Leading()
				others := c.others(l)

				defer test.breakNode(c, others[0])()
				c.net.endProcess(address(c.index(l)))
				if took := c.mustElectOnce(term, others[1:]...); took > test.limit {
					t.Errorf("the election took %v", took)
				}
			})
		})
	}
}

func TestDistantLeaderTransfersItsLeadership(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l := distantCluster(t, 5, equalDistances(maxRoundTrip))
		term, _ := l.Leading()
		others := c.others(l)
		c.stop(c.index(l))
		if took := c.mustElectOnce(term, others...); took > 0 {
			t.Errorf("the leader has stopped %v before its successor was elected", took)
		}
	})
}

// slowLogin has the round trips that SCRAM and TLS 1.2 add to each new connection.
const slowLogin = 4

// useLogin lets later connections log in, and waits until the voters have measured that.
func (c *cluster) useLogin(roundTrips int32) {
	c.net.loginRoundTrips.Store(roundTrips)
	time.Sleep(10 * time.Second)
}

// moveLeadership makes node i the leader, unless it is.
func (c *cluster) moveLeadership(leader *node, i int) *node {
	c.t.Helper()
	if c.index(leader) == i {
		return leader
	}
	if err := (localNode{leader.Log}).Transfer(c.nodes[i].self); err != nil {
		c.t.Fatal(err)
	}
	return c.leader(i)
}

// TestDistantLeaderMovesWithoutAnOperator needs a successor that knows how far the leader's log was when it stopped.
func TestDistantLeaderMovesWithoutAnOperator(t *testing.T) {
	tier.Gate(t)
	for name, betweenOthers := range map[string]time.Duration{"all are far apart": maxRoundTrip, "the others are close": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const mover, newAddress = 0, "moved:9093"
				c, l := distantCluster(t, 3, func(a, _ int) time.Duration {
					if a == mover {
						return maxRoundTrip
					}
					return betweenOthers
				})
				c.moveLeadership(l, mover)
				c.useLogin(slowLogin)

				c.net.setRoundTrip(newAddress, address(1), maxRoundTrip)
				c.net.setRoundTrip(newAddress, address(2), maxRoundTrip)
				c.stop(mover)
				c.moveTo(mover, newAddress)
				c.awaitAddresses(newAddress, address(1), address(2))
			})
		})
	}
}

// TestNewLeaderTakesNoSlowLoginForABrokenLink has three close voters and two distant ones. The successor's first
// commit needs a distant one, and so waits for a new connection.
func TestNewLeaderTakesNoSlowLoginForABrokenLink(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		const firstDistant = 3
		c, l := distantCluster(t, 5, func(_, b int) time.Duration {
			if b >= firstDistant {
				return maxRoundTrip
			}
			return 0
		})
		l = c.moveLeadership(l, 0)
		var log logBuffer
		for _, i := range c.others(l) {
			c.stop(i)
			c.restart(i, logTo(&log))
			time.Sleep(5 * time.Second)
		}
		c.useLogin(slowLogin)

		term, _ := l.Leading()
		others := c.others(l)
		for _, i := range []int{firstDistant, firstDistant + 1} {
			c.net.block(address(0), address(i))
		}
		l.set("a", "1") // The distant voters miss this, so they answer the successor's first entry only with a refusal.
		if err := (localNode{l.Log}).Transfer(c.nodes[1].self); err != nil {
			t.Fatal(err)
		}
		c.kill(0)
		c.mustElectOnce(term, others...)
		log.mustNotContain(t, undeliveredWarning)
	})
}

// TestDistantCopyIsQuarantined needs callbacks, which show the voters that another process runs at the copy's address.
func TestDistantCopyIsQuarantined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outlastPackets(t)
		original, copies := copiedCluster(t)
		for _, voter := range []int{1, 2} {
			original.net.setRoundTrip(address(0), address(voter), maxRoundTrip)
		}
		time.Sleep(5 * time.Second)

		n := copies.moveTo(0, stagingAddrs[0], func(c *Config) { c.Advertise = address(0) })
		if !within(30*time.Second, func() bool { return contact.IsCloneReason(n.QuarantineReason()) }) {
			t.Errorf("the copy's quarantine reason is %q", n.QuarantineReason())
		}
	})
}

// reject lets a firewall refuse all connections between two addresses.
func (n *network) reject(a, b string) {
	n.mu.Lock()
	n.rejected[[2]string{a, b}] = true
	n.rejected[[2]string{b, a}] = true
	n.mu.Unlock()
	n.block(a, b)
	n.block(b, a)
}

// TestLeaderBehindARejectingFirewallLosesItsLease has followers that take the refusals for the end of its process.
func TestLeaderBehindARejectingFirewallLosesItsLease(t *testing.T) {
	for _, followersRestart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, l := clusterWithLongTimeout(t)
			followers := c.others(l)

			c.net.reject(address(c.index(l)), address(followers[0]))
			time.Sleep(time.Second)
			if !l.Confirmed(longTimeout) {
				t.Error("the leader has lost its lease, although a majority follows it")
			}

			if followersRestart {
				c.kill(followers[0])
				c.kill(followers[1])
				c.startAgain(withLongTimeout, followers...)
			}
			c.net.reject(address(c.index(l)), address(followers[1]))
			c.elected(followers...)
			time.Sleep(time.Second)
			if l.Confirmed(longTimeout) {
				t.Error("two leaders have a lease")
			}
		})
	}
}

func TestLeaderRegainsItsLeaseWhenAFollowerHasRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := clusterWithLongTimeout(t)
		followers := c.others(l)
		c.kill(followers[0])
		c.kill(followers[1])
		if !within(time.Second, func() bool { return !l.Confirmed(longTimeout) }) {
			t.Error("the leader keeps its lease, although its followers may vote as soon as they have restarted")
		}

		c.startAgain(withLongTimeout, followers[0])
		if !within(time.Minute, func() bool { return l.Confirmed(longTimeout) }) {
			t.Error("the leader has no lease, although a majority follows it")
		}
	})
}

// TestOutdatedCandidateThatWinsStays has five voters, of which only one follower has the last entry.
func TestOutdatedCandidateThatWinsStays(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l := distantCluster(t, 5, equalDistances(2*time.Millisecond), withLongTimeout)
		term, _ := l.Leading()
		others := c.others(l)
		for _, i := range others[:3] {
			c.net.block(address(c.index(l)), address(i))
		}
		l.Append(l.batch("a", "1"), nil, func(error) {})
		time.Sleep(time.Second)

		c.nodes[others[0]].transport.Elect()
		time.Sleep(5 * time.Millisecond)
		c.net.endProcess(address(c.index(l)))
		c.mustElectOnce(term, others...)
	})
}

// TestPollThatYieldsWaitsForNoLostVoter has a best candidate that has just restarted, and so never stands.
func TestPollThatYieldsWaitsForNoLostVoter(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l := distantCluster(t, 5, equalDistances(0), withLongTimeout)
		term, _ := l.Leading()
		others := c.others(l)
		c.net.block(address(c.index(l)), address(others[0]))
		c.stop(others[0])
		c.startAgain(withLongTimeout, others[0])
		defer c.net.freeze(address(others[3]))()

		c.net.endProcess(address(c.index(l)))
		if took := c.mustElectOnce(term, others[1:]...); took > 2*time.Second {
			t.Errorf("the election took %v", took)
		}
	})
}
