package controller

// These tests have voters that start on older volumes, and brokers that only seem to show that.

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func TestBrokerThatIsAheadRevealsOlderVolumes(t *testing.T) {
	for name, lostElections := range map[string]int{"the same epoch": 0, "a later epoch": 3} {
		inLossSite(t, func(s *lossSite) {
			older := s.copyOfLog()
			for range lostElections {
				s.failOver()
				s.runFor(time.Second)
			}
			lostIDs, err := s.brokers[0].producerIDs()
			if err != nil {
				s.t.Fatal(err)
			}
			s.loseTopic()
			lostEpoch := s.partition().LeaderEpoch

			s.startOn(older)
			if _, err := s.brokers[0].producerIDs(); err == nil {
				s.t.Errorf("%s: a broker gets producer ids before it has shown its log", name)
			}
			s.wantFollowers(name + ": on the older volumes")
			if ids, err := s.brokers[0].producerIDs(); err != nil || ids < lostIDs+1<<32 {
				s.t.Errorf("%s: the producer ids begin at %d after %d: %v", name, ids, lostIDs, err)
			}
			if p := s.partition(); !s.c.Image().Restore().AwaitsLogs(&p) || p.LeaderEpoch < lostEpoch+1_000_000 {
				s.t.Errorf("%s: the partition is %+v, want it to await the logs", name, p)
			}

			offset := s.c.Image().Loss().Offset
			s.startOn(s.copyOfLog())
			s.wantFollowers(name + ": after a restart")
			s.acceptLoss()
			s.wantFollowers(name + ": after the consent")
			for _, b := range s.brokers {
				b.discardLog()
			}
			s.wantFollowers(name+": after the resets", 101, 102, 103)
			if again := s.c.Image().Loss().Offset; again != offset {
				s.t.Errorf("%s: the loss at offset %d has begun again at %d", name, offset, again)
			}
		})
	}
}

func TestLeaderShrinksNoISRWhileOlderVolumesMayBeUnrevealed(t *testing.T) {
	for name, test := range map[string]struct {
		fetchFirst []int // indexes of brokers; the first one leads, and has no lost record
		want       error
	}{
		"before its own Fetch":    {nil, kerr.NotController},
		"after a witness's Fetch": {[]int{0, 1}, kerr.NotController},
		"with no sign of a loss":  {[]int{0}, nil},
	} {
		inLossSite(t, func(s *lossSite) {
			leader := s.brokers[0]
			leader.down = true
			s.startOn(s.loseTopic())
			for _, i := range test.fetchFirst {
				s.brokers[i].copyLog()
			}

			topic, _ := s.c.Image().TopicByName("orders")
			err := leader.shrinkISR(topic.ID, s.partition())
			if isr := s.partition().ISR; err != test.want || (len(isr) == 1) != (test.want == nil) {
				s.t.Errorf("%s: the answer is %v, want %v; the ISR is %v", name, err, test.want, isr)
			}
		})
	}
}

func TestWitnessCountsAlthoughItDiscardsItsLogAtOnce(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.startOn(s.loseTopic())
		s.brokers[0].copyLog()
		for _, b := range s.brokers {
			b.discardLog()
		}
		s.wantFollowers("after the resets")
		s.wantOpen("after the resets", true)
	})
}

func TestAbsentBrokerIsAheadAlthoughTheLogHasReachedItsPosition(t *testing.T) {
	for laterRestores := range 3 {
		inLossSite(t, func(s *lossSite) {
			older := s.copyOfLog()
			s.failOver()
			for range 4 {
				s.loseTopic()
			}
			absent := s.brokers[2]
			absent.down = true

			s.startOn(older) // It leads the epoch of the lost failover.
			s.runFor(4 * time.Second)
			s.acceptLoss()
			s.brokers[0].discardLog()
			s.brokers[1].discardLog()
			for s.l.EndOffset() <= absent.end.EndOffset {
				s.loseTopic()
			}
			for range laterRestores {
				s.restore(s.copyOfLog())
				s.runFor(15 * time.Second) // The session of the absent broker ends.
			}

			absent.down = false
			s.wantFollowers(fmt.Sprintf("after %d more restores and its return", laterRestores), 101, 102)
		})
	}
}

func TestWitnessStaysAheadAlthoughTheLogReachesItsPositionBeforeTheLossBegins(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		older := s.copyOfLog()
		s.failOver()
		s.loseTopic()
		witness := s.brokers[0]

		s.startOn(older) // It leads the epoch of the lost failover.
		witness.copyLog()
		for s.l.EndOffset() <= witness.end.EndOffset {
			s.create(fmt.Sprint("other-", s.l.EndOffset()))
		}
		s.brokers[1].down, s.brokers[2].down = true, true
		s.runFor(4 * time.Second)

		s.startOn(s.copyOfLog())
		s.acceptLoss()
		s.wantFollowers("after a restart and the consent")
	})
}

