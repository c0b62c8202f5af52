package plan

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
)

func init() {
	storyCommands["prune"] = func(s *story, _ *datadriven.TestData) string {
		return s.result(s.do(PruneDeferredAssignments))
	}
	storyCommands["locate"] = func(s *story, _ *datadriven.TestData) string { return s.result(s.do(LocateReplicas)) }

	// failover: continues from a snapshot, and without anything that heartbeats have shown.
	storyCommands["failover"] = func(s *story, _ *datadriven.TestData) string {
		s.failOver()
		return ""
	}

	// forget: deletes the deferred assignments. An older release stores none.
	storyCommands["forget"] = func(s *story, _ *datadriven.TestData) string {
		for key := range s.image.Configs(image.ConfigBroker, stored.Resource) {
			s.write(&records.Config{ResourceType: image.ConfigBroker, ResourceName: stored.Resource, Name: key})
		}
		return ""
	}

	// other-controller orders-0 leader=1 isr=1,2: unfences and elects a leader as Apache's controller or an older
	// release would, without regard to deferred assignments and lost directories.
	storyCommands["other-controller"] = func(s *story, d *datadriven.TestData) string {
		a := args{s.tb, d}
		name, id := s.partitionName(d, d.CmdArgs[0].Key)
		topic, _ := s.image.TopicByName(name)
		change := records.NewPartitionChange(topic.ID, id)
		change.Leader = int32(a.number("leader", 0))
		change.ISR = a.ids("isr")
		change.EligibleLeaderReplicas = []int32{}
		change.LastKnownELR = []int32{}
		leader, _ := s.image.Broker(change.Leader)
		s.write(unfenceRecord(leader), change)
		return ""
	}
}

// failOver replaces the image with one that a snapshot has restored, and ends all sessions.
func (s *story) failOver() {
	s.sessions = newStorySessions()

	var snapshot bytes.Buffer
	if err := s.image.WriteCheckpoint(&snapshot, 0); err != nil {
		s.tb.Fatal(err)
	}
	restored, err := image.ReadCheckpoint(records.SnapshotID{EndOffset: s.image.EndOffset(), Epoch: s.image.Epoch()}, &snapshot)
	if err != nil {
		s.tb.Fatal(err)
	}
	s.image = restored
}

// deferredText returns the short form of a record that stores deferred assignments.
func (s *story) deferredText(r *records.Config) string {
	key := strings.Split(strings.TrimPrefix(r.Name, stored.DeferredPages.Prefix), ".")
	dir := func(text string) string {
		id, _ := records.ParseUUID(text)
		return dirs([]records.UUID{id})
	}

	partitions := "none"
	if r.Value != nil {
		partitions = *r.Value
		for topic := range s.image.Topics() {
			partitions = strings.ReplaceAll(partitions, topic.ID.String(), topic.Name)
		}
	}
	return fmt.Sprintf("Deferred(%s epoch=%s from=%s to=%s %s)", key[0], key[1], dir(key[2]), dir(key[3]), partitions)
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
	return collections.Without(waiting, done...)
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

	// An election accepts only the new replicas that the controller knows of.
	s.failOver()
	request(s, ElectLeaders, &kmsg.ElectLeadersRequest{ElectionType: electionTypeUnclean})
	s.image.EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
		if dir, _ := p.Directory(2); p.Leader != 1 || dir != dirID("new") {
			t.Fatalf("partition %d is %+v, expected leader 1 and the new directory", id, *p)
		}
		return true
	})
}

// allSteps runs a plan to its end, and returns the number of its steps.
func allSteps(s *story, plan func(*View) Result) (steps int) {
	for ; plan != nil; steps++ {
		plan = s.do(plan).Rest
	}
	return steps
}

// TestAssignmentsThatAnotherControllerHasIgnoredAreApplied has more partitions than one step of either plan takes.
func TestAssignmentsThatAnotherControllerHasIgnoredAreApplied(t *testing.T) {
	s, topic := replacedDisk(t, maxRecords/2)
	grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: maxRecords + 1000}}}
	request(s, CreatePartitions, grow)

	// All partitions wait for the old disk of broker 2.
	changeAll := func(leader int32) {
		var changes []records.Record
		s.image.EachPartition(func(_ *image.Topic, id int32, _ *image.Partition) bool {
			change := records.NewPartitionChange(topic, id)
			change.Leader = leader
			change.ISR = []int32{1}
			change.EligibleLeaderReplicas = []int32{}
			change.Replicas = []int32{1, 2}
			change.Directories = []records.UUID{dirID("d1"), dirID("d2")}
			changes = append(changes, change)
			return true
		})
		for step := range slices.Chunk(changes, maxRecords) {
			s.write(step...)
		}
	}
	changeAll(records.NoLeader)
	var waiting []int32
	for id := range int32(s.image.NumPartitions()) {
		waiting = append(waiting, id)
	}
	for len(waiting) >= fullRequestAssignments {
		waiting = reportNewReplicas(s, topic, waiting)
	}
	reportNewReplicas(s, topic, waiting)

	changeAll(1)
	s.failOver()
	allSteps(s, PruneDeferredAssignments)
	if steps := allSteps(s, LocateReplicas); steps != 2 {
		t.Errorf("the search took %d steps, expected 2", steps)
	}
	s.image.EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
		if dir, _ := p.Directory(2); dir != dirID("new") {
			t.Fatalf("partition %d is %+v, expected the new directory", id, *p)
		}
		return true
	})

	steps := allSteps(s, PruneDeferredAssignments)
	if left := s.image.NumConfigs(image.ConfigBroker, stored.Resource); left > 0 || steps != 2 {
		t.Errorf("%d configs are left after %d steps, expected none after 2", left, steps)
	}
}

func TestOperatorCanElectANewReplica(t *testing.T) {
	s, topic := replacedDisk(t, 1)
	reportNewReplicas(s, topic, []int32{0})
	partition := func() image.Partition {
		orders, _ := s.image.Topic(topic)
		p, _ := orders.Partition(0)
		return p
	}

	at := image.PartitionKey{Topic: topic}
	choice := goals.Choice{Change: goals.Change{PartitionKey: at, Epoch: partition().PartitionEpoch, Leader: 2}}
	req := &kmsg.ElectLeadersRequest{ElectionType: electionTypeUnclean}
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
	s.do(func(v *View) Result { return ElectChosen(v, req, map[image.PartitionKey]goals.Choice{at: choice}) })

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
