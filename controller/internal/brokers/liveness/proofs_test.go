package liveness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// crashSite has the brokers 0 to 4, of which 0 has crashed, and two topics.
type crashSite struct {
	*Tracker
	edit *image.Edit
	// searches counts the checks that have read the partitions.
	searches int
}

const siteBrokers, siteTopics, sitePartitions = 5, 2, 3

func newCrashSite() *crashSite {
	now := time.UnixMilli(0)
	s := &crashSite{Tracker: New(Config{Clock: func() time.Time { return now }}), edit: new(image.Image).Edit()}
	s.replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)})
	for id := range int32(siteBrokers) {
		s.replay(&records.RegisterBroker{BrokerID: id, BrokerEpoch: 1})
		s.ensureRecord(id).process = &process{id: id, epoch: 1}
	}
	s.brokers[0].process.crashedAt = 2

	for topic := range siteTopics {
		s.replay(&records.Topic{Name: fmt.Sprint("topic-", topic), TopicID: records.UUID{7, byte(topic)}})
		for partition := range sitePartitions {
			s.setPartition(topic, partition, []int32{0, 1, 2}, nil)
		}
	}
	return s
}

func (s *crashSite) replay(r records.Record) { s.edit.Replay(r, s.edit.View().EndOffset()) }

func (s *crashSite) setPartition(topic, partition int, isr, elr []int32) {
	s.replay(&records.Partition{
		TopicID: records.UUID{7, byte(topic)}, PartitionID: int32(partition),
		Replicas: []int32{0, 1, 2, 3, 4}, Directories: make([]records.UUID, siteBrokers),
		Leader: isr[0], ISR: isr, EligibleLeaderReplicas: elr,
	})
}

func (s *crashSite) setProof(id int32, hasProof bool) {
	p := s.brokers[id].process
	p.connections = nil
	if hasProof {
		proof := &connection{opened: 1, provenAlive: 3, proofArrived: s.cfg.Clock(), namesEpoch: true}
		p.connections = map[<-chan struct{}]*connection{make(chan struct{}): proof}
	}
}

func (s *crashSite) view() *plan.View {
	survivors := func(id int32, epoch int64) map[int32]int64 {
		s.searches++
		return s.survivors(id, epoch)
	}
	return &plan.View{Image: s.edit.View(), Settings: new(plan.Settings), Crashed: s.crashed, Survivors: survivors}
}

func TestRepeatedChecksOfSuccessorsAgreeWithAFullSearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s := newCrashSite()
	verdicts := map[bool]int{}
	for step := range 5000 {
		broker := 1 + random.Int32N(siteBrokers-1)
		switch random.IntN(5) {
		case 0:
			s.setProof(broker, random.IntN(3) > 0)
		case 1:
			const fenced, unfenced = 1, -1
			flag := []int8{fenced, unfenced, unfenced, unfenced}[random.IntN(4)]
			s.replay(&records.BrokerRegistrationChange{BrokerID: broker, BrokerEpoch: 1, Fenced: flag})
		default:
			var ids []int32
			for _, id := range random.Perm(siteBrokers) {
				ids = append(ids, int32(id))
			}
			inSync := 1 + random.IntN(3)
			s.setPartition(random.IntN(siteTopics), random.IntN(sitePartitions), ids[:inSync], ids[inSync:3])
		}

		got := s.awaitedSuccessors(s.view(), 0, 1)
		want, _ := plan.AwaitedSuccessors(s.view(), 0, image.Place{})
		if (got == nil) != (want == nil) {
			t.Fatalf("at step %d the check awaits %v, but a full search %v", step, got, want)
		}
		verdicts[want == nil]++
	}
	if verdicts[true] < 500 || verdicts[false] < 500 {
		t.Errorf("the verdicts are %v, expected many of both", verdicts)
	}
}

// TestSuccessorWithoutAnyRequestIsAwaited prevents a crash of the controller over a broker of which it knows nothing yet.
func TestSuccessorWithoutAnyRequestIsAwaited(t *testing.T) {
	s := newCrashSite()
	delete(s.brokers, 1)
	s.setProof(2, true)
	for range 2 {
		if awaited := s.awaitedSuccessors(s.view(), 0, 1); !slices.Equal(awaited, []int32{1}) {
			t.Errorf("%v are awaited, expected broker 1", awaited)
		}
	}
}

func TestPartitionsAreNotSearchedAgainWhileTheSameProofIsMissing(t *testing.T) {
	s := newCrashSite()
	for _, nextProof := range []int32{1, 2} {
		for range 10 {
			if s.awaitedSuccessors(s.view(), 0, 1) == nil {
				t.Fatalf("nobody is awaited, expected broker %d", nextProof)
			}
		}
		s.setProof(nextProof, true)
	}
	if awaited := s.awaitedSuccessors(s.view(), 0, 1); awaited != nil || s.searches != 3 {
		t.Errorf("%v are awaited after %d searches, expected nobody after 3", awaited, s.searches)
	}
}
