package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

func TestExcessReassignmentsAreRefusedOneByOne(t *testing.T) {
	s := largeTopic(t, maxRecords+1, 1)
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	rt := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: "large"}
	for p := range maxRecords + 1 {
		rt.Partitions = append(rt.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{
			Partition: int32(p), Replicas: []int32{2},
		})
	}
	req.Topics = append(req.Topics, rt)
	r := request(s, AlterPartitionAssignments, req)
	resp := r.Response.(*kmsg.AlterPartitionAssignmentsResponse)
	if len(r.Records) != maxRecords || resp.ErrorCode != 0 {
		t.Fatalf("%d records, error %d", len(r.Records), resp.ErrorCode)
	}
	for i, p := range resp.Topics[0].Partitions {
		if refused := p.ErrorCode == kerr.PolicyViolation.Code; refused != (i == maxRecords) {
			t.Fatalf("partition %d: error %d", p.Partition, p.ErrorCode)
		}
	}
}

// unbalanced returns a large topic whose followers lead.
func unbalanced(t *testing.T, partitions int) *story {
	s := largeTopic(t, partitions, 2)
	var recs []records.Record
	s.image.EachPartition(func(topic *image.Topic, id int32, _ *image.Partition) bool {
		r := records.NewPartitionChange(topic.ID, id)
		r.Leader = 2
		recs = append(recs, r)
		if len(recs) == maxRecords {
			s.write(recs...)
			recs = nil
		}
		return true
	})
	s.write(recs...)
	return s
}

func TestTooManyNamedElectionsAreRefusedWhole(t *testing.T) {
	for _, partitions := range []int{maxRecords, maxRecords + 1} {
		s := unbalanced(t, partitions)
		named := kmsg.ElectLeadersRequestTopic{Topic: "large"}
		for id := range partitions {
			named.Partitions = append(named.Partitions, int32(id))
		}
		req := kmsg.NewPtrElectLeadersRequest()
		req.Topics = []kmsg.ElectLeadersRequestTopic{named}
		r := request(s, ElectLeaders, req)
		resp := r.Response.(*kmsg.ElectLeadersResponse)
		if partitions == maxRecords {
			if len(r.Records) != maxRecords || resp.ErrorCode != 0 || s.ledBy(1) != partitions {
				t.Fatalf("%d partitions: %d records, error %d, broker 1 leads %d",
					partitions, len(r.Records), resp.ErrorCode, s.ledBy(1))
			}
		} else if len(r.Records) != 0 || resp.ErrorCode != kerr.PolicyViolation.Code || r.Refusal == nil {
			t.Fatalf("%d partitions: %d records, error %d", partitions, len(r.Records), resp.ErrorCode)
		}
	}
}

// TestElectionOfAllPartitionsTakesSteps also checks the response if the preferred leader is
// offline.
func TestElectionOfAllPartitionsTakesSteps(t *testing.T) {
	tier.Gate(t)
	const partitions = 2*maxRecords + 7
	s := unbalanced(t, partitions)
	elect := func() (steps, elected, failed int) {
		r := ElectLeaders(s.view(), kmsg.NewPtrElectLeadersRequest())
		s.write(r.Records...)
		for steps = 1; r.Rest != nil; steps++ {
			r = r.Rest(s.view())
			s.write(r.Records...)
		}
		for _, topic := range r.Response.(*kmsg.ElectLeadersResponse).Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode == 0 {
					elected++
				} else {
					failed++
				}
			}
		}
		return steps, elected, failed
	}
	steps, elected, failed := elect()
	if steps != 3 || elected != partitions || failed != 0 || s.ledBy(1) != partitions {
		t.Errorf("%d steps, %d elected, %d failed, broker 1 leads %d", steps, elected, failed, s.ledBy(1))
	}
	if steps, elected, failed := elect(); steps != 1 || elected != 0 || failed != 0 {
		t.Errorf("without work: %d steps, %d elected, %d failed", steps, elected, failed)
	}
	for r := s.do(func(v *View) Result { return FenceBroker(v, 1) }); r.Rest != nil; {
		r = s.do(r.Rest)
	}
	if steps, elected, failed := elect(); steps != 3 || elected != 0 || failed != maxRecords {
		t.Errorf("with an offline leader: %d steps, %d elected, %d failed", steps, elected, failed)
	}
}

