package controller

// These tests check who gets records after a restore.

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/observers"
	"yakt/controller/report"
	"yakt/records"
)

func TestRestoreOfTheNewestLogKeepsBrokersAndLeaders(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.copyOfLog())
		s.wantFollowers("after the restore", 101, 102, 103)
		s.wantOpen("after all have followed", false)
		s.wantLeader(101)

		s.addBroker(104)
		s.wantFollowers("beside a new broker", 101, 102, 103, 104)
	})
}

func TestLeaderStaysIfItsHeartbeatOvertakesItsFirstFetch(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.copyOfLog())
		for _, b := range s.brokers {
			b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset = b.end.EndOffset - 1 })
			b.copyLog()
		}
		s.pass(2 * time.Second) // This is the time between two heartbeats of Apache's broker.

		s.wantFollowers("after the restore", 101, 102, 103)
		s.wantLeader(101)
	})
}

func TestNoBrokerFollowsUntilEachUnfencedOneHasShownItsLog(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.copyOfLog())
		s.brokers[2].down = true
		s.brokers[2].losePower()
		s.wantFollowers("while broker 103 is unfenced")
		if condition := s.c.BrokerStatuses()[101].Condition; condition == report.Lagging {
			s.t.Errorf("a broker that only waits is %s", condition)
		}

		s.runFor(10 * time.Second)
		s.wantFollowers("once it is fenced", 101, 102)
		s.wantOpen("while it is away", true)
	})
}

// The review has nothing to do without partitions, so only the admission waits here.
func TestNoBrokerFollowsAloneInAClusterWithoutTopics(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		deletion := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"orders"}}
		handle[*kmsg.DeleteTopicsResponse](s.t, s.c, deletion)
		s.restore(s.copyOfLog())
		s.brokers[2].down = true
		s.wantFollowers("while broker 103 is unfenced")
	})
}

func TestBrokerThatIsAheadHoldsAllForASecondRestore(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.brokers[0].down = true // It misses the lost change, and so is not ahead.
		older := s.loseTopic()
		newer := s.copyOfLog()
		s.brokers[0].down = false

		s.restore(older)
		s.wantFollowers("after the restore of the older log")
		s.brokers[1].down, s.brokers[2].down = true, true
		s.runFor(20 * time.Second)
		s.failOver()
		s.wantFollowers("after those that were ahead have stopped")
		if loss := s.c.Image().Loss(); !slices.Equal(loss.Ahead, []int32{102, 103}) || loss.Newest == nil {
			s.t.Errorf("the loss is %+v, want the brokers 102 and 103 in it", loss)
		}

		s.brokers[1].down, s.brokers[2].down = false, false
		s.restore(newer)
		s.wantFollowers("after the second restore", 101, 102, 103)
		s.wantLeader(101)
	})
}

func TestConsentNeverServesABrokerThatIsAhead(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.brokers[0].down = true
		older := s.loseTopic()
		s.brokers[0].down = false
		s.restore(older)
		s.runFor(time.Second)

		s.brokers[1].discardLog()
		s.addBroker(104)
		s.wantFollowers("before the consent")
		s.acceptLoss()
		s.wantFollowers("after the consent", 101, 102, 104)
		s.brokers[2].discardLog()
		s.wantFollowers("after the last reset", 101, 102, 103, 104)
	})
}

func TestLateBrokerThatIsAheadWaitsAlone(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		late := s.brokers[2]
		s.brokers[0].down, s.brokers[1].down = true, true
		older := s.loseTopic()
		s.brokers[0].down, s.brokers[1].down, late.down = false, false, true
		late.losePower()
		s.restore(older)
		s.runFor(15 * time.Second)

		late.down = false
		s.wantFollowers("after the return of broker 103", 101, 102)
		s.wantLeader(101)
		late.discardLog()
		s.wantFollowers("after its reset without consent", 101, 102)
	})
}

func TestBrokerWithoutALogWaitsUntilTheLossCloses(t *testing.T) {
	for name, closeLoss := range map[string]func(*lossSite){
		"consent": (*lossSite).acceptLoss,
		"return":  func(s *lossSite) { s.brokers[2].down = false },
		"unregistration": func(s *lossSite) {
			handle[*kmsg.UnregisterBrokerResponse](s.t, s.c, &kmsg.UnregisterBrokerRequest{BrokerID: 103})
		},
	} {
		inLossSite(t, func(s *lossSite) {
			s.brokers[2].down = true
			s.brokers[2].losePower()
			s.runFor(15 * time.Second)
			s.restore(s.copyOfLog())
			added := s.addBroker(104)
			s.wantFollowers("before the "+name, 101, 102)

			closeLoss(s)
			s.runFor(time.Second)
			if s.wantOpen("after the "+name, false); !added.follows {
				s.t.Errorf("the new broker waits after the %s", name)
			}
		})
	}
}

func TestConsentEndsTheWaitForABrokerThatNeverFetches(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.copyOfLog())
		mute := s.brokers[2]
		mute.down = true
		for range 3 {
			mute.beat(nil)
			s.wantFollowers("while broker 103 only sends heartbeats")
		}
		mute.beat(nil)
		s.acceptLoss()
		s.wantFollowers("after the consent", 101, 102)
	})
}