func TestVolumesFromJustAfterARestoreAreRevealed(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.copyOfLog())
		awaitsAll := s.copyOfLog()
		s.wantFollowers("after the restore", 101, 102, 103)
		lostIDs, err := s.brokers[0].producerIDs()
		if err != nil {
			s.t.Fatal(err)
		}
		s.loseTopic()
		lostEpoch := s.partition().LeaderEpoch

		s.startOn(awaitsAll)
		s.wantFollowers("on the older volumes")
		if ids, err := s.brokers[0].producerIDs(); err != nil || ids < lostIDs+1<<32 {
			s.t.Errorf("the producer ids begin at %d after %d: %v", ids, lostIDs, err)
		}
		if p := s.partition(); p.LeaderEpoch < lostEpoch+1_000_000 {
			s.t.Errorf("the leader epoch is %d after %d", p.LeaderEpoch, lostEpoch)
		}
	})
}

func TestLeftoverOfOlderVolumesIsNotTruncatedAfterARestore(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		older := s.loseTopic()
		leftover := s.brokers[2]
		leftover.down = true
		s.startOn(older)
		s.runFor(4 * time.Second)
		s.restore(s.copyOfLog())
		s.acceptLoss()
		s.runFor(4 * time.Second)

		// A broker that has just started does not know its high watermark.
		_, epoch := s.c.Leader()
		req := fetchRequest(18, epoch, leftover.end.EndOffset, leftover.end.Epoch)
		req.ReplicaState.ID, req.Topics[0].Partitions[0].HighWatermark = leftover.id, -1
		if _, err := s.c.Handle(s.t.Context(), leftover.raftClient(), req); err != nil {
			s.t.Fatal(err)
		}
		isAhead := func(log report.ShownLog) bool { return log.Broker == leftover.id && log.Ahead }
		if shown := s.c.ShownLogs(); !slices.ContainsFunc(shown, isAhead) {
			s.t.Errorf("the logs are %+v, want that of broker 103 to be ahead", shown)
		}
	})
}

func TestLateWitnessTakesNoPartitionOffline(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		late := s.brokers[2]
		s.brokers[0].down, s.brokers[1].down = true, true
		older := s.loseTopic()
		s.brokers[0].down, s.brokers[1].down, late.down = false, false, true
		late.losePower()
		s.startOn(older)
		s.runFor(15 * time.Second)

		late.down = false
		s.wantFollowers("after the return of broker 103", 101, 102)
		s.wantOpen("after the return of broker 103", true)
		s.wantLeader(101)
	})
}

func TestOnlyAWitnessBeginsALoss(t *testing.T) {
	farAhead := func(s *lossSite, id int32) *copyingBroker {
		_, epoch := s.c.Leader()
		return &copyingBroker{brokerProcess: s.newBroker(id, ""), end: records.SnapshotID{EndOffset: 1_000_000, Epoch: epoch}}
	}
	for name, act := range map[string]func(*lossSite){
		"a restart of all voters": func(s *lossSite) { s.startOn(s.copyOfLog()) },
		"a clone":                 func(s *lossSite) { farAhead(s, 101).copyLog() },
		"a clone that is first after a restart": func(s *lossSite) {
			s.startOn(s.copyOfLog())
			farAhead(s, 101).copyLog()
		},
		"a clone of a stopped broker, after a failover": func(s *lossSite) {
			s.brokers[2].down = true
			served := s.c.ServedBrokers()
			s.startOn(s.copyOfLog())
			s.c.RecordServed(served)
			farAhead(s, 103).copyLog()
		},
		"an unknown broker that tries to register": func(s *lossSite) {
			stray := farAhead(s, 200)
			stray.copyLog()
			if err := stray.register(); err != kerr.BrokerNotAvailable {
				s.t.Errorf("its registration ends with %v", err)
			}
			stray.copyLog()
		},
		"an unknown broker that registers before it fetches": func(s *lossSite) {
			stray := farAhead(s, 200)
			if err := stray.register(); err != nil {
				s.t.Fatal(err)
			}
			stray.copyLog()
		},
		"a broker that was away for long": func(s *lossSite) {
			s.brokers[2].down = true
			s.loseTopic()
			s.startOn(s.copyOfLog())
			if _, err := s.l.snapshot(); err != nil {
				s.t.Fatal(err)
			}
			s.brokers[2].down = false
		},
		"a broker that is ahead of a migration": func(s *lossSite) {
			s.brokers[1].down = true
			older := s.loseTopic()
			s.brokers[1].down = false
			s.continueFrom(older, (*image.Image).AfterMigration)
		},
	} {
		inLossSite(t, func(s *lossSite) {
			act(s)
			s.runFor(5 * time.Second)
			if loss := s.c.Image().Loss(); loss != nil || !s.brokers[1].follows {
				s.t.Errorf("%s: the loss is %+v, and broker 102 follows: %v", name, loss, s.brokers[1].follows)
			}
		})
	}
}
