package raftlog

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness/tier"
	"yakt/records"
)

// TestDeadLeaderIsReplacedAtOnce ends the leader's process. The other nodes do not wait for their
// timeout.
func TestDeadLeaderIsReplacedAtOnce(t *testing.T) {
	for range 3 { // the leader may be another node in each run
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			l := c.leader(0, 1, 2)
			l.set("a", "1")
			c.converge()
			dead := c.index(l)
			start := time.Now()
			c.net.endProcess(address(dead))
			next := c.elected(c.others(l)...)
			if took := time.Since(start); took > l.config.LeaderTimeout/4 {
				t.Errorf("the next leader was elected after %v", took)
			}
			c.stop(dead)
			next.lead()
			next.set("a", "2")
			c.start(dead)
			c.net.startProcess(address(dead))
			c.converge()
		})
	}
}

// TestFirstCandidateMayLackTheLastWrite ends the leader while the first candidate lags. The next
// candidate then stands without waiting for its timeout.
func TestFirstCandidateMayLackTheLastWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		first := c.others(l)[0]
		resume := c.net.pause(address(first))
		l.set("a", "2")
		start := time.Now()
		c.net.endProcess(address(c.index(l)))
		synctest.Wait() // the paused node has lost the bytes that it had received
		resume()
		next := c.elected(c.others(l)...)
		if c.index(next) == first {
			t.Fatal("the elected node lacks the last write")
		}
		if took := time.Since(start); took > l.config.LeaderTimeout {
			t.Errorf("the next leader was elected after %v", took)
		}
		c.stop(c.index(l))
		next.lead()
		if got := next.machine.get("a"); got != "2" {
			t.Errorf("the acknowledged value is %q, want 2", got)
		}
	})
}

// TestUnreachableLeaderKeepsItsTimeout closes the leader's connections, which causes no election.
// An isolated leader is replaced only after the timeout.
func TestUnreachableLeaderKeepsItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		term, _ := l.Leading()
		for range 20 {
			c.net.closeConnections(address(c.index(l)))
			time.Sleep(50 * time.Millisecond) // virtual
		}
		l.set("a", "2")
		c.converge()
		if now, leads := l.Leading(); !leads || now != term {
			t.Fatalf("closed connections depose the leader of term %d: term %d, leads %v", term, now, leads)
		}
		start := time.Now()
		c.net.isolate(address(c.index(l)), true)
		c.elected(c.others(l)...)
		if took := time.Since(start); took < l.config.silenceTimeout*3/4 {
			t.Errorf("an unreachable leader was replaced after %v", took)
		}
		c.net.isolate(address(c.index(l)), false)
		c.leader(c.others(l)...).set("a", "3")
		c.converge()
	})
}

// clusterWithSlowDisks starts three nodes. The returned delay of a node applies before and after
// each of its writes.
func clusterWithSlowDisks(t *testing.T) (*cluster, []*atomic.Int64) {
	c := emptyCluster(t, 3)
	var delays []*atomic.Int64
	var ups []<-chan error
	for i := range c.nodes {
		delay := &atomic.Int64{}
		delays = append(delays, delay)
		ups = append(ups, c.startListed(i, func(config *Config) {
			config.slowWrite = func() { time.Sleep(time.Duration(delay.Load())) } // virtual
		}))
	}
	c.awaitQuorum(ups...)
	return c, delays
}

