package balance

// This file chooses the automatic preferred leader elections of one round. Each is a handover, so it waits until the
// preferred leader has the records of the present one.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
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
	for _, b := range ready {
		_, preferred := c.Image.NumReplicas(b.id)
		size := max(brokerBatchSize, preferred/maxBatchesPerBroker)
		share := max(1, clusterBatchSize/len(ready))
		handovers = append(handovers, b.dequeue(c, min(size, share))...)
	}
	r.checker.check(c, collector, handovers)

	var passed []*handover
	for _, h := range handovers {
		b := r.brokers[h.change.Leader]
		switch {
		case h.finding.blockedReason == "":
			passed = append(passed, h)
		case h.finding.endsTurn():
			b.obstacle = h.finding.blockedReason
			r.checker.forget(h.partition.at) // Its next turn has all checks again.
		default:
			b.queue = slices.Insert(b.queue, 0, h.partition.at)
		}
	}
	if len(passed) == 0 {
		return nil
	}
	return electPreferred(passed)
}

// dequeue takes partitions from the broker's queue until it has n handovers that are worth a check.
func (b *returningBroker) dequeue(c *Cluster, n int) (handovers []*handover) {
	for len(b.queue) > 0 && len(handovers) < n {
		at := b.queue[0]
		b.queue = b.queue[1:]

		t, p := c.Partition(at)
		isAway := p != nil && p.Preferred() == b.id && p.HasLeader() && p.Leader != b.id
		switch {
		case !isAway:
		case !c.IsServingCopy(p, b.id):
			b.obstacle = "Some of its replicas are out of sync or offline."
		case !c.Accounts[p.Leader].CanHandOver():
			b.obstacle = fmt.Sprintf("Broker %d leads some of them, and is not known to be healthy.", p.Leader)
		default:
			handovers = append(handovers, newHandover(c, partition{Partition: p, at: at, topic: t}, b.id, p.Replicas))
		}
	}
	return handovers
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
