package httpapi

import (
	"context"
	"net/http"
	"time"

	"yakt/controller/access"
	"yakt/controller/events"
)

// lookupTimeout limits the time that one answer of package health spends on the history.
const lookupTimeout = 2 * time.Second

// past implements health.History for one caller. After an error it claims nothing about the events
// that it lacks.
type past struct {
	ctx      context.Context
	history  events.History
	viewer   *eventViewer
	deadline time.Time
}

func (s *Server) past(r *http.Request) past {
	v := &eventViewer{viewer: s.viewer(r)}
	v.cluster = v.may(access.Describe, access.Cluster)
	return past{r.Context(), s.config.History, v, time.Now().Add(lookupTimeout)}
}

func (p past) LastChanges(topic string, partitions []int32, counts func(events.Partition) bool) events.Found[int32] {
	return lookUp(p, func(ctx context.Context) (events.Found[int32], error) {
		return events.LastChanges(ctx, p.history, topic, partitions, counts)
	})
}

func (p past) ReassignmentStarts(partitions []events.PartitionID) events.Found[events.PartitionID] {
	return lookUp(p, func(ctx context.Context) (events.Found[events.PartitionID], error) {
		return events.ReassignmentStarts(ctx, p.history, partitions)
	})
}

func (p past) LastFencings(brokers []int32) events.Found[int32] {
	return lookUp(p, func(ctx context.Context) (events.Found[int32], error) {
		return events.LastFencings(ctx, p.history, brokers)
	})
}

func (p past) UncleanElections(since time.Time) []events.Event {
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	all, _ := events.UncleanElections(ctx, p.history, since)
	for i, e := range all {
		all[i] = p.permitted(e)
	}
	return all
}

func lookUp[K comparable](p past, find func(context.Context) (events.Found[K], error)) events.Found[K] {
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	found, err := find(ctx)
	if err != nil {
		found.Since = time.Time{}
	}
	for key, e := range found.Events {
		found.Events[key] = p.permitted(e)
	}
	return found
}

// permitted returns what /v1/events would show the caller of an event. A hidden event keeps its time
// and its count, so that all callers get the same verdict.
func (p past) permitted(e events.Event) events.Event {
	if !p.viewer.show(&e) {
		return events.Event{Time: e.Time, Type: e.Type, Count: e.Count}
	}
	e.Text = e.Sentence()
	return e
}
