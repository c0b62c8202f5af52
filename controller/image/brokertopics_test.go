package image

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"yakt/records"
)

// The model test has too few topics for a scan to use a broker's list. Here each broker is in a small share of them,
// while topics come and go under the same names, replicas move, and ISRs name brokers that are no replicas.
func TestListsOfBrokersFindAllPartitionsAndStayShort(t *testing.T) {
	const brokers, names = 200, 1000
	random := rand.New(rand.NewPCG(1, 2))
	some := func() []int32 { return []int32{random.Int32N(brokers / 2), brokers/2 + random.Int32N(brokers/2)} }

	edit := new(Image).Edit()
	replay := func(r records.Record) { edit.Replay(r, edit.View().EndOffset()) }
	for step := range 30_000 {
		name := fmt.Sprint("t", random.IntN(names))
		topic, exists := edit.View().TopicByName(name)
		switch {
		case !exists:
			id := records.UUID{1, byte(step), byte(step >> 8)}
			replay(&records.Topic{Name: name, TopicID: id})
			for partition := range int32(2) {
				on := some()
				replay(&records.Partition{TopicID: id, PartitionID: partition, Replicas: on, ISR: on, Leader: on[0]})
			}
		case step%3 == 0:
			replay(&records.RemoveTopic{TopicID: topic.ID})
		default:
			change := records.NewPartitionChange(topic.ID, random.Int32N(2))
			change.Leader = records.NoLeader
			change.ISR = some()
			if step%4 == 0 {
				change.Leader = change.ISR[0]
			}
			if step%3 == 1 {
				change.Replicas = some()
			}
			replay(change)
		}

		if step%100 == 99 {
			checkScansOfBroker(t, edit.Image(), random.Int32N(brokers), name)
		}
	}
}

func TestUnregisteredBrokerKeepsItsListOnlyWhilePartitionsNameIt(t *testing.T) {
	edit := new(Image).Edit()
	replay := func(r records.Record) { edit.Replay(r, edit.View().EndOffset()) }
	for broker := range int32(2) {
		id, on := records.UUID{1, byte(broker)}, []int32{broker}
		replay(&records.RegisterBroker{BrokerID: broker})
		replay(&records.Topic{Name: fmt.Sprint("t", broker), TopicID: id})
		replay(&records.Partition{TopicID: id, Replicas: on, ISR: on, Leader: broker})
	}

	replay(&records.RemoveTopic{TopicID: records.UUID{1, 0}})
	for broker, want := range [][]string{nil, {"t1"}} {
		replay(&records.UnregisterBroker{BrokerID: int32(broker)})
		if got := edit.View().topics.counts.loadOf(int32(broker)).topics.sorted(); !slices.Equal(got, want) {
			t.Errorf("broker %d has the topics %q, want %q", broker, got, want)
		}
	}
}

func TestNegativeIDInAListHidesNoPartitionWithoutALeader(t *testing.T) {
	id, on := records.UUID{1}, []int32{1}
	edit := new(Image).Edit()
	edit.Replay(&records.Topic{Name: "t", TopicID: id}, 0)
	edit.Replay(&records.Partition{TopicID: id, Replicas: on, ISR: []int32{1, -1}, Leader: 1}, 1)
	edit.Replay(&records.Partition{TopicID: id, PartitionID: 1, Replicas: on, ISR: on, Leader: records.NoLeader}, 2)

	var found []int32
	edit.Image().EachLeaderless(func(_ *Topic, id int32, _ *Partition) bool {
		found = append(found, id)
		return true
	})
	if !slices.Equal(found, []int32{1}) {
		t.Errorf("found the partitions %v, want only 1", found)
	}
}

// checkScansOfBroker compares the scans for a broker with one of all partitions.
func checkScansOfBroker(t *testing.T, i *Image, broker int32, from string) {
	t.Helper()
	collect := func(into *[]string) func(*Topic, int32, *Partition) bool {
		return func(t *Topic, id int32, _ *Partition) bool {
			*into = append(*into, fmt.Sprint(t.Name, "-", id))
			return true
		}
	}

	var before, want, got, wantLeaderless, gotLeaderless []string
	i.EachPartition(func(t *Topic, id int32, p *Partition) bool {
		switch {
		case p.InISR(broker) && t.Name < from:
			collect(&before)(t, id, p)
		case p.InISR(broker):
			collect(&want)(t, id, p)
		}
		if !p.HasLeader() && p.HasReplica(broker) {
			collect(&wantLeaderless)(t, id, p)
		}
		return true
	})
	i.EachPartitionOfBrokerFrom(Place{Topic: from}, broker, collect(&got))
	i.EachLeaderlessOfBroker(broker, collect(&gotLeaderless))

	if want = append(want, before...); !slices.Equal(got, want) || !slices.Equal(gotLeaderless, wantLeaderless) {
		t.Fatalf("broker %d has %v and %v, want %v and %v", broker, got, gotLeaderless, want, wantLeaderless)
	}
	if counted := int(i.topics.counts.loadOf(broker).leaderless); counted != len(wantLeaderless) {
		t.Fatalf("broker %d counts %d partitions without a leader, want %d", broker, counted, len(wantLeaderless))
	}
	if listed := i.topics.counts.loadOf(broker).topics.len(); listed > 200 {
		t.Fatalf("the list of broker %d has %d entries", broker, listed)
	}
}
