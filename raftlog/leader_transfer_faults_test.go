package raftlog

// These tests transfer the leadership under writes, and to voters that cannot take it. All times are virtual.

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/quorum"
)

// startTransfer returns a channel for the result of a transfer.
func (n *node) startTransfer(to *node) <-chan error {
	result := make(chan error, 1)
	go func() { result <- localNode{n.Log}.Transfer(to.self) }()
	return result
}

func TestRepeatedTransferToALaggingVoterDelaysNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outlastPackets(t)
		c, l, lagging, other := withLaggingVoter(t, 20)
		l.Resign()
		l = c.leader(other)
		c.net.throttle(address(lagging), slowRate)
		n := c.start(lagging)
		time.Sleep(3 * time.Second)

		for range 3 {
			result := l.startTransfer(n)
			time.Sleep(time.Second)
			l.set("during", "1")
			synctest.Wait()
			if len(result) > 0 {
				t.Error("the change has waited for the transfer")
			}
			if err := <-result; !mentions(err, "has not caught up") {
				t.Fatalf("the transfer ends with %v", err)
			}
		}

		// A leader that must leave does so, even during another such attempt.
		result := l.startTransfer(n)
		synctest.Wait()
		must(l.quorum.TransferToBest())
		c.leader(c.others(l)...).set("after", "1")
		<-result
	})
}

func TestTransferUnderConstantWritesTakesOneElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for i := range c.nodes {
			c.stop(i)
			c.restart(i, func(config *Config) { config.slowWrite = func() { time.Sleep(5 * time.Millisecond) } })
		}
		l := c.leader(0, 1, 2)
		term, _ := l.Leading()
		successor := c.nodes[c.others(l)[0]]

		var result <-chan error
		for writes := 0; len(result) == 0; writes++ {
			l.Append(l.batch("a", "1"), nil, func(err error) {
				if err != nil && !errors.Is(err, raft.ErrNotLeader) {
					t.Errorf("a change is neither committed nor refused by a follower: %v", err)
				}
			})
			if writes == 20 {
				result = l.startTransfer(successor)
			}
			time.Sleep(2 * time.Millisecond)
		}
		must(<-result)
		if got := successor.lead(); got != term+1 {
			t.Errorf("the successor leads term %d, expected %d", got, term+1)
		}
	})
}

// The successor has the whole log when the transfer begins, and then stops answering.
func TestChangesOutlastATransferWhoseSuccessorHangs(t *testing.T) {
	for wantErr, missesEntry := range map[string]bool{"has not stood": false, "has not caught up": true} {
		synctest.Test(t, func(t *testing.T) {
			c, l := three(t)
			defer c.net.pause(address(2))()
			resumeOther := c.net.pause(address(1))
			result := l.startTransfer(c.nodes[2])
			synctest.Wait()
			if missesEntry {
				l.Barrier(func(error) {})
			}
			resumeOther()
			time.Sleep(time.Second)

			removal := quorum.Change{Kind: quorum.Remove, Server: c.nodes[2].self}
			if _, err := (localNode{l.Log}).Change(removal, 0); err != errHandingOver {
				t.Errorf("a change of the members gets %v", err)
			}
			l.set("during", "1")
			if err := <-result; !mentions(err, wantErr) {
				t.Errorf("the transfer ends with %v, expected %q", err, wantErr)
			}
		})
	}
}

func TestTransferWaitsForAnEntryThatTheLeaderIsWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := three(t)
		var writeTime atomic.Int64
		c.stop(1)
		l, err := c.tryStart(1, func(config *Config) { config.slowWrite = func() { time.Sleep(time.Duration(writeTime.Load())) } })
		must(err)
		must(<-c.nodes[0].startTransfer(l))
		term := l.lead()
		c.converge()

		// The write begins while the announcement waits for the first node.
		defer c.net.pause(address(0))()
		result := l.startTransfer(c.nodes[2])
		time.Sleep(announceTimeout / 2)
		writeTime.Store(int64(announceTimeout))
		l.set("a", "2")
		must(<-result)
		if got := c.nodes[2].lead(); got != term+1 {
			t.Errorf("the successor leads term %d, expected %d", got, term+1)
		}
	})
}

func TestLeaderWhoseStateMachineHangsCanLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		hold := make(chan struct{})
		defer close(hold)
		l.machine.mu.Lock()
		l.machine.hold = hold
		l.machine.mu.Unlock()
		l.Append(l.batch("a", "2"), nil, func(error) {})

		must(l.quorum.TransferToBest())
		c.leader(1, 2).set("a", "3")
	})
}
