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
// take this many virtual milliseconds. Ten of them are the time that brokers get to apply it.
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
		a.wantWaits(17, 17, 17)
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
		if got := time.Since(began); got != 17*time.Millisecond {
			s.t.Errorf("both take %v, want one wait of 17ms", got)
		}
	})
}

func TestNothingWaitsWithoutBrokersThatFetch(t *testing.T) {
	inSite(t, longSessions, func(s *site) { s.startBroker(11, "").wantWaits(250, 0, 0) })
}

// beginCreates sends direct requests, and returns the functions that wait for their responses.
func (s *site) beginCreates(count int) (all []func() (kmsg.Response, error)) {
	for i := range count {
		finish, _ := s.c.Begin(s.t.Context(), access.Caller{}, createTopics(fmt.Sprint("t", i)))
		all = append(all, finish)
	}
	synctest.Wait()
	return all
}

func TestPipelinedChangesShareOneWait(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		s.startBroker(11, "").follow(0)
		began := time.Now()
		for _, finish := range s.beginCreates(100) {
			finish()
		}
		if got := time.Since(began); got != 10*time.Millisecond {
			s.t.Errorf("all take %v, want one wait of 10ms", got)
		}
	})
}

func TestBulkLoadOfDirectChangesDoesNotWait(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		s.startBroker(11, "").follow(0)
		var waiting atomic.Int32
		for _, finish := range s.beginCreates(64) {
			waiting.Add(1)
			go func() {
				finish()
				waiting.Add(-1)
			}()
			synctest.Wait()
		}
		if got := waiting.Load(); got != maxDirectWaits {
			s.t.Errorf("%d responses wait, want %d", got, maxDirectWaits)
		}
	})
}

func TestFrozenBrokerDelaysOneResponse(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a, b := s.startBroker(11, ""), s.startBroker(12, "")
		a.follow(time.Millisecond)
		a.wantWaits(60, 11, 11)
		b.follow(5 * time.Millisecond)
		a.wantWaits(15, 15)
	})
}

func TestSlowBrokerIsLeftOutUntilItIsPrompt(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a, b := s.startBroker(11, ""), s.startBroker(12, "")
		a.follow(time.Millisecond)
		delay := b.follow(80 * time.Millisecond)
		a.wantWaits(60, 60, 11, 11)
		b.wantWaits(90, 90) // its own clients still read their writes
		delay.Store(int64(400 * time.Millisecond))
		b.wantWaits(260, 11, 11)
		delay.Store(int64(5 * time.Millisecond))
		a.wantWaits(11, 15, 15)
	})
}

// TestNoResponseWaitsForABrokerThatIsFarBehind has a broker that keeps up, but has yet to fetch a change of 2,000 records.
func TestNoResponseWaitsForABrokerThatIsFarBehind(t *testing.T) {
	inSite(t, longSessions, func(s *site) {
		a, b := s.startBroker(11, ""), s.startBroker(12, "")
		a.follow(time.Millisecond)
		b.follow(30 * time.Millisecond)
		large := func(name string) *kmsg.CreateTopicsRequest {
			req := createTopics(name)
			req.Topics[0].NumPartitions = 2000
			return req
		}

		handle[*kmsg.CreateTopicsResponse](s.t, s.c, large("unawaited"))
		s.pass(2 * time.Millisecond)
		a.wantWaits(11, 40) // Once the broker has caught up, it is awaited again.

		// The client of the large change itself reads its write.
		began := time.Now()
		finish, _ := s.c.Begin(s.t.Context(), access.Caller{ClientID: "admin"}, large("awaited"))
		if _, err := finish(); err != nil || time.Since(began) != 40*time.Millisecond {
			s.t.Errorf("the large change takes %v, want 40ms: %v", time.Since(began), err)
		}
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
		a.wantWaits(11, 11)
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
