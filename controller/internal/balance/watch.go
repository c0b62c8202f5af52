package balance

// This file has what the balancer does also while there is no goal: it polls the brokers' disks, and lets package
// policies decide whether to set a goal or to remove one.

import (
	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
)

// WatchInterval is the time between two calls of Watch.
const WatchInterval = policies.Interval

// Watch asks the brokers about their disks, and returns the step with which a policy or the growth of topics sets or removes
// a goal, or nil. It must not overlap with Round.
func (b *Balancer) Watch(c Cluster, collector *brokerinfo.Collector) *goals.Step {
	if c.Statuses == nil {
		return nil
	}
	before := goals.Read(c.Image)
	threshold := before.Policies.Threshold()
	b.disks.Poll(collector, brokerinfo.DiskPoll{Image: c.Image, Now: c.Now, Serves: c.Serves, Threshold: threshold})

	sizes := func() *brokerinfo.Sizes { return collector.Sizes(c.SizesQuery(workplan.PreviewSizesAge, true)) }
	facts := policies.Facts{Cluster: &c, Sizes: sizes, Work: b.automatic, Stuck: b.stuck}
	if before.Policies[goals.RelieveAbove] != 0 {
		facts.Disks, _ = b.disks.Report(threshold)
	}
	if !before.HasGoal() {
		// No round runs without a goal, so what the last one has seen is out of date.
		facts.Work = policies.Work{}
		facts.Stuck = nil
	}
	decision := b.policies.Decide(facts)
	b.intents.Store(&decision.Intents)
	b.policyMemory.Store(b.policies.ForTrial())

	if decision.Goals.SameGoals(before) {
		return b.grow(&c, collector)
	}
	return &goals.Step{Before: before, After: decision.Goals}
}

// Watched returns what Watch has seen of the disks, and what the policies are about to do.
func (b *Balancer) Watched(img *image.Image) *report.Watch {
	watch := &report.Watch{Threshold: goals.ReadPolicies(img).Threshold()}
	watch.Disks, watch.Unchecked = b.disks.Report(watch.Threshold)
	watch.FailedDirs = b.disks.FailedDirs()

	if intents := b.intents.Load(); intents != nil {
		watch.Intents = *intents
	}
	return watch
}

// WaitingTopics returns the topics that lack replicas, and cannot grow now.
func (b *Balancer) WaitingTopics() report.WaitingTopics {
	if waiting := b.waitingTopics.Load(); waiting != nil {
		return *waiting
	}
	return report.WaitingTopics{}
}

// Filling returns the brokers that new partitions should avoid, because a disk of theirs is filling up. The caller must
// not change the result.
func (b *Balancer) Filling() map[int32]bool { return b.disks.Filling() }

// FreePercent returns how much of each broker's fullest disk is free, as far as that is known. The caller must not change
// the result.
func (b *Balancer) FreePercent() map[int32]int { return b.disks.FreePercent() }