// TestSlowDisksSplitNoVoteAfterADeath lets each election take up to two seconds.
// A first candidate that lacks an entry leaves the election to the second.
func TestSlowDisksSplitNoVoteAfterADeath(t *testing.T) {
	tier.Gate(t)
	for _, write := range []time.Duration{0, 60, 120, 250, 400} {
		for _, lags := range []int32{0, 1} {
			synctest.Test(t, func(t *testing.T) {
				c, delays := clusterWithSlowDisks(t)
				l := c.leader(0, 1, 2)
				c.converge()
				term, _ := l.Leading()
				if lags == 1 {
					c.net.block(address(c.index(l)), address(c.others(l)[0]))
					l.set("a", "2")
				}
				for _, delay := range delays {
					delay.Store(int64(write * time.Millisecond / 2))
				}
				start := time.Now()
				c.net.endProcess(address(c.index(l)))
				now, _ := c.elected(c.others(l)...).Leading()
				// The candidate and its voter each write a term and a vote.
				limit := 4*write*time.Millisecond + 300*time.Millisecond
				if took := time.Since(start); now > term+1 || took > limit { // virtual
					t.Errorf("writes of %d ms, lag %d: term %d follows term %d after %v", write, lags, now, term, took)
				}
			})
		}
	}
}

// undeliveredWarning is what a leader logs when its entries are dropped. One test expects it, so that another can rely on its absence.
const undeliveredWarning = "entries do not reach the followers"

// TestLeaderWhoseEntriesAreDroppedIsReplaced has a link that only carries small packets. With one follower
// down, nobody else could lead, so the leader stays.
func TestLeaderWhoseEntriesAreDroppedIsReplaced(t *testing.T) {
	for _, oneDown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			for i := range c.nodes {
				c.stop(i)
				c.restart(i, logTo(&c.log))
			}
			l := c.leader(0, 1, 2)
			c.converge()
			term, _ := l.Leading()
			others := c.others(l)
			if oneDown {
				c.stop(others[0])
			}
			c.net.dropLarge(address(c.index(l)), true)
			l.Append(l.batch("a", strings.Repeat("x", 2000)), nil, func(error) {})
			time.Sleep(8 * time.Second) // virtual
			if now, leads := l.Leading(); oneDown && (now != term || !leads) {
				t.Errorf("the only possible leader of term %d has given up", term)
			}
			time.Sleep(time.Second) // virtual
			if l.Standing().Connected {
				t.Error("the node counts as connected")
			}
			if !oneDown {
				c.log.mustContain(t, undeliveredWarning, 1)
				c.leader(others...).set("a", "2")
			}
			c.net.dropLarge(address(c.index(l)), false)
			c.net.closeConnections(address(c.index(l)))
			c.mustWrite("3")
			c.converge()
		})
	}
}

// TestLeaderSoonSuspectsThatItCannotBeCalled needs the suspicion within half of a broker's session, so that there is
// time to ping the brokers before they are fenced.
func TestLeaderSoonSuspectsThatItCannotBeCalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		c.converge()

		c.stop(c.others(l)[0])
		time.Sleep(10 * time.Second) // virtual
		if l.MayBeCutOff() {
			t.Fatal("the leader suspects a fault although a majority can call it")
		}

		resume := c.net.pause(address(c.index(l)))
		defer resume()
		time.Sleep(4500 * time.Millisecond) // virtual
		if !l.MayBeCutOff() {
			t.Error("the leader suspects nothing although nobody can call it")
		}
	})
}

// TestSlowFollowerDelaysNoCommit makes each write of a follower take two seconds. This delays no
// commit and causes no election.
func TestSlowFollowerDelaysNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, delays := clusterWithSlowDisks(t)
		l := c.leader(0, 1, 2)
		term, _ := l.Leading()
		slow := c.others(l)[0]
		delays[slow].Store(int64(time.Second))
		for i := range 60 {
			start := time.Now()
			l.set("a", fmt.Sprint(i))
			if took := time.Since(start); took > 100*time.Millisecond {
				t.Fatalf("write %d took %v", i, took)
			}
			time.Sleep(500 * time.Millisecond) // virtual
		}
		if c.nodes[slow].EndOffset() == l.EndOffset() {
			t.Fatal("the slow follower does not lag")
		}
		delays[slow].Store(0)
		c.converge()
		if now, leads := l.Leading(); !leads || now != term {
			t.Fatalf("the leader of term %d has lost it: term %d, leads %v", term, now, leads)
		}
	})
}