func TestTooManyDirectoryAssignmentsAreRefusedWhole(t *testing.T) {
	s := largeTopic(t, maxAssignments+1, 1)
	assign := func(partitions int) (Result, int16) {
		rt := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: incarnation("large")}
		for p := range partitions {
			rt.Partitions = append(rt.Partitions, kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{
				Partition: int32(p),
			})
		}
		req := kmsg.NewPtrAssignReplicasToDirsRequest()
		req.BrokerID = 1
		req.BrokerEpoch = s.epoch(1)
		req.Directories = []kmsg.AssignReplicasToDirsRequestDirectory{
			{ID: records.DirectoryLost, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{rt}},
		}
		r := request(s, AssignReplicasToDirs, req)
		return r, r.Response.(*kmsg.AssignReplicasToDirsResponse).ErrorCode
	}
	if r, code := assign(maxAssignments + 1); len(r.Records) != 0 || code != kerr.InvalidRequest.Code {
		t.Fatalf("the plan has %d records and the refusal %+v", len(r.Records), r.Refusal)
	}
	// Each replica in a failed directory takes two records.
	if r, _ := assign(maxAssignments); len(r.Records) != 2*maxAssignments || s.ledBy(1) != 1 {
		t.Fatalf("the plan has %d records, and broker 1 leads %d partitions", len(r.Records), s.ledBy(1))
	}
}

// The replica that was to be removed may have the only copy, so the operator must be able to keep it.
func TestCancellationThatDeletesNoReplicaDoesNotWaitForALostDisk(t *testing.T) {
	s := withOrders(t, records.Partition{
		Replicas: idList(1, 2), ISR: idList(1), RemovingReplicas: idList(2), Leader: records.NoLeader,
		Directories: []records.UUID{dirID("old")},
	})
	s.do(cancelOrders)
	if p := s.orders(0); p.Reassigning() || len(p.Replicas) != 2 {
		t.Errorf("the partition is %s", partitionText(p))
	}
}

// The record repeats "no leader" to raise the epoch. A last known leader of -1 would keep out the real one for ever.
func TestCancellationOfAnOfflinePartitionNamesNoLastKnownLeader(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(9, 2), ISR: idList(9), AddingReplicas: idList(2), Leader: records.NoLeader})
	s.do(cancelOrders)
	if p := s.orders(0); p.Reassigning() || len(p.LastKnownELR) > 0 {
		t.Errorf("the partition is %s", partitionText(p))
	}
}

// Broker 1 has lost its directory. The added replica on broker 2 would delete its log after a cancellation.
func TestCancellationWaitsForALostDiskOnlyWhileItsReplicaIsTheLastInSync(t *testing.T) {
	for name, test := range map[string]struct {
		isr       []int32
		leader    int32
		cancelled bool
	}{
		"nobody leads":          {idList(1), records.NoLeader, false},
		"another replica leads": {idList(1, 3), 3, true},
		"nobody is in sync":     {nil, records.NoLeader, false},
	} {
		p := onThree(test.leader, test.isr...)
		p.AddingReplicas, p.Directories = idList(2), []records.UUID{dirID("old")}
		s := withOrders(t, p)
		s.do(cancelOrders)
		if p := s.orders(0); p.Reassigning() == test.cancelled {
			t.Errorf("%s: the partition is %s", name, partitionText(p))
		}
	}
}

// A tool sends this flag so that a mistake in its list cannot cost a partition some of its copies.
func TestReassignmentKeepsTheReplicationFactorUnlessAChangeIsAllowed(t *testing.T) {
	for allowed, replicas := range map[bool]int{false: 3, true: 2} {
		s := withOrders(t, onThree(1, 1, 2, 3))
		partitions := []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: idList(1, 2)}}
		r := request(s, AlterPartitionAssignments, &kmsg.AlterPartitionAssignmentsRequest{
			AllowReplicationFactorChange: allowed,
			Topics:                       []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "orders", Partitions: partitions}},
		})
		echoed := r.Response.(*kmsg.AlterPartitionAssignmentsResponse).AllowReplicationFactorChange
		if p := s.orders(0); len(p.Replicas) != replicas || echoed != allowed {
			t.Errorf("allowed: %v, but the partition is %s, and the response says %v", allowed, partitionText(p), echoed)
		}
	}
}
