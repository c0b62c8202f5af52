package plan

// This file plans AlterPartition (KIP-497), with which the leader of a partition changes its set of in-sync replicas
// (ISR). The leader proposes the change, and the controller accepts it only if the leader has seen the partition's
// latest state. Kafka's counterpart is in ReplicationControlManager.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// isrMember is a broker in a proposed ISR, with the broker epoch that the leader has seen.
type isrMember = kmsg.AlterPartitionRequestTopicPartitionNewEpochISR

// anyBrokerEpoch is the epoch of an isrMember for which the request has none. It matches any epoch.
const anyBrokerEpoch = -1

// AlterPartition (v2–3) changes the ISR of partitions at the request of their leader. The leader
// also reports here that it has recovered from an unclean election (KIP-704).
//
// Version 3 has the epochs of the brokers (KIP-903). So a broker that has restarted meanwhile does
// not count as in sync. If the new ISR completes a reassignment, the same record ends it. A replica
// joins the ISR only with a log directory from which it can lead (directory_lost.go).
//
// A request may change more than 10,000 partitions. The response omits the excess, and the leader
// sends those partitions again.
func AlterPartition(v *View, req *kmsg.AlterPartitionRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
	if len(req.Topics) == 0 {
		return Result{Response: resp}
	}
	if _, refusal := v.currentBroker(req.BrokerID, req.BrokerEpoch); refusal != nil {
		resp.ErrorCode = refusal.Err.Code
		return Result{Response: resp, Refusal: refusal}
	}

	a := v.newAlteration(req)
	resp.Topics = make([]kmsg.AlterPartitionResponseTopic, 0, min(len(req.Topics), maxRecords))
	for i := range req.Topics {
		reqTopic := &req.Topics[i]
		respTopic := kmsg.NewAlterPartitionResponseTopic()
		respTopic.TopidID = reqTopic.TopicID
		respTopic.Partitions = a.alterTopic(reqTopic)

		allOmitted := len(reqTopic.Partitions) > 0 && len(respTopic.Partitions) == 0
		if !allOmitted {
			resp.Topics = append(resp.Topics, respTopic)
		}
	}
	a.appendDemotion()
	return Result{Response: resp, Records: v.appendDepartures(a.recs, a.left)}
}

// alteration has what the partitions of one AlterPartition request share.
type alteration struct {
	view *View
	req  *kmsg.AlterPartitionRequest
	// recs has the records so far, and changed has their partitions.
	recs    []records.Record
	changed map[image.PartitionKey]bool
	// left has the followers that the sender has taken out of ISRs (elr_recentisr.go).
	left departures
	// demotesSender says that the sender has lost a partition, because its followers cannot reach it (broker_demotions.go).
	demotesSender bool

	// present and change are the memory for the current partition. A request can have thousands.
	present image.Partition
	change  partitionChange
}

func (v *View) newAlteration(req *kmsg.AlterPartitionRequest) *alteration {
	proposals := 0
	for i := range req.Topics {
		proposals += len(req.Topics[i].Partitions)
	}
	mostRecords := min(proposals, maxRecords)

	return &alteration{
		view:    v,
		req:     req,
		recs:    make([]records.Record, 0, mostRecords),
		changed: make(map[image.PartitionKey]bool, mostRecords),
		change:  partitionChange{view: v, elrEnabled: v.Image.ELREnabled(), level: v.level()},
	}
}

// alterTopic plans the entries of one topic, until the operation is full. It returns their answers.
func (a *alteration) alterTopic(reqTopic *kmsg.AlterPartitionRequestTopic) []kmsg.AlterPartitionResponseTopicPartition {
	t, known := a.view.Image.Topic(reqTopic.TopicID)
	var rules topicRules
	if known {
		rules = a.view.topicRules(t)
	}

	room := maxRecords - len(a.recs)
	answers := make([]kmsg.AlterPartitionResponseTopicPartition, 0, min(len(reqTopic.Partitions), room))
	for i := range reqTopic.Partitions {
		if len(a.recs) == maxRecords {
			break
		}
		proposal := &reqTopic.Partitions[i]
		key := image.PartitionKey{Topic: reqTopic.TopicID, ID: proposal.Partition}

		var answer kmsg.AlterPartitionResponseTopicPartition
		var r *records.PartitionChange
		switch {
		case !known:
			answer = partitionError(kerr.UnknownTopicID)
		case a.changed[key]:
			// The epochs of a second entry are out of date after the first change, which the image does not show.
			answer = partitionError(kerr.InvalidRequest)
		default:
			answer, r = a.alterPartition(t, rules, proposal)
		}

		answer.Partition = proposal.Partition
		answers = append(answers, answer)
		if r != nil {
			a.recs = append(a.recs, r)
			a.changed[key] = true
		}
	}
	return answers
}

// partitionError returns the answer that refuses the change of one partition. The caller sets the partition's id.
func partitionError(err *kerr.Error) kmsg.AlterPartitionResponseTopicPartition {
	answer := kmsg.NewAlterPartitionResponseTopicPartition()
	answer.ErrorCode = err.Code
	return answer
}

