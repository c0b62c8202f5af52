package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
)

// hang blocks the log as a disk does. The log still says that it leads, but no majority confirms that.
func (l *fakeLog) hang() (resume func()) {
	block := make(chan struct{})
	l.work <- func() { <-block }
	l.setSilent(true)
	return func() {
		l.setSilent(false)
		close(block)
	}
}

func (l *fakeLog) setSilent(silent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silent = silent
}

func startWithBroker(t *testing.T) (*Controller, *fakeLog, *kmsg.BrokerRegistrationResponse) {
	c, l := startWith(t, func(cfg *Config) { cfg.Lease = 4 * time.Second })
	b := register(t, c, 101)
	unfence, _ := beat(t, c, b, nil)
	unfence()
	return c, l, b
}

func TestLeaderWithAHangingDiskSendsBrokersAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, b := startWithBroker(t)
		defer l.hang()()
		l.setSilent(false)
		waiting, _ := beat(t, c, b, func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		l.setSilent(true)

		if code := waiting().ErrorCode; code != kerr.NotController.Code {
			t.Errorf("a request that waited for the disk gets error %d", code)
		}
		if next, ready := beat(t, c, b, nil); !ready || next().ErrorCode != kerr.NotController.Code {
			t.Error("a new request is not refused at once")
		}
		resp, err := respond(t, c, fetchRequest(17, 1, 0, 0))
		code := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
		if code != kerr.NotLeaderForPartition.Code || err == nil {
			t.Errorf("a Fetch gets error %d, and its connection ends with %v", code, err)
		}
		if leader, _ := c.Leader(); leader != -1 || c.Active() {
			t.Errorf("the node names leader %d, and is active: %v", leader, c.Active())
		}
	})
}

func TestSteadyHeartbeatIsRefusedAtOnceWithoutTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, b := startWithBroker(t)
		defer l.hang()()
		if finish, ready := beat(t, c, b, nil); !ready || finish().ErrorCode != kerr.NotController.Code {
			t.Error("the heartbeat waits, expected NOT_CONTROLLER")
		}
	})
}

// TestStallOfTheQuorumFencesOnlyDeadBrokers hears nothing of a broker for three sessions, because it
// has been sent away.
func TestStallOfTheQuorumFencesOnlyDeadBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, _ := startWithBroker(t)
		fenced := func() bool {
			b, _ := c.Image().Broker(101)
			return b.Fenced
		}
		resume := l.hang()
		time.Sleep(3 * c.settings.SessionTimeout) // virtual
		resume()
		time.Sleep(c.settings.SessionTimeout / 2) // virtual
		if fenced() {
			t.Fatal("the broker is fenced before it had time to return")
		}
		time.Sleep(c.settings.SessionTimeout) // virtual
		if !fenced() {
			t.Error("a broker that stays away is not fenced")
		}
	})
}

func TestWriterIsStuckOnlyWhileItsWorkStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := start(t)
		stuckAfterAWhile := func(want bool, when string) {
			t.Helper()
			time.Sleep(2 * writer.StuckAfter) // virtual
			if c.Stuck() != want {
				t.Errorf("%s, stuck is %v", when, !want)
			}
		}
		b := register(t, c, 101)
		stuckAfterAWhile(false, "without work")
		resume := l.hang()
		finish, _ := beat(t, c, b, nil)
		stuckAfterAWhile(true, "while a batch waits for the disk")
		resume()
		finish()
		stuckAfterAWhile(false, "after its commit")
		block := make(chan struct{})
		c.writer.Post(func() { <-block })
		stuckAfterAWhile(true, "while the run loop is blocked")
		close(block)
		stuckAfterAWhile(false, "after that")
	})
}
