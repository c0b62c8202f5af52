package balance

// This file chooses the automatic preferred leader elections of one round. Each is a handover, so it waits until the
// preferred leader has the records of the present one.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
)

const (
	// brokerBatchSize is how many leaders a broker gets in a round. The clients of a batch wait until the brokers have
	// applied all of it.
	brokerBatchSize = 20
	// maxBatchesPerBroker enlarges the batches of a broker with very many partitions, so that it too needs under a minute.
	maxBatchesPerBroker = 50
	// clusterBatchSize is shared by all brokers of a round. It lets the 67,000 busy partitions of a large rack, each of which
	// needs two checks, return in three minutes.
	clusterBatchSize = 500
)

// nextBatch checks the first partitions in the queues of some brokers. It returns the plan for those that pass, or nil.
func (r *LeaderReturner) nextBatch(c *Cluster, collector *brokerinfo.Collector, ready []*returningBroker) func(*plan.View) plan.Result {
	var handovers []*handover
	room := map[int32]int{}
	for _, b := range ready {
		_, preferred := c.Image.NumReplicas(b.id)
		size := max(brokerBatchSize, preferred/maxBatchesPerBroker)
		share := max(1, clusterBatchSize/len(ready))
		room[b.id] = min(size, share)
		handovers = append(handovers, b.dequeue(c, room[b.id])...)
	}
	r.checker.check(c, collector, handovers)

	var passed []*handover
	for _, h := range quickFirst(handovers) {
		b := r.brokers[h.change.Leader]
		switch {
		case h.finding.blockedReason == "" && room[b.id] > 0:
			room[b.id]--
			passed = append(passed, h)
		case h.finding.isSlow || h.finding.blockedReason == "":
			b.slow = append(b.slow, h.partition.at)
			b.responseTime = max(b.responseTime, h.finding.responseTime)
			b.obstacle = cmp.Or(h.finding.blockedReason, b.obstacle)
		case h.finding.endsTurn():
			b.obstacle = h.finding.blockedReason
			r.checker.endTurn(h.partition.at)
		default:
			b.queue = slices.Insert(b.queue, 0, h.partition.at)
		}
	}
	if len(passed) == 0 {
		return nil
	}
	return electPreferred(passed)
}

// dequeue takes the handovers that wait for a slow broker, and then partitions from the queue until it has n more.
// It takes each partition once, even if the queue has it twice: the checker keeps one comparison for a partition, and the first
// handover would end it under the second.
func (b *returningBroker) dequeue(c *Cluster, n int) (handovers []*handover) {
	taken := make(map[image.PartitionKey]bool, len(b.slow))
	for _, at := range b.slow {
		taken[at] = true
		if h := b.handoverOf(c, at); h != nil {
			handovers = append(handovers, h)
		}
	}
	b.slow = nil

	for limit := len(handovers) + n; len(b.queue) > 0 && len(handovers) < limit; {
		at := b.queue[0]
		b.queue = b.queue[1:]
		if taken[at] {
			continue
		}
		taken[at] = true
		if h := b.handoverOf(c, at); h != nil {
			handovers = append(handovers, h)
		}
	}
	return handovers
}

// handoverOf returns the handover of a partition to the broker. If that is not worth a check, it returns nil, and notes why.
func (b *returningBroker) handoverOf(c *Cluster, at image.PartitionKey) *handover {
	t, p := c.Partition(at)
	if isAway := p != nil && p.Preferred() == b.id && p.HasLeader() && p.Leader != b.id; !isAway {
		return nil
	}

	troubled := troubledReplica(c, p)
	switch {
	case !c.IsServingCopy(p, b.id):
		b.obstacle = "Some of its replicas are out of sync or offline."
	case !c.Accounts[p.Leader].CanHandOver():
		b.obstacle = fmt.Sprintf("Broker %d leads some of them, and is not known to be healthy.", p.Leader)
	case b.phase == returningEarly && troubled != goals.None:
		b.obstacle = fmt.Sprintf("Broker %d has replicas of some of them, and is not known to be healthy.", troubled)
		b.progressAt = c.Now // The early return is kept for them.
	default:
		h := newHandover(c, partition{Partition: p, at: at, topic: t}, b.id, p.Replicas)
		// Apache's controller would not elect before its timer does, so weaker evidence could lose records that it keeps.
		h.needsFreshEvidence = !b.dueByTimer[at]
		return h
	}
	return nil
}

// troubledReplica returns an unfenced broker of a partition that may be sick, or None. It might not follow a new leader, which
// would stall writes that work now.
func troubledReplica(c *Cluster, p *image.Partition) int32 {
	for _, id := range p.Replicas {
		if b, registered := c.Image.Broker(id); registered && !b.Fenced && !c.Accounts[id].Steady() {
			return id
		}
	}
	return goals.None
}

// electPreferred returns the plan that `yakt elect` would have for some handovers. It skips each partition that has changed
// since its check, or whose evidence has expired. A later survey finds that again.
func electPreferred(handovers []*handover) func(*plan.View) plan.Result {
	req := &kmsg.ElectLeadersRequest{ElectionType: preferredElection}
	choices := map[image.PartitionKey]goals.Choice{}
	for _, h := range handovers {
		p := h.partition
		req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: p.topic.Name, Partitions: []int32{p.at.ID}})
		choices[p.at] = goals.Choice{Change: h.change}
	}
	return func(v *plan.View) plan.Result {
		elected := plan.ElectChosen(v, req, choices)
		return plan.Result{Records: elected.Records, Compared: elected.Compared, Marks: elected.Marks}
	}
}