func TestSnapshotsAreWithheldFromBrokersButNotFromBackups(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.loseTopic())
		s.runFor(time.Second)
		id, err := s.l.snapshot()
		if err != nil {
			s.t.Fatal(err)
		}

		load := func(from access.Caller, replica int32) error {
			_, epoch := s.c.Leader()
			asked := kmsg.FetchSnapshotRequestTopicPartition{CurrentLeaderEpoch: epoch}
			asked.SnapshotID.EndOffset, asked.SnapshotID.Epoch = id.EndOffset, id.Epoch
			req := &kmsg.FetchSnapshotRequest{ReplicaID: replica, MaxBytes: 100, Topics: []kmsg.FetchSnapshotRequestTopic{
				{Topic: "__cluster_metadata", Partitions: []kmsg.FetchSnapshotRequestTopicPartition{asked}},
			}}
			resp, err := s.c.Handle(s.t.Context(), from, req)
			if err != nil {
				s.t.Fatal(err)
			}
			return kerr.ErrorForCode(resp.(*kmsg.FetchSnapshotResponse).Topics[0].Partitions[0].ErrorCode)
		}
		for _, replica := range []int32{101, 200} {
			if err := load(kafkaNode, replica); err != kerr.SnapshotNotFound {
				s.t.Errorf("broker %d gets %v", replica, err)
			}
		}
		if err := load(access.Caller{ClientID: observers.CommandClientID}, -1); err != nil {
			s.t.Errorf("a backup gets %v", err)
		}
	})
}

func TestLeftoverOfAnEarlierLossHoldsNobody(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.loseTopic())
		s.runFor(time.Second)
		s.acceptLoss()
		s.brokers[0].discardLog()
		s.brokers[1].discardLog()
		s.wantFollowers("after the first loss", 101, 102)

		s.restore(s.copyOfLog())
		s.wantFollowers("after the second restore", 101, 102)
		s.startOn(s.copyOfLog())
		s.wantFollowers("after a restart of all voters", 101, 102)
		if s.c.Image().Loss().Limit != nil {
			s.t.Error("the leftover has revealed another loss")
		}
	})
}

// The header of a broker's own snapshot has no continuations.
func TestRestoreFromABrokersSnapshotKnowsEarlierLosses(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.copyOfLog())
		s.wantFollowers("after the restore", 101, 102, 103)
		first := *s.c.Image().ContinuationAfter(0)

		snapshot := new(image.Image).Edit()
		for r := range s.c.Image().Records() {
			snapshot.Replay(r, 0)
		}
		if got := snapshot.Image().Continuations(); !slices.Equal(got, []records.Continuation{first}) {
			s.t.Errorf("the snapshot has the continuations %+v, want %+v", got, first)
		}
	})
}

func TestLossIsAcceptedOnANearlyFullDisk(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		s.restore(s.loseTopic())
		s.l.nearlyFull.Store(true)
		s.acceptLoss()
		for _, b := range s.brokers {
			b.discardLog()
		}
		s.wantFollowers("after the consent and the resets", 101, 102, 103)
	})
}

func TestNewPartitionBeginsAboveTheLostEpochs(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		older := s.copyOfLog()
		var highest int32
		for range 2 { // The older log knows nothing of these restores.
			s.restore(s.copyOfLog())
			s.wantFollowers("after a restore", 101, 102, 103)
			highest = s.partition().LeaderEpoch
		}

		s.restore(older)
		s.runFor(2 * time.Second)
		s.create("new")
		topic, _ := s.c.Image().TopicByName("new")
		if p, _ := topic.Partition(0); p.LeaderEpoch <= highest {
			s.t.Errorf("the new partition has the leader epoch %d, but logs may have %d", p.LeaderEpoch, highest)
		}
	})
}

func TestBrokerThatWasStartingAtTheLossDoesNotPassForAFollower(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		older := s.copyOfLog()
		for range 20 { // The lost log ends after the next registration.
			s.loseTopic()
		}
		starting := s.brokers[2]
		starting.down = true
		s.restore(older)
		s.runFor(12 * time.Second)

		starting.brokerProcess = s.newBroker(103, "")
		starting.start()
		if starting.epoch >= starting.end.EndOffset {
			s.t.Fatalf("the broker registers at %d, want an offset within its log, which ends at %d", starting.epoch, starting.end.EndOffset)
		}
		starting.down = false
		s.wantFollowers("after its registration")
		if loss := s.c.Image().Loss(); loss.Followed || !loss.Lists(103) {
			s.t.Errorf("the loss is %+v, want it to list broker 103, and nobody to follow", loss)
		}
	})
}

// The older log knows nothing of a restore that the brokers have followed, so each election raises the epochs first.
func TestPreviewHasOneChangeForEachElection(t *testing.T) {
	inLossSite(t, func(s *lossSite) {
		older := s.copyOfLog()
		s.restore(older)
		s.wantFollowers("after the first restore", 101, 102, 103)
		s.restore(older)
		s.runFor(2 * time.Second)
		s.acceptLoss()
		for _, b := range s.brokers {
			b.discardLog()
		}
		s.wantFollowers("after the resets", 101, 102, 103)

		const includeEmpty = true
		req := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
		preview, err := s.c.Preview(s.t.Context(), access.Caller{}, s.c.ElectionsAfterRestore(req, includeEmpty))
		if err != nil {
			s.t.Fatal(err)
		}
		orders, _ := preview.After().TopicByName("orders")
		if p, _ := orders.Partition(0); p.Leader != 101 {
			s.t.Errorf("the preview is %+v, want the election of broker 101", preview)
		}
	})
}
