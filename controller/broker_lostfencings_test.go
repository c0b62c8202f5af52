package controller

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// loseNextBatch blocks the log until lose is called. The log then refuses the first batch that has waited, as raft does
// during a transfer of leadership that fails, and so drops those that follow it. The node stays the active controller.
func (l *fakeLog) loseNextBatch() (lose func()) {
	block := make(chan struct{})
	l.work <- func() { <-block }
	l.hook(func(records.Batch) error {
		l.hook(nil, nil)
		return errors.New("a transfer of leadership is in progress")
	}, nil)
	return func() { close(block) }
}

// TestEarlyFencingDoesNotRestOnLostRecords lets 12 lose power. While its fencing is in flight, 11 crashes and seems to
// need no successor. Then the log loses that fencing, so 12 is back in the ISRs, and 11 must not leave them to it.
// The sizes decide whether the early fencing is by then queued, planned and postponed, or between two steps.
func TestEarlyFencingDoesNotRestOnLostRecords(t *testing.T) {
	for _, stepRecords := range []int{11, 14, 21, 100} {
		for _, maxBatch := range []int{0, 600, 1000} {
			t.Run(fmt.Sprintf("steps of %d, batches of %d", stepRecords, maxBatch), func(t *testing.T) {
				sizes := func(cfg *Config) { cfg.Settings.StepRecords, cfg.MaxBatch = stepRecords, maxBatch }
				inSite(t, sizes, loseFencingBeforeACrash)
			})
		}
	}
}

func loseFencingBeforeACrash(s *site) {
	whole, emptied := s.startFollower(11, ""), s.startFollower(12, "")
	createOn(s.t, s.c, "orders", 11, 12)
	emptied.losePower()
	s.run(testSession-time.Second, whole)

	lose := s.l.loseNextBatch()
	s.pass(time.Second + 2*tickInterval)
	whole.crash()
	lose()
	s.pass(time.Second)

	topic, _ := s.c.Image().TopicByName("orders")
	for id := range int32(outagePartitions) {
		if p, _ := topic.Partition(id); p.Leader == 12 {
			s.t.Errorf("partition %d has gone to the broker that died first: %+v", id, p)
		}
	}

	s.pass(2 * testSession)
	emptied.restart()
	s.wantLeader(records.NoLeader)
	whole.restart()
	s.wantLeader(11)
}

// TestOrderOfDeathsOutlastsAFullDisk lets 12 and then 11 lose power, while the log refuses all batches until both
// sessions have run out. Whatever else would have ended the first session is lost too.
func TestOrderOfDeathsOutlastsAFullDisk(t *testing.T) {
	for name, meanwhile := range map[string]func(*site){
		"only fencings": func(*site) {},
		"an unregistration": func(s *site) {
			unregister := func(v *plan.View) plan.Result {
				return plan.UnregisterBroker(v, &kmsg.UnregisterBrokerRequest{BrokerID: 12})
			}
			onLoop(s.c, func() { s.c.writer.Schedule(&writer.Operation{Name: "UnregisterBroker", Plan: unregister}) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				last, first := s.startFollower(11, ""), s.startFollower(12, "")
				createOn(s.t, s.c, "orders", 11, 12)
				first.losePower()
				s.run(3*time.Second, last)
				last.losePower()

				var refused atomic.Int32
				s.l.hook(func(records.Batch) error {
					refused.Add(1)
					return syscall.ENOSPC
				}, nil)
				s.pass(time.Second)
				meanwhile(s)
				s.pass(testSession + time.Second)
				if n := refused.Load(); n > 20 {
					s.t.Errorf("the full disk has refused %d batches, want only a few attempts", n)
				}

				s.l.hook(nil, nil)
				s.pass(2 * time.Second)
				first.wantFenced(true)
				last.wantFenced(true)
				if expired := s.c.Metrics().Expired; expired != 2 {
					s.t.Errorf("%d expired sessions, want 2", expired)
				}

				first.restart()
				s.wantLeader(records.NoLeader)
				last.restart()
				s.wantLeader(11)
			})
		})
	}
}

// TestQueuedExpiryDoesNotOvertakeALostOne has the fencing of 12 in flight, and that of 11 in the queue behind it.
func TestQueuedExpiryDoesNotOvertakeALostOne(t *testing.T) {
	fillsAllFlights := func(cfg *Config) { cfg.Settings.StepRecords = outagePartitions/writer.MaxInFlight + 1 }
	inSite(t, fillsAllFlights, func(s *site) {
		last, first := s.startFollower(11, ""), s.startFollower(12, "")
		createOn(s.t, s.c, "orders", 11, 12)
		first.losePower()
		s.run(time.Second, last)
		last.losePower()
		s.pass(testSession - time.Second - 2*tickInterval)

		lose := s.l.loseNextBatch()
		s.pass(2 * time.Second)
		lose()
		s.pass(2 * time.Second)

		first.restart()
		s.wantLeader(records.NoLeader)
		last.restart()
		s.wantLeader(11)
	})
}

// TestLostUnregistrationFreesNoBrokerID lets another process register before the next tick.
func TestLostUnregistrationFreesNoBrokerID(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.startFollower(11, "")
		lose := s.l.loseNextBatch()
		lose()
		handle[*kmsg.UnregisterBrokerResponse](s.t, s.c, &kmsg.UnregisterBrokerRequest{BrokerID: 11})
		s.pass(0)

		if err := s.newBroker(11, "").register(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			s.t.Errorf("the second process gets %v, expected DUPLICATE_BROKER_REGISTRATION", err)
		}
	})
}
