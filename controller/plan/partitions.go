package plan

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// AlterPartition (v2–3) changes the ISR of partitions at the request of their leader. The leader
// also reports here that it has recovered.
//
// Version 3 has the epochs of the brokers (KIP-903). So a broker that has restarted meanwhile does
// not count as in sync. If the new ISR completes a reassignment, the same record ends it.
//
// A request may change more than 10,000 partitions. The response omits the excess, and the leader
// sends those partitions again.
func AlterPartition(v *View, req *kmsg.AlterPartitionRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
	if len(req.Topics) == 0 {
		return Result{Response: resp}
	}
	if _, err := v.currentBroker(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode = err.Err.Code
		return Result{Response: resp, Refusal: err}
	}
	var recs []records.Record
	seen := map[topicPartition]bool{}
	for i := range req.Topics {
		rt := &req.Topics[i]
		out := kmsg.NewAlterPartitionResponseTopic()
		out.TopidID = rt.TopicID
		t, known := v.Image.Topic(rt.TopicID)
		var rules topicRules
		if known {
			rules = v.topicRules(t)
		}
		for j := range rt.Partitions {
			rp := &rt.Partitions[j]
			at := topicPartition{rt.TopicID, rp.Partition}
			if len(recs) == maxRecords {
				break
			}
			var answer kmsg.AlterPartitionResponseTopicPartition
			var r *records.PartitionChange
			switch {
			case !known:
				answer = partitionError(kerr.UnknownTopicID)
			case seen[at]:
				answer = partitionError(kerr.InvalidRequest) // its epochs are out of date after the first change
			default:
				answer, r = v.alterPartition(t, rules, req, rp)
			}
			answer.Partition = rp.Partition
			out.Partitions = append(out.Partitions, answer)
			if r != nil {
				recs = append(recs, r)
				seen[at] = true
			}
		}
		if len(out.Partitions) > 0 || len(rt.Partitions) == 0 {
			resp.Topics = append(resp.Topics, out)
		}
	}
	return Result{Response: resp, Records: recs}
}

func partitionError(e *kerr.Error) kmsg.AlterPartitionResponseTopicPartition {
	p := kmsg.NewAlterPartitionResponseTopicPartition()
	p.ErrorCode = e.Code
	return p
}

// alterPartition returns the answer and the record for one partition. The record is nil if nothing
// changes.
func (v *View) alterPartition(
	t *image.Topic, rules topicRules, req *kmsg.AlterPartitionRequest, rp *kmsg.AlterPartitionRequestTopicPartition,
) (kmsg.AlterPartitionResponseTopicPartition, *records.PartitionChange) {
	p, ok := t.Partition(rp.Partition)
	if !ok {
		return partitionError(kerr.UnknownTopicOrPartition), nil
	}
	isr := newISR(req.Version, rp)
	if err := v.checkAlterPartition(&p, req.BrokerID, rp, isr); err != nil {
		return partitionError(err), nil
	}

	c := v.newPartitionChange(t, rp.Partition, &p, rules)
	c.isr = make([]int32, len(isr))
	for i, m := range isr {
		c.isr[i] = m.BrokerID
	}
	c.recovery = rp.LeaderRecoveryState
	r := c.buildRecord()
	if r != nil && r.Leader != records.LeaderUnchanged && r.Leader != req.BrokerID {
		// The end of a reassignment may remove the sender from the replicas. The change is valid,
		// but the sender gets an error, because it must wait for the new metadata.
		return partitionError(kerr.NewLeaderElected), r
	}

	answer := kmsg.NewAlterPartitionResponseTopicPartition()
	answer.LeaderID = p.Leader
	answer.LeaderEpoch = p.LeaderEpoch
	answer.ISR = p.ISR
	answer.LeaderRecoveryState = p.RecoveryState
	answer.PartitionEpoch = p.PartitionEpoch
	if r != nil {
		answer.PartitionEpoch++
		if r.Leader != records.LeaderUnchanged {
			answer.LeaderEpoch++ // the record repeats the same leader
		}
		if r.ISR != nil {
			answer.ISR = r.ISR
		}
		if r.LeaderRecoveryState != records.RecoveryStateUnchanged {
			answer.LeaderRecoveryState = r.LeaderRecoveryState
		}
	}
	return answer, r
}

// checkAlterPartition returns the first error that applies to a change of the ISR, or nil.
func (v *View) checkAlterPartition(
	p *image.Partition, sender int32, rp *kmsg.AlterPartitionRequestTopicPartition, isr []isrMember,
) *kerr.Error {
	switch {
	case rp.LeaderEpoch > p.LeaderEpoch, rp.PartitionEpoch > p.PartitionEpoch:
		return kerr.NotController // the leader has newer metadata, so another controller must be active
	case rp.LeaderEpoch < p.LeaderEpoch:
		return kerr.FencedLeaderEpoch
	case sender != p.Leader:
		return kerr.InvalidRequest
	case rp.PartitionEpoch < p.PartitionEpoch:
		return kerr.InvalidUpdateVersion
	}
	leaderStays := false
	for i, m := range isr {
		twice := slices.ContainsFunc(isr[:i], func(o isrMember) bool { return o.BrokerID == m.BrokerID })
		if twice || !p.HasReplica(m.BrokerID) {
			return kerr.InvalidRequest
		}
		leaderStays = leaderStays || m.BrokerID == p.Leader
	}
	recovering := rp.LeaderRecoveryState == image.Recovering
	switch {
	case !leaderStays,
		!recovering && rp.LeaderRecoveryState != image.Recovered,
		recovering && len(isr) > 1,
		recovering && p.RecoveryState == image.Recovered:
		return kerr.InvalidRequest
	}
	for _, m := range isr {
		b, ok := v.Image.Broker(m.BrokerID)
		if !ok || !b.Active() || m.BrokerEpoch != -1 && m.BrokerEpoch != b.Epoch {
			return kerr.IneligibleReplica
		}
	}
	return nil
}

// isrMember is a broker and its epoch. Epoch -1 matches any.
type isrMember = kmsg.AlterPartitionRequestTopicPartitionNewEpochISR

// newISR returns the ISR of the request. Requests before version 3 have no epochs.
func newISR(version int16, rp *kmsg.AlterPartitionRequestTopicPartition) []isrMember {
	if version >= 3 {
		return rp.NewEpochISR
	}
	isr := make([]isrMember, len(rp.NewISR))
	for i, id := range rp.NewISR {
		isr[i] = kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		isr[i].BrokerID = id
	}
	return isr
}
