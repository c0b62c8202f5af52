package controller

// These tests are about many brokers that leave or return at once. integration/perf measures that.

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/integration/harness/tier"
)

// steadyHeartbeat returns the heartbeat of a broker that has published the whole log, and wants no change.
func (b *brokerProcess) steadyHeartbeat() *kmsg.BrokerHeartbeatRequest {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = b.id, b.epoch, b.l.EndOffset()-1
	return req
}

// beginHeartbeat sends a heartbeat like beat, but does not wait for the response. That must not be ready.
func (b *brokerProcess) beginHeartbeat(change func(*kmsg.BrokerHeartbeatRequest)) {
	req := b.steadyHeartbeat()
	change(req)
	if _, ready := b.c.Begin(b.t.Context(), access.Caller{}, req); ready {
		b.t.Fatalf("the heartbeat of broker %d does not wait in the writer", b.id)
	}
}

func TestBrokerThatWaitsLongForItsUnfencingKeepsItsSession(t *testing.T) {
	inSite(t, nil, func(s *site) {
		b := s.newBroker(11, "")
		if err := b.register(); err != nil {
			s.t.Fatal(err)
		}

		release := s.stopPlanning()
		b.beginHeartbeat(func(*kmsg.BrokerHeartbeatRequest) {})
		s.pass(2 * testSession)
		release()

		s.pass(testSession / 4) // It sends its next heartbeat within this time.
		b.wantFenced(false)

		s.pass(testSession / 2)
		b.wantFenced(true)
	})
}

// The broker that has died last must stay in the ISR, however long the other one's last heartbeat has waited.
func TestWaitingHeartbeatKeepsTheOrderOfFencings(t *testing.T) {
	inSite(t, nil, func(s *site) {
		first, last := s.startBroker(12, ""), s.startBroker(11, "")
		release := s.stopPlanning()
		first.beginHeartbeat(func(r *kmsg.BrokerHeartbeatRequest) { r.Version, r.CordonedLogDirs = 2, [][16]byte{} })
		s.run(testSession/4, last)
		s.pass(testSession * 2 / 3)
		release()

		s.pass(testSession / 6)
		first.wantFenced(true)
		last.wantFenced(false)
	})
}

// The sessions of both brokers end while the writer stands still, as it does behind the fencings of a rack.
func TestHeartbeatCallsOffAQueuedFencingWithoutWaitingForIt(t *testing.T) {
	inSite(t, nil, func(s *site) {
		live, dead := s.startBroker(11, ""), s.startBroker(12, "")
		release := s.stopPlanning()
		s.pass(testSession + 2*tickInterval)

		if _, ready := s.c.Begin(s.t.Context(), access.Caller{}, live.steadyHeartbeat()); !ready {
			s.t.Error("the heartbeat waits in the writer")
		}
		release()
		s.pass(tickInterval)
		live.wantFenced(false)
		dead.wantFenced(true)
	})
}

// Broker 11 returns while its fencing is queued, and then dies for good, before or after 12. The writer reaches that fencing
// only after both sessions have ended.
func TestBrokerThatReturnsGetsANewPlaceAmongTheFencings(t *testing.T) {
	for _, diesLast := range []bool{true, false} {
		inSite(t, nil, func(s *site) {
			returning, other := s.startBroker(11, ""), s.startBroker(12, "")
			createOn(s.t, s.c, "orders", 11, 12)
			release := s.stopPlanning()
			s.run(testSession+time.Second, other)

			first, last := returning, other
			if diesLast {
				first, last = other, returning
			}
			for _, b := range []*brokerProcess{first, last} {
				s.pass(time.Second)
				s.c.Begin(s.t.Context(), access.Caller{}, b.steadyHeartbeat())
			}

			s.pass(testSession + time.Second)
			release()
			s.wantLastToLead(first, last)
		})
	}
}

// The run loop gets the processor only now and then. The live broker's heartbeats are read even more rarely.
func TestStarvedControllerFencesOnlyDeadBrokers(t *testing.T) {
	for _, stall := range []time.Duration{1900 * time.Millisecond, 5 * time.Second} {
		inSite(t, nil, func(s *site) {
			live, dead := s.startBroker(11, ""), s.startBroker(12, "")
			for round := 1; round <= 14; round++ {
				onLoop(s.c, func() { time.Sleep(stall) }) // virtual
				synctest.Wait()
				live.wantFenced(false)
				if round%7 == 0 {
					live.beat(nil)
				}
			}
			dead.wantFenced(true)
		})
	}
}

