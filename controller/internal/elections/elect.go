package elections

// This file gathers the evidence for `yakt elect`. Kafka's ElectLeaders (KIP-460) goes by the metadata alone. Here a
// preferred leader must first show that it has the records of the present one, as in the balancer's own handovers.
// elect_unclean.go has the other type of election. The writer then holds the elections.

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
)

// preferredElection is the ElectionType of a request that returns partitions to their preferred leaders.
const preferredElection = 0

// Choices has the evidence for an operator's elections.
type Choices struct {
	// Leaders has for each partition the leader that the writer may elect, or the reason not to.
	Leaders map[image.PartitionKey]goals.Choice
	// Findings has what the operator is told about some of them.
	Findings map[image.Place]report.Finding
}

// Elector gathers that evidence for one term of the active controller. Any goroutine may use it.
type Elector struct {
	history *ISRHistory
	// handovers lets the next attempt continue the comparisons of the last. It is nil while a request uses it.
	handovers atomic.Pointer[HandoverQueue]
}

// NewElector returns the Elector for the term of a history.
func NewElector(history *ISRHistory) *Elector { return &Elector{history: history} }

// Choose asks the brokers about the partitions of a request. look returns the present cluster. broker is the operator's
// choice for unclean elections, or nil.
func (e *Elector) Choose(
	ctx context.Context, look func() brokerinfo.Cluster, collector *brokerinfo.Collector, req *kmsg.ElectLeadersRequest, broker *int32,
) Choices {
	result := Choices{Leaders: map[image.PartitionKey]goals.Choice{}, Findings: map[image.Place]report.Finding{}}
	if req.ElectionType == preferredElection {
		e.choosePreferred(ctx, look, collector, req, result)
	} else {
		chooseUnclean(ctx, look, collector, req, broker, result)
	}
	return result
}

// choosePreferred adds a choice for each partition of a request that has a leader.
func (e *Elector) choosePreferred(
	ctx context.Context, look func() brokerinfo.Cluster, collector *brokerinfo.Collector, req *kmsg.ElectLeadersRequest, result Choices,
) {
	queue := e.handovers.Swap(nil)
	if queue == nil {
		queue = NewHandoverQueue(e.history)
	}
	handovers := checkPreferred(look(), queue, collector, req)

	// The follower of a busy partition needs a second check, in which it can reach the log end from the first.
	mayPassSoon := func(h *Handover) bool { return h.State == Blocked || h.State == Comparing }
	if slices.ContainsFunc(handovers, mayPassSoon) {
		select {
		case <-time.After(RecheckInterval):
			handovers = checkPreferred(look(), queue, collector, req)
		case <-ctx.Done():
		}
	}
	e.handovers.Store(queue)

	for _, h := range handovers {
		result.Leaders[h.Key()] = goals.Choice{Change: h.Change, Objection: h.Reason}
		if h.State != Confirmed {
			result.Findings[h.Place()] = operatorsFinding(h)
		}
	}
}

// operatorsFinding returns when to try a refused election again, or on what weaker evidence it is held.
func operatorsFinding(h *Handover) report.Finding {
	switch h.State {
	case Presumed:
		return report.Finding{Text: fmt.Sprintf("The election relies on a steady ISR, and may lose records with acks=1, because %s.",
			h.FallbackCause)}
	case Comparing, Late:
		return report.Finding{Wait: RecheckInterval, Slow: true}
	}
	return report.Finding{Wait: max(h.TimeToSettle, RecheckInterval)}
}

// checkPreferred checks the handover to the preferred leader for each partition of a request that has a leader.
func checkPreferred(c brokerinfo.Cluster, queue *HandoverQueue, collector *brokerinfo.Collector, req *kmsg.ElectLeadersRequest) []*Handover {
	for _, p := range namedPartitions(c.Image, req) {
		if p.HasLeader() {
			queue.Add(NewHandover(&c, p.at, p.Preferred(), p.Replicas))
		}
	}
	return queue.Check(&c, collector)
}

// partition is a partition as an image has it, with its id and its topic.
type partition struct {
	*image.Partition
	at    image.PartitionKey
	topic *image.Topic
}

// namedPartitions returns the partitions that a request names, as far as they exist. It returns each only once.
func namedPartitions(img *image.Image, req *kmsg.ElectLeadersRequest) (all []partition) {
	seen := map[image.PartitionKey]bool{}
	for _, topic := range req.Topics {
		t, known := img.TopicByName(topic.Topic)
		if !known {
			continue
		}
		for _, id := range topic.Partitions {
			at := image.PartitionKey{Topic: t.ID, ID: id}
			if p, ok := t.Partition(id); ok && !seen[at] {
				seen[at] = true
				all = append(all, partition{Partition: &p, at: at, topic: t})
			}
		}
	}
	return all
}

// place names the partition as operators do, by the name of its topic.
func (p partition) place() image.Place { return image.Place{Topic: p.topic.Name, Partition: p.at.ID} }
