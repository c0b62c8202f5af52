package plan

import (
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

func init() {
	// failover: forgets the deferred assignments, as a change of the active controller does.
	storyCommands["failover"] = func(s *story, _ *datadriven.TestData) string {
		clear(s.sessions.deferred)
		return ""
	}
}

// replacedDisk returns a story in which broker 2 was the last leader of all partitions of a topic, and
// has returned with a new disk. Broker 1 has the other replicas, and runs.
func replacedDisk(t *testing.T, partitions int32) (*story, records.UUID) {
	s := newStory(t)
	s.startBrokers(2)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: partitions, ReplicationFactor: 2}}
	request(s, CreateTopics, create)
	request(s, FenceBroker, 1)
	request(s, FenceBroker, 2)

	registration := s.registration(2)
	registration.IncarnationID = incarnation("second")
	registration.LogDirs = [][16]byte{dirID("new")}
	request(s, RegisterBroker, registration)
	s.do(s.heartbeat(1, nil))
	s.do(s.heartbeat(2, nil))

	topic, _ := s.image.TopicByName("orders")
	return s, topic.ID
}

// reportNewReplicas sends one request of broker 2, and returns the assignments that the broker has yet
// to make. Like Kafka's broker, it always sends the first of them.
func reportNewReplicas(s *story, topic records.UUID, waiting []int32) []int32 {
	sent := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: topic}
	for _, id := range waiting[:min(len(waiting), fullRequestAssignments)] {
		sent.Partitions = append(sent.Partitions, kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: id})
	}
	b, _ := s.image.Broker(2)
	req := &kmsg.AssignReplicasToDirsRequest{BrokerID: b.ID, BrokerEpoch: b.Epoch}
	req.Directories = []kmsg.AssignReplicasToDirsRequestDirectory{
		{ID: dirID("new"), Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{sent}},
	}

	resp := request(s, AssignReplicasToDirs, req).Response.(*kmsg.AssignReplicasToDirsResponse)
	if resp.ErrorCode != 0 {
		return waiting
	}
	var done []int32
	for _, p := range resp.Directories[0].Topics[0].Partitions {
		if p.ErrorCode == 0 {
			done = append(done, p.Partition)
		}
	}
	return without(waiting, done...)
}

func TestManyDeferredAssignmentsHoldUpNoOthers(t *testing.T) {
	const partitions = fullRequestAssignments + 10
	s, topic := replacedDisk(t, partitions)
	var waiting []int32
	for id := range int32(partitions) {
		waiting = append(waiting, id)
	}

	for range 3 {
		waiting = reportNewReplicas(s, topic, waiting)
	}
	if offline := s.image.NumLeaderless(); offline != partitions {
		t.Fatalf("%d partitions are offline, expected all %d", offline, partitions)
	}

	// An election accepts only the new replicas that the controller has heard of.
	request(s, ElectLeaders, &kmsg.ElectLeadersRequest{ElectionType: electionTypeUnclean})
	s.image.EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
		if dir, _ := p.Directory(2); p.Leader != 1 || dir != dirID("new") {
			t.Fatalf("partition %d is %+v, expected leader 1 and the new directory", id, *p)
		}
		return true
	})
}

func TestOperatorCanElectANewReplica(t *testing.T) {
	s, topic := replacedDisk(t, 1)
	reportNewReplicas(s, topic, []int32{0})
	partition := func() image.Partition {
		orders, _ := s.image.Topic(topic)
		p, _ := orders.Partition(0)
		return p
	}

	at := goals.Partition{Topic: topic}
	choice := goals.Choice{Change: goals.Change{Partition: at, Epoch: partition().PartitionEpoch, Leader: 2}}
	req := &kmsg.ElectLeadersRequest{ElectionType: electionTypeUnclean}
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
	s.do(func(v *View) Result { return ElectChosen(v, req, map[goals.Partition]goals.Choice{at: choice}) })

	p := partition()
	if dir, _ := p.Directory(2); p.Leader != 2 || dir != dirID("new") || p.RecoveryState != image.Recovering {
		t.Errorf("the partition is %+v, expected that broker 2 recovers it in the new directory", p)
	}
}

// TestNewReplicaLosesItsClaimWhileItsLeaderShutsDown reports the new replica between two steps of a controlled
// shutdown. The partition still has a leader then, so the assignment is accepted, but that leader cannot stay.
func TestNewReplicaLosesItsClaimWhileItsLeaderShutsDown(t *testing.T) {
	s := newStory(t)
	s.startBrokers(2)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 1, ReplicationFactor: 2}}
	create.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}}
	request(s, CreateTopics, create)
	topic, _ := s.image.TopicByName("orders")

	// Broker 2 is eligible, and has restarted cleanly without the disk of its replica.
	eligible := records.NewPartitionChange(topic.ID, 0)
	eligible.Leader = 1
	eligible.ISR = []int32{1}
	eligible.EligibleLeaderReplicas = []int32{2}
	second, _ := s.image.Broker(2)
	withoutDisk := &records.BrokerRegistrationChange{BrokerID: 2, BrokerEpoch: second.Epoch, LogDirs: []records.UUID{dirID("new")}}
	first, _ := s.image.Broker(1)
	shuttingDown := &records.BrokerRegistrationChange{BrokerID: 1, BrokerEpoch: first.Epoch, InControlledShutdown: 1}
	s.do(func(*View) Result { return Result{Records: []records.Record{eligible, withoutDisk, shuttingDown}} })

	reportNewReplicas(s, topic.ID, []int32{0})
	request(s, FenceBroker, 1)

	topic, _ = s.image.TopicByName("orders")
	if p, _ := topic.Partition(0); p.Leader == 2 {
		t.Errorf("the empty replica leads: %+v", p)
	}
}
