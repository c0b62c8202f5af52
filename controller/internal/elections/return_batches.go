package elections

// This file chooses the automatic preferred leader elections of one round. Each is a handover, so it waits until the
// preferred leader has the records of the present one.

import (
	"cmp"
	"fmt"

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

// nextBatch checks the next partitions of some brokers. It returns the plan for those that pass, or nil.
func (r *LeaderReturner) nextBatch(c *brokerinfo.Cluster, collector *brokerinfo.Collector, ready []*returningBroker) func(*plan.View) plan.Result {
	inTurn := r.handovers.InTurn()
	room := map[int32]int{}
	for _, b := range ready {
		_, preferred := c.Image.NumReplicas(b.id)
		size := max(brokerBatchSize, preferred/maxBatchesPerBroker)
		share := max(1, clusterBatchSize/len(ready))
		room[b.id] = min(size, share)
		r.addHandovers(c, b, inTurn[b.id], room[b.id])
	}

	var passed []*Handover
	for _, h := range r.handovers.Check(c, collector) {
		b := r.brokers[h.Change.Leader]
		switch {
		case h.MayBeWritten() && room[b.id] > 0:
			room[b.id]--
			passed = append(passed, h)
			r.handovers.Finish(h.Key())
		case h.Slow:
			b.responseTime = max(b.responseTime, h.ResponseTime)
			b.blocker = cmp.Or(h.Reason, b.blocker)
		case !h.MayBeWritten() && h.EndsTurn():
			b.blocker = h.Reason
			r.handovers.EndTurn(h.Key())
		}
	}
	if len(passed) == 0 {
		return nil
	}
	return electPreferred(passed)
}

// addHandovers queues the partitions of a broker whose turn goes on, and then further candidates until it has n quick handovers.
func (r *LeaderReturner) addHandovers(c *brokerinfo.Cluster, b *returningBroker, inTurn []image.PartitionKey, n int) {
	add := func(at image.PartitionKey) {
		if h := b.handoverOf(c, at); h != nil {
			r.handovers.Add(h)
		} else {
			r.handovers.EndTurn(at)
		}
	}

	limit := r.handovers.NumQuick() + n
	for _, at := range inTurn {
		add(at)
	}
	for len(b.candidates) > 0 && r.handovers.NumQuick() < limit {
		add(b.candidates[0])
		b.candidates = b.candidates[1:]
	}
}

// handoverOf returns the handover of a partition to the broker. If that is not worth a check, it returns nil, and records why.
func (b *returningBroker) handoverOf(c *brokerinfo.Cluster, at image.PartitionKey) *Handover {
	_, p := c.Partition(at)
	if isAway := p != nil && p.Preferred() == b.id && p.HasLeader() && p.Leader != b.id; !isAway {
		return nil
	}

	troubled := troubledReplica(c, p)
	switch {
	case !c.IsServingCopy(p, b.id):
		b.blocker = "Some of its replicas are out of sync or offline."
	case !c.Statuses[p.Leader].CanHandOver():
		b.blocker = fmt.Sprintf("Broker %d leads some of them, and is not known to be healthy.", p.Leader)
	case b.phase == returningEarly && troubled != goals.None:
		b.blocker = fmt.Sprintf("Broker %d has replicas of some of them, and is not known to be healthy.", troubled)
		b.progressAt = c.Now // The early return is kept for them.
	default:
		h := NewHandover(c, at, b.id, p.Replicas)
		// Apache's controller would not elect before its timer does, so weaker evidence could lose records that it keeps.
		h.NeedsFreshEvidence = !b.dueByTimer[at]
		return h
	}
	return nil
}

// troubledReplica returns an unfenced broker of a partition that may be sick, or None. It might not follow a new leader, which
// would stall writes that work now.
func troubledReplica(c *brokerinfo.Cluster, p *image.Partition) int32 {
	for _, id := range p.Replicas {
		if b, registered := c.Image.Broker(id); registered && !b.Fenced && !c.Statuses[id].Steady() {
			return id
		}
	}
	return goals.None
}

// electPreferred returns the plan that `yakt elect` would have for some handovers. It skips each partition that has changed
// since its check, or whose evidence has expired. A later survey finds that again.
func electPreferred(handovers []*Handover) func(*plan.View) plan.Result {
	req := &kmsg.ElectLeadersRequest{ElectionType: preferredElection}
	choices := map[image.PartitionKey]goals.Choice{}
	for _, h := range handovers {
		place := h.Place()
		req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: place.Topic, Partitions: []int32{place.Partition}})
		choices[h.Key()] = goals.Choice{Change: h.Change}
	}
	return func(v *plan.View) plan.Result {
		elected := plan.ElectChosen(v, req, choices)
		return plan.Result{Records: elected.Records, Compared: elected.Compared}
	}
}
