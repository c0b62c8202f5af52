package workplan

// This file finds what a reassignment leaves behind if it replaces a running one. The former target stays a replica until the
// new reassignment ends, so it goes on copying.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/collections"
)

// formerTargets returns the brokers that an earlier move has added to a partition, and that go on copying although a task omits them.
func (c *Cluster) formerTargets(task Task, p *image.Partition) (brokers []int32) {
	if endsAtOnce(p, task.To) {
		return nil
	}

	runningTarget := collections.Without(p.Replicas, p.Removing...)
	changesTarget := p.Reassigning() && !slices.Equal(runningTarget, task.To)
	for _, id := range collections.Without(p.Replicas, task.To...) {
		isBeingAdded := !slices.Contains(task.From, id)

		// After a change of the target, the metadata lists the former one like an original replica. Only its lag gives it away.
		broker, registered := c.Image.Broker(id)
		stillCopies := registered && broker.Active() && !slices.Contains(p.ISR, id)

		if isBeingAdded || (stillCopies && changesTarget) {
			brokers = append(brokers, id)
		}
	}
	return brokers
}

// endsAtOnce reports whether a reassignment to a target would have no replica to wait for.
func endsAtOnce(p *image.Partition, target []int32) bool {
	established := collections.Without(p.Replicas, p.Adding...)
	awaited := collections.Without(target, established...)
	removed := collections.Without(p.Replicas, target...)
	if len(awaited) < len(removed) {
		awaited = target // With fewer replicas than before, all that remain must be in sync.
	}
	return len(collections.Without(awaited, p.ISR...)) == 0
}

// cancellable returns those of some former targets that a cancellation removes. It returns none if the cancellation would leave
// no replica in sync.
func cancellable(formerTargets []int32, p *image.Partition) []int32 {
	if len(collections.Without(p.ISR, p.Adding...)) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(formerTargets), func(id int32) bool { return !slices.Contains(p.Adding, id) })
}

// describeFormerTargets compares what the former targets of some moves have yet to copy with their disks. It skips the brokers that
// get a new replica too, because the check of those counts all their copies.
func (f *forecaster) describeFormerTargets(moves []report.MoveForecast) (described []report.ReceiverForecast) {
	var brokers []int32
	for _, move := range moves {
		brokers = append(brokers, move.FormerTargets...)
	}
	slices.Sort(brokers)

	for _, broker := range slices.Compact(brokers) {
		if f.cluster.HasProcess(broker) && f.intakes[broker].replicas == 0 {
			described = append(described, f.compareWithDisks(broker, intake{}))
		}
	}
	return described
}