// alterPartition returns the answer and the record for one partition. The record is nil if nothing changes.
func (a *alteration) alterPartition(
	t *image.Topic, rules topicRules, proposal *kmsg.AlterPartitionRequestTopicPartition,
) (kmsg.AlterPartitionResponseTopicPartition, *records.PartitionChange) {
	var exists bool
	a.present, exists = t.Partition(proposal.Partition)
	if !exists {
		return partitionError(kerr.UnknownTopicOrPartition), nil
	}
	sender := a.req.BrokerID
	isr := newISR(a.req.Version, proposal)
	if err := a.view.checkAlterPartition(&a.present, sender, proposal, isr); err != nil {
		return partitionError(err), nil
	}

	c := &a.change
	c.reset(t, proposal.Partition, &a.present, rules)
	c.isrProposed = true
	c.isr = make([]int32, len(isr))
	for i, member := range isr {
		c.isr[i] = member.BrokerID
	}
	a.replaceUnreachableLeader(c)
	c.recovery = proposal.LeaderRecoveryState
	if joinersCanLead := c.locateInSyncReplicas(); !joinersCanLead {
		return partitionError(kerr.IneligibleReplica), nil
	}
	c.repeatDirectories = slices.ContainsFunc(c.isr, c.joinsUnassigned)
	r := c.buildRecord()
	a.left.addChange(c)

	// A demotion or the end of a reassignment may replace the sender. The change is valid,
	// but the sender gets an error, because it must wait for the new metadata.
	replacesSender := r != nil && r.Leader != records.LeaderUnchanged && r.Leader != sender
	if replacesSender {
		return partitionError(kerr.NewLeaderElected), r
	}
	return alteredPartitionAnswer(&a.present, r), r
}

// alteredPartitionAnswer returns the answer that tells a leader the state of its partition after a record. The record
// may be nil, and must not elect another leader.
func alteredPartitionAnswer(p *image.Partition, r *records.PartitionChange) kmsg.AlterPartitionResponseTopicPartition {
	answer := kmsg.NewAlterPartitionResponseTopicPartition()
	answer.LeaderID = p.Leader
	answer.LeaderEpoch = p.LeaderEpoch
	answer.ISR = p.ISR
	answer.LeaderRecoveryState = p.RecoveryState
	answer.PartitionEpoch = p.PartitionEpoch
	if r == nil {
		return answer
	}

	answer.PartitionEpoch++
	if r.Leader != records.LeaderUnchanged {
		answer.LeaderEpoch++ // The record repeats the same leader, which raises its epoch.
	}
	if r.ISR != nil {
		answer.ISR = r.ISR
	}
	if r.LeaderRecoveryState != records.RecoveryStateUnchanged {
		answer.LeaderRecoveryState = r.LeaderRecoveryState
	}
	return answer
}

// checkAlterPartition returns the first error that applies to a change of the ISR, or nil.
func (v *View) checkAlterPartition(
	p *image.Partition, sender int32, proposal *kmsg.AlterPartitionRequestTopicPartition, isr []isrMember,
) *kerr.Error {
	// Only the current leader may change the ISR, and only on top of the current state. Otherwise it could undo an
	// election or a change that it has not seen.
	switch {
	case proposal.LeaderEpoch > p.LeaderEpoch || proposal.PartitionEpoch > p.PartitionEpoch:
		return kerr.NotController // The leader has newer metadata, so another controller must be active.
	case proposal.LeaderEpoch < p.LeaderEpoch:
		return kerr.FencedLeaderEpoch
	case sender != p.Leader:
		return kerr.InvalidRequest
	case proposal.PartitionEpoch < p.PartitionEpoch:
		return kerr.InvalidUpdateVersion
	case v.restore().IsUnreviewed(p):
		return kerr.OperationNotAttempted // The sender may have been deposed in the records that are lost.
	}

	if !isValidISR(p, isr) || !isValidRecoveryState(p, proposal.LeaderRecoveryState, len(isr)) {
		return kerr.InvalidRequest
	}

	for _, member := range isr {
		if !v.mayBeInISR(member.BrokerID, member.BrokerEpoch) || v.joinsWhileDelayed(p, member.BrokerID) {
			return kerr.IneligibleReplica
		}
	}
	return nil
}

// isValidISR reports whether a proposed ISR includes the leader, has only replicas of the partition, and has each once.
func isValidISR(p *image.Partition, isr []isrMember) bool {
	hasLeader := false
	for i, member := range isr {
		sameBroker := func(earlier isrMember) bool { return earlier.BrokerID == member.BrokerID }
		if slices.ContainsFunc(isr[:i], sameBroker) || !p.HasReplica(member.BrokerID) {
			return false
		}
		if member.BrokerID == p.Leader {
			hasLeader = true
		}
	}
	return hasLeader
}

// isValidRecoveryState reports whether a leader may propose a recovery state together with an ISR of this size. A
// leader that is still recovering must be alone in the ISR, and one that has recovered cannot go back (KIP-704).
func isValidRecoveryState(p *image.Partition, state int8, isrSize int) bool {
	if state == image.Recovering {
		return isrSize <= 1 && p.RecoveryState != image.Recovered
	}
	return state == image.Recovered
}

// mayBeInISR reports whether a broker is unfenced, not shutting down, and still in the epoch that the leader has seen.
// In another epoch it has restarted, and may have lost the records that the leader saw it fetch (KIP-903).
func (v *View) mayBeInISR(broker int32, seenEpoch int64) bool {
	b, registered := v.Image.Broker(broker)
	if !registered || !b.Active() {
		return false
	}
	return seenEpoch == anyBrokerEpoch || seenEpoch == b.Epoch
}

// newISR returns the proposed ISR. Requests before version 3 have no epochs, so their members get anyBrokerEpoch.
func newISR(version int16, proposal *kmsg.AlterPartitionRequestTopicPartition) []isrMember {
	if version >= 3 {
		return proposal.NewEpochISR
	}

	isr := make([]isrMember, len(proposal.NewISR))
	for i, id := range proposal.NewISR {
		isr[i] = kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		isr[i].BrokerID = id
	}
	return isr
}
