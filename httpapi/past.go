package httpapi

import (
	"context"
	"time"

	"yakt/controller/events"
)

// lookupTimeout limits the time that one answer of package health spends on the history.
const lookupTimeout = 2 * time.Second

// past implements health.History. After an error it claims nothing about the events that it lacks.
type past struct {
	ctx      context.Context
	history  events.History
	deadline time.Time
}

func (p past) LastChanges(topic string, partitions []int32, counts func(events.Partition) bool) events.Found[int32] {
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	return certain(events.LastChanges(ctx, p.history, topic, partitions, counts))
}

func (p past) ReassignmentStarts(partitions []events.PartitionID) events.Found[events.PartitionID] {
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	return certain(events.ReassignmentStarts(ctx, p.history, partitions))
}

func (p past) LastFencings(brokers []int32) events.Found[int32] {
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	return certain(events.LastFencings(ctx, p.history, brokers))
}

func certain[K comparable](found events.Found[K], err error) events.Found[K] {
	if err != nil {
		found.Since = time.Time{}
	}
	return found
}
