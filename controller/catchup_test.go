package controller

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// follow fetches the log until the test ends. The broker needs a time for each response with
// records. The test can change that time.
func (b *brokerProcess) follow(each time.Duration) *atomic.Int64 {
	delay := new(atomic.Int64)
	delay.Store(int64(each))
	go func() {
		for offset := b.l.EndOffset(); b.fetches.Err() == nil; {
			end := b.fetchWithin(offset, 500)
			if end > offset {
				select {
				case <-time.After(time.Duration(delay.Load())):
				case <-b.fetches.Done():
				}
			}
			offset = end
		}
	}()
	synctest.Wait()
	return delay
}

// wantWaits creates a topic through the broker for each time, a second apart. Each response must
// take this many virtual milliseconds.
func (b *brokerProcess) wantWaits(ms ...time.Duration) {
	b.t.Helper()
	for i, want := range ms {
		began := time.Now()
		from := access.Caller{ClientID: fmt.Sprint(b.id)}
		req := forward(createTopics(fmt.Sprint("t", b.l.EndOffset())))
		if _, err := b.c.Handle(b.t.Context(), from, req); err != nil {
			b.t.Fatal(err)
		}
		if got := time.Since(began); got != want*time.Millisecond {
			b.t.Errorf("response %d takes %v, want %v", i+1, got, want*time.Millisecond)
		}
		b.pass(time.Second)
	}
}

func longSessions(cfg *Config) { cfg.Settings.SessionTimeout = time.Hour }

func TestResponseWaitsForTheLastBrokerThatKeepsUp(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a, b, c := s.startBroker(11, ""), s.startBroker(12, ""), s.startBroker(13, "")
		a.follow(time.Millisecond)
		b.follow(7 * time.Millisecond)
		c.follow(3 * time.Millisecond)
		a.wantWaits(7, 7, 7)
	})
}

func TestDirectChangesWaitUnlessTheyComeOverHTTP(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		s.startBroker(11, "").follow(7 * time.Millisecond)
		began := time.Now()
		finish, ready := s.c.Begin(s.t.Context(), access.Caller{ClientID: "admin"}, createTopics("kafka"))
		if _, err := finish(); err != nil || ready {
			s.t.Fatal(ready, err)
		}
		handle[*kmsg.CreateTopicsResponse](s.t, s.c, createTopics("http"))
		if got := time.Since(began); got != 7*time.Millisecond {
			s.t.Errorf("both take %v, want one wait of 7ms", got)
		}
	})
}

func TestFrozenBrokerDelaysOneResponse(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a, b := s.startBroker(11, ""), s.startBroker(12, "")
		a.follow(time.Millisecond)
		a.wantWaits(50, 1, 1)
		b.follow(5 * time.Millisecond)
		a.wantWaits(5, 5)
	})
}

func TestSlowBrokerIsLeftOutUntilItIsPrompt(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a, b := s.startBroker(11, ""), s.startBroker(12, "")
		a.follow(time.Millisecond)
		delay := b.follow(80 * time.Millisecond)
		a.wantWaits(50, 50, 1, 1)
		b.wantWaits(80, 80) // its own clients still read their writes
		delay.Store(int64(400 * time.Millisecond))
		b.wantWaits(250, 1, 1)
		delay.Store(int64(5 * time.Millisecond))
		a.wantWaits(1, 5, 5)
	})
}

func TestFencedBrokersAndOtherObserversDelayNobody(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a, fenced, crashed := s.startBroker(11, ""), s.startBroker(12, ""), s.startBroker(13, "")
		a.follow(time.Millisecond)
		fenced.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		fenced.follow(20 * time.Millisecond)
		crashed.crash()
		tool := s.newBroker(99, "")
		tool.fetches = s.t.Context()
		tool.follow(20 * time.Millisecond)
		s.pass(time.Second)
		a.wantWaits(1, 1)
	})
}

// TestWaitForBrokersBlocksNothingElse sends requests while a response waits for a frozen broker.
// They take no virtual time.
func TestWaitForBrokersBlocksNothingElse(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a := s.startBroker(11, "")
		began := time.Now()
		finish, _ := s.c.Begin(s.t.Context(), access.Caller{ClientID: "11"}, forward(createTopics("first")))
		var answered atomic.Bool
		go func() {
			_, err := finish()
			answered.Store(err == nil)
		}()
		synctest.Wait()
		for _, req := range []kmsg.Request{
			&kmsg.AllocateProducerIDsRequest{BrokerID: a.id, BrokerEpoch: a.epoch},
			createTopics("__consumer_offsets"),
			&kmsg.BrokerHeartbeatRequest{BrokerID: a.id, BrokerEpoch: a.epoch, WantFence: true},
		} {
			finish, _ := s.c.Begin(s.t.Context(), access.Caller{ClientID: "11"}, req)
			if _, err := finish(); err != nil {
				s.t.Fatal(err)
			}
		}
		if answered.Load() || time.Since(began) != 0 {
			s.t.Errorf("the forwarded request has its response: %v, after %v", answered.Load(), time.Since(began))
		}
		s.l.elect(2) // the change is committed, whoever leads
		if s.pass(time.Second); !answered.Load() {
			s.t.Error("the forwarded request has no response")
		}
	})
}
