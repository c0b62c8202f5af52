package httpapi

// This file lets package health look into the history of events, for example to say since when a partition is offline.
// Its answers quote those events, so each one is cut down to what /v1/events would show the same caller. Of an
// event that /v1/events hides altogether, the time, the type and the count remain; see redacted.

import (
	"context"
	"math"
	"net/http"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/httpapi/health"
)

// lookupTimeout limits the time that one answer of package health spends on the history, in all its lookups together.
const lookupTimeout = 2 * time.Second

// historyLookup implements health.History for one request. A lookup that fails returns what it has found until then,
// and claims nothing about the events that it lacks.
type historyLookup struct {
	// ctx is the context of the request.
	ctx     context.Context
	history events.History
	// addedDisks, addedPartitions and moveStarts are shared by all requests.
	addedDisks      *addedDisks
	addedPartitions *addedPartitions
	moveStarts      *moveStarts
	// viewer decides what the caller may see of an event.
	viewer *eventViewer
	// deadline is the time at which all lookups for this request give up.
	deadline time.Time
}

// historyLookupFor returns the lookups for a request.
func (s *Server) historyLookupFor(r *http.Request) historyLookup {
	return s.newHistoryLookup(r.Context(), s.eventViewerOf(r))
}

// newHistoryLookup returns the lookups for one answer. Their time starts now.
func (s *Server) newHistoryLookup(ctx context.Context, viewer *eventViewer) historyLookup {
	return historyLookup{
		ctx:             ctx,
		history:         s.config.History,
		addedDisks:      &s.addedDisks,
		addedPartitions: &s.addedPartitions,
		moveStarts:      &s.moveStarts,
		viewer:          viewer,
		deadline:        time.Now().Add(lookupTimeout),
	}
}

// addTo lets the checks of some facts use these lookups.
func (l historyLookup) addTo(facts *health.Facts) {
	facts.History = l
	facts.AddedPartitions = func(topic *image.Topic) *events.Event {
		ctx, cancel := context.WithDeadline(l.ctx, l.deadline)
		defer cancel()
		return l.addedPartitions.latest(ctx, l.history, topic) // The checks show only its time.
	}
	facts.LastUnfencings = func(brokers []int32) events.Found[int32] {
		return lookUp(l, func(ctx context.Context) (events.Found[int32], error) {
			return events.LastUnfencings(ctx, l.history, brokers)
		})
	}
	facts.LastDeletion = l.lastDeletion
}

// lastDeletion returns when a topic was last deleted, or the zero time if it finds no deletion since a time.
func (l historyLookup) lastDeletion(topic string, since time.Time) (last time.Time) {
	ctx, cancel := context.WithDeadline(l.ctx, l.deadline)
	defer cancel()

	// With Since alone, the page would have the oldest events. Before makes it have the newest.
	end := events.Position{Offset: math.MaxInt64}
	q := events.Query{Topic: topic, Types: []events.Type{events.TopicDeleted}, Since: since, Before: &end, Hurry: true}
	page, _ := l.history.Read(ctx, q) // After an error it has merely found fewer.
	for _, event := range page.Events {
		if event.Type == events.TopicDeleted { // A gap passes all filters.
			last = event.Time
		}
	}
	return last
}

// LastChanges returns the newest event of each of some partitions of a topic. It skips the changes for which counts
// returns false.
func (l historyLookup) LastChanges(
	topic string, partitions []int32, counts func(events.Partition) bool,
) events.Found[int32] {
	return lookUp(l, func(ctx context.Context) (events.Found[int32], error) {
		return events.LastChanges(ctx, l.history, topic, partitions, counts)
	})
}

// ReassignmentStarts returns when the latest reassignment of each of some partitions began.
func (l historyLookup) ReassignmentStarts(partitions []events.PartitionID) events.Found[events.PartitionID] {
	ctx, cancel := context.WithDeadline(l.ctx, l.deadline)
	defer cancel()
	return l.moveStarts.lookUp(ctx, l.history, partitions)
}

// LastFencings returns the event with which each of some brokers was last fenced.
func (l historyLookup) LastFencings(brokers []int32) events.Found[int32] {
	return lookUp(l, func(ctx context.Context) (events.Found[int32], error) {
		return events.LastFencings(ctx, l.history, brokers)
	})
}

// UncleanElections returns the events of the unclean elections since a time. After a timeout some may be missing.
// Package health only makes a note of them, so no verdict depends on that.
func (l historyLookup) UncleanElections(since time.Time) []events.Event {
	ctx, cancel := context.WithDeadline(l.ctx, l.deadline)
	defer cancel()

	elections, _ := events.UncleanElections(ctx, l.history, since) // After an error it has merely found fewer.
	elections = l.addedDisks.withoutHarmless(ctx, l.history, elections)
	for i, event := range elections {
		elections[i] = l.redacted(event)
	}
	return elections
}

// lookUp runs one search within the deadline, and redacts the events that it has found.
func lookUp[K comparable](l historyLookup, find func(context.Context) (events.Found[K], error)) events.Found[K] {
	ctx, cancel := context.WithDeadline(l.ctx, l.deadline)
	defer cancel()

	found, err := find(ctx)
	if err != nil {
		// Since claims that a key without an event has had none since that time. A failed search cannot know that.
		found.Since = time.Time{}
		found.Whole = false
	}

	for key, event := range found.Events {
		found.Events[key] = l.redacted(event)
	}
	return found
}

// redacted removes from an event what the caller may not see. Even a hidden event keeps its time, its type
// and its count, so that all callers get the same verdict.
func (l historyLookup) redacted(event events.Event) events.Event {
	if !l.viewer.redactAndAllow(&event) {
		return events.Event{Time: event.Time, Type: event.Type, Count: event.Count}
	}

	// The sentence is made from what is left, so that it repeats nothing that was removed.
	event.Text = event.Sentence()
	return event
}