// TestLeaderWithAHangingDiskIsReplaced blocks a write of the leader. raft would send heartbeats
// meanwhile, and no other node could lead until the write ends.
func TestLeaderWithAHangingDiskIsReplaced(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, delays := clusterWithSlowDisks(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		delays[c.index(l)].Store(int64(5 * time.Minute))
		start := time.Now()
		pending := make(chan error, 1)
		l.Append(l.batch("a", "hangs"), nil, func(err error) { pending <- err })
		l2 := c.leader(c.others(l)...)
		l2.set("b", "2")
		if took := time.Since(start); took > l.config.LeaderTimeout*5/4 {
			t.Fatalf("the next leader writes only after %v", took)
		}
		time.Sleep(l.config.LeaderTimeout / 4) // virtual
		if l.Confirmed(time.Minute) {
			t.Error("the old leader still counts as confirmed")
		}
		delays[c.index(l)].Store(0)
		if err := <-pending; err == nil {
			t.Fatal("the old leader acknowledges a batch after its term")
		}
		c.converge()
		// The followers got the batch when the write began, so the next leader has committed it.
		if a, b := l.machine.get("a"), l.machine.get("b"); a != "hangs" || b != "2" {
			t.Fatalf("the old leader has a=%s and b=%s, expected hangs and 2", a, b)
		}
	})
}

// TestLeaderStallsWhileSendingASnapshot checks that the receiver of an unfinished snapshot votes
// for the next leader.
func TestLeaderStallsWhileSendingASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		c.converge()
		behind := c.others(l)[0]
		c.stop(behind)
		for i := range 20 {
			l.set(fmt.Sprint("key-", i), strings.Repeat("x", 20_000))
		}
		for range 3 {
			l.set("a", "1")
			l.snapshot()
		}
		end := l.EndOffset()
		c.net.limitBytes(address(c.index(l)), 300_000)
		n := c.start(behind)
		// After an outage raft waits before it resumes replication.
		for range 60_000 {
			if c.net.limitReached(address(c.index(l))) {
				break
			}
			time.Sleep(time.Millisecond) // virtual
		}
		if !c.net.limitReached(address(c.index(l))) {
			t.Fatal("the leader does not send the snapshot")
		}
		if n.EndOffset() >= end {
			t.Fatal("the follower has the whole snapshot; make it larger")
		}
		start := time.Now()
		next := c.elected(c.others(l)...)
		if took := time.Since(start); took > 4*l.config.LeaderTimeout {
			t.Errorf("the next leader was elected after %v", took)
		}
		if next == n {
			t.Fatal("the elected node lacks the log")
		}
		next.lead()
		next.set("a", "2")
		c.net.limitBytes(address(c.index(l)), -1)
		c.net.closeConnections(address(c.index(l)))
		c.converge()
		if n.machine.get("a") != "2" || len(n.machine.get("key-19")) != 20_000 {
			t.Fatal("the follower has not caught up")
		}
	})
}

// slowConn writes 1 MiB a second.
type slowConn struct{ net.Conn }

func (s slowConn) Write(p []byte) (n int, err error) {
	for part := range slices.Chunk(p, 32<<10) {
		time.Sleep(time.Duration(len(part)) * time.Second >> 20) // virtual
		written, err := s.Conn.Write(part)
		if n += written; err != nil {
			return n, err
		}
	}
	return n, nil
}

// TestSlowLinksCarryALargeChange needs longer for one entry than a leader may fail to deliver it.
func TestSlowLinksCarryALargeChange(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.restartEach(func(c *Config) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, to string) (net.Conn, error) {
				conn, err := dial(ctx, to)
				return slowConn{conn}, err
			}
		})
		l, value := c.nodes[0], strings.Repeat("x", 30<<10)
		if err := l.append(l.batch("a", "2", slices.Repeat([]records.Record{config("large", value)}, 200)...)); err != nil {
			t.Error(err)
		}
		c.converge()
	})
}