func TestManyStartingBrokersAreAnsweredLessOften(t *testing.T) {
	// heartbeats returns how many responses the slowest broker and all of them get in a second.
	heartbeats := func(brokers int) (fewest, all int64) {
		inSite(t, longSessions, func(s *site) {
			var stop atomic.Bool
			counts := make([]atomic.Int64, brokers)
			var starting []*brokerProcess
			for i := range counts {
				b := s.newBroker(int32(11+i), "")
				b.beats = s.t.Context()
				if err := b.register(); err != nil {
					s.t.Fatal(err)
				}
				starting = append(starting, b)
			}

			for i, b := range starting {
				go func() {
					for !stop.Load() {
						b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.CurrentMetadataOffset = -1 })
						counts[i].Add(1)
						<-time.After(10 * time.Millisecond)
					}
				}()
			}
			s.pass(time.Second)

			fewest = counts[0].Load()
			for i := range counts {
				fewest = min(fewest, counts[i].Load())
				all += counts[i].Load()
			}
			stop.Store(true)
			s.pass(time.Second)
		})
		return fewest, all
	}

	if fewest, _ := heartbeats(3); fewest < 95 {
		t.Errorf("one of three brokers got only %d responses", fewest)
	}
	if fewest, all := heartbeats(100); fewest < 15 || all > 2500 {
		t.Errorf("100 brokers got %d responses, and one of them %d", all, fewest)
	}
}

func TestFencedBrokersGetManyChangesInFewResponses(t *testing.T) {
	tier.Gate(t)
	inFleet(t, func(s *site, fleet []*fleetMember) {
		fenced := fleet[3:]
		for _, m := range fenced {
			m.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		}
		s.pass(time.Second)
		for _, m := range fenced {
			m.responses.Store(0)
		}

		s.createEachMillisecond(100)
		if s.pass(100 * time.Millisecond); behind(fleet) > 0 {
			s.t.Errorf("%d brokers are still behind", behind(fleet))
		}
		for _, m := range fenced {
			if n := m.responses.Load(); n > 12 {
				s.t.Fatalf("broker %d got 100 changes in %d responses", m.id, n)
			}
		}
	})
}

// The successors give their proofs only after all have been checked once in vain.
func TestWholeRackIsFencedBeforeItsSessionsEnd(t *testing.T) {
	inSite(t, nil, func(s *site) {
		successors := []*brokerProcess{s.startBroker(100, "second"), s.startBroker(101, "third")}
		var rack []*brokerProcess
		topic := kmsg.CreateTopicsRequestTopic{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1}
		for i := range int32(50) {
			rack = append(rack, s.startBroker(11+i, "failing"))
			topic.ReplicaAssignment = append(topic.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: []int32{11 + i, 100, 101}})
		}
		req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
		handle[*kmsg.CreateTopicsResponse](s.t, s.c, req)

		for _, b := range rack {
			b.crash()
		}
		rack[len(rack)-1].wantFenced(false)

		for _, successor := range successors {
			successor.beat(nil)
			successor.beat(nil)
		}
		s.pass(time.Second / 2)
		for _, b := range rack {
			b.wantFenced(true)
		}
	})
}

// The fencing of 11 waits in the writer when the first successor of 12 gives its proof. So the partitions of 12 are searched
// only at its own turn, and without any record in between, because 11 has returned.
func TestCrashedBrokerBehindAnotherOneNeedsAllItsProofs(t *testing.T) {
	inSite(t, nil, func(s *site) {
		ahead, behind := s.startBroker(11, "failing"), s.startBroker(12, "failing")
		early, late := s.startBroker(13, "other"), s.startBroker(14, "other")
		createOn(s.t, s.c, "orders", 12, 13, 14)
		s.run(time.Second, ahead, behind, early, late) // The periodic tasks of a new term write their records.

		release := s.stopPlanning()
		s.pass(tickInterval)
		ahead.crash()
		behind.crash()
		early.beat(nil)
		early.beat(nil)
		s.pass(2 * tickInterval)
		ahead.connect()
		release()
		s.pass(2 * tickInterval)
		behind.wantFenced(false)

		s.run(2*time.Second, early, late)
		s.pass(2 * tickInterval)
		behind.wantFenced(true)
	})
}
