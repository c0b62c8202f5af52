package oddrequests

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness/tier"
)

// Broker 1 is the preferred leader of 150,000 partitions. It is fenced, catches up, and gets them back.
func TestLargestRequestsOfBrokersAndToolsSucceed(t *testing.T) {
	tier.Soak(t, "odd_requests")
	const topics, partitions = 30, 5000
	c := startInAdvisedMemory(t, "auto.leader.rebalance.enable=false")

	assignment := make([]kmsg.CreateTopicsRequestTopicReplicaAssignment, partitions)
	for i := range assignment {
		assignment[i] = kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: []int32{1, 2, 3}}
	}
	var ids [][16]byte
	for i := range topics {
		topic := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("large-", i), NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: assignment}
		created := c.mustSucceed(t, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
		ids = append(ids, created.(*kmsg.CreateTopicsResponse).Topics[0].TopicID)
	}

	fence := c.heartbeat(1)
	fence.WantFence = true
	c.mustSucceed(t, fence)
	c.mustSucceed(t, c.heartbeat(1))

	// Like a broker, the test sends again what a response has omitted.
	expand := c.expandISRs(ids, partitions)
	if size := len(expand.AppendTo(nil)); size < maxRequestBytes*9/10 {
		t.Fatalf("AlterPartition has only %d bytes", size)
	}
	for len(expand.Topics) > 0 {
		answered := c.mustSucceed(t, expand).(*kmsg.AlterPartitionResponse).Topics
		if len(answered) == 0 || len(answered[len(answered)-1].Partitions) != partitions {
			t.Fatalf("want answers for whole topics, got %d", len(answered))
		}
		expand.Topics = expand.Topics[len(answered):]
	}

	// Apache's brokers send at most 2,250 assignments at once.
	assigned := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: ids[0]}
	for id := range int32(2250) {
		assigned.Partitions = append(assigned.Partitions, kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: id})
	}
	directory := kmsg.AssignReplicasToDirsRequestDirectory{ID: directoryOf(1), Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{assigned}}
	c.mustSucceed(t, &kmsg.AssignReplicasToDirsRequest{
		BrokerID: 1, BrokerEpoch: c.epochs[1], Directories: []kmsg.AssignReplicasToDirsRequestDirectory{directory},
	})

	resp, err := c.request(&kmsg.ElectLeadersRequest{Version: 2})
	if err != nil {
		t.Fatal(err)
	}
	if elected := countElections(resp, 0); elected != topics*partitions {
		t.Errorf("the election of all partitions has elected %d leaders, want %d", elected, topics*partitions)
	}

	// A file for kafka-leader-election names a million partitions in 100,000 topics.
	named := kmsg.ElectLeadersRequestTopic{Topic: "large-0", Partitions: []int32{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}}
	resp, err = c.requestAsSuperUser(&kmsg.ElectLeadersRequest{Version: 2, Topics: slices.Repeat([]kmsg.ElectLeadersRequestTopic{named}, 100_000)})
	if err != nil {
		t.Fatal(err)
	}
	if answered := countElections(resp, kerr.ElectionNotNeeded.Code); answered != 1_000_000 {
		t.Errorf("%d of a million named partitions need no election", answered)
	}
	c.checkMemory(t, "all of these", 0, 0)
}

// expandISRs returns the request with which broker 2 takes broker 1 back into the ISRs, after one change of the leader.
func (c *cluster) expandISRs(topics [][16]byte, partitions int32) *kmsg.AlterPartitionRequest {
	var isr []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR
	for id := int32(1); id <= 3; id++ {
		isr = append(isr, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: c.epochs[id]})
	}
	var changes []kmsg.AlterPartitionRequestTopicPartition
	for id := range partitions {
		changes = append(changes, kmsg.AlterPartitionRequestTopicPartition{Partition: id, LeaderEpoch: 1, PartitionEpoch: 1, NewEpochISR: isr})
	}

	req := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: 2, BrokerEpoch: c.epochs[2]}
	for _, id := range topics {
		req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: id, Partitions: changes})
	}
	return req
}

// countElections returns the number of partitions with an error code, among the large topics.
func countElections(resp kmsg.Response, code int16) (count int) {
	for _, topic := range resp.(*kmsg.ElectLeadersResponse).Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode == code && topic.Topic != stableTopic && topic.Topic != spareTopic {
				count++
			}
		}
	}
	return count
}

// mustSucceed sends a request, and returns its response if that has no error anywhere.
func (c *cluster) mustSucceed(t *testing.T, req kmsg.Request) kmsg.Response {
	t.Helper()
	resp, err := c.request(req)
	if err == nil {
		err = kerr.ErrorForCode(firstErrorCode(reflect.ValueOf(resp)))
	}
	if err != nil {
		t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp
}
