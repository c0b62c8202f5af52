package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// Metadata from another controller may have claims of a replica that was removed, and has deleted its log.
func TestReplicaThatIsAddedAgainHasNoClaim(t *testing.T) {
	for name, loss := range map[string]transition{"fenced": brokerLeaving(1), "crashed": brokerLost(1)} {
		t.Run(name, func(t *testing.T) {
			topic := records.UUID{1}
			dirs := []records.UUID{dirID("d1"), dirID("d2")}
			v := newStory(t).view().afterRecords([]records.Record{
				&records.RegisterBroker{BrokerID: 1, LogDirs: dirs[:1]},
				&records.RegisterBroker{BrokerID: 2, LogDirs: dirs[1:]},
				clusterMinISRRecord(2),
				&records.Topic{Name: "orders", TopicID: topic},
				&records.Partition{TopicID: topic, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1, Directories: dirs},
				&records.Partition{
					TopicID: topic, PartitionID: 1, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: dirs[:1],
					EligibleLeaderReplicas: []int32{2}, LastKnownELR: []int32{2},
				},
			})

			req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic:      "orders",
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 1, Replicas: []int32{1, 2}}},
			}}
			v = v.afterRecords(AlterPartitionAssignments(v, req).Records)
			recs, _ := v.appendTransition(nil, maxRecords, loss, v.partitionsOf(1, inSync(1)))

			orders, _ := v.afterRecords(recs).Image.Topic(topic)
			if p, _ := orders.Partition(1); p.HasLeader() || !p.HasReplica(2) {
				t.Errorf("the partition is %s, expected it to wait for broker 1", partitionText(&p))
			}
		})
	}
}

// An older release keeps the ELR when it elects a leader that is enough for min.insync.replicas, and then acknowledges records.
func TestELRBesideAFullISRHasNoClaim(t *testing.T) {
	topic := records.UUID{1}
	v := newStory(t).view().afterRecords([]records.Record{
		&records.RegisterBroker{BrokerID: 1},
		&records.RegisterBroker{BrokerID: 2},
		&records.Topic{Name: "orders", TopicID: topic},
		&records.Partition{TopicID: topic, Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1, EligibleLeaderReplicas: []int32{2}},
	})
	recs, _ := v.appendTransition(nil, maxRecords, brokerLeaving(1), v.partitionsOf(1, inSync(1)))

	orders, _ := v.afterRecords(recs).Image.Topic(topic)
	if p, _ := orders.Partition(0); p.HasLeader() || len(p.ELR) != 1 {
		t.Errorf("the partition is %s, expected it to wait for broker 1", partitionText(&p))
	}
}

// An election would take the removed replica out of this ELR, which gives the partition no leader.
func TestElectionWithoutAWinnerIsNoSuccess(t *testing.T) {
	topic := records.UUID{1}
	v := newStory(t).view().afterRecords([]records.Record{
		&records.RegisterBroker{BrokerID: 1, Fenced: true},
		&records.Topic{Name: "orders", TopicID: topic},
		&records.Partition{TopicID: topic, Replicas: []int32{1}, Leader: records.NoLeader, EligibleLeaderReplicas: []int32{2}},
	})

	resp := ElectLeaders(v, &kmsg.ElectLeadersRequest{ElectionType: electionTypeUnclean}).Response.(*kmsg.ElectLeadersResponse)
	if err := kerr.TypedErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != kerr.EligibleLeadersNotAvailable {
		t.Errorf("the answer is %v, expected ELIGIBLE_LEADERS_NOT_AVAILABLE", err)
	}
}
