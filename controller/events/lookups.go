package events

// This file answers questions such as "when did this partition last change?" by reading the history backwards. The
// health checks use that to say since when, and why, something is wrong.

import (
	"context"
	"math"
	"slices"
	"strconv"
	"time"
)

// A lookup begins with a small page, since the event that it needs is often among the newest. Each further page is
// larger by a factor, up to a limit.
const (
	firstPageSize = 4
	pageGrowth    = 4
	maxPageSize   = 1000
)

// PartitionID names a partition.
type PartitionID struct {
	Topic     string
	Partition int32
}

// Found is the result of a lookup for some keys, such as partitions or brokers.
type Found[K comparable] struct {
	// Events has the newest event of each key for which the lookup has found one.
	Events map[K]Event
	// Since is the time back to which the history has no gap. A key without an event had none since then.
	Since time.Time
	// Whole says that Since is the creation of the cluster.
	Whole bool
}

// LastChanges returns the newest event of each of some partitions of a topic. That is a change, of
// which the event keeps only this partition, or else the creation of the partition. Changes for
// which counts returns false are skipped; nil counts all.
func LastChanges(
	ctx context.Context, h History, topic string, partitions []int32, counts func(Partition) bool,
) (Found[int32], error) {
	q := Query{Topic: topic, Types: []Type{
		TopicCreated, PartitionsAdded, PartitionsChanged, PartitionsUnclean, ReassignmentStarted, ReassignmentEnded,
	}}
	return lookUp(ctx, h, q, partitions, func(e Event, offer func(int32, Event)) {
		// The event of a creation only counts its partitions, whose ids follow each other.
		if e.Type == TopicCreated || e.Type == PartitionsAdded {
			first := e.firstCreatedPartition()
			for i := range e.Count {
				offer(int32(first+i), e)
			}
		}

		for _, p := range e.Partitions {
			if counts == nil || counts(p) {
				offer(p.ID, e.narrowedTo(p))
			}
		}
	})
}

// firstCreatedPartition returns the id of the first partition that a TopicCreated or a PartitionsAdded has created.
func (e *Event) firstCreatedPartition() int {
	if e.Type != PartitionsAdded {
		return 0
	}
	existing, _ := strconv.Atoi(e.valueBefore("partitions"))
	return existing
}

// ReassignmentStarts returns the event with which the latest reassignment of each partition began. For a cache, it also returns the
// latest start of each other partition that the search has passed, with only its type and time.
func ReassignmentStarts(ctx context.Context, h History, partitions []PartitionID) (Found[PartitionID], error) {
	wanted := map[PartitionID]bool{}
	for _, id := range partitions {
		wanted[id] = true
	}

	q := Query{ByTopic: true, Types: []Type{ReassignmentStarted}}
	passed := map[PartitionID]time.Time{}
	found, err := lookUp(ctx, h, q, partitions, func(e Event, offer func(PartitionID, Event)) {
		for _, p := range e.Partitions {
			id := PartitionID{Topic: e.Topic, Partition: p.ID}
			if wanted[id] {
				offer(id, e.narrowedTo(p)) // That builds a sentence, which is too costly for each partition of a large plan.
			} else if _, hasLater := passed[id]; !hasLater {
				passed[id] = e.Time
			}
		}
	})

	for id, began := range passed {
		found.Events[id] = Event{Type: ReassignmentStarted, Time: began}
	}
	return found, err
}

// ReplicasBeforeReassignment returns the replicas that partitions had before their running reassignments, and before any that
// those have replaced. It omits a partition if the history lacks that event.
func ReplicasBeforeReassignment(ctx context.Context, h History, partitions []PartitionID) (map[PartitionID][]int32, error) {
	q := Query{ByTopic: true, Types: []Type{ReassignmentStarted, ReassignmentEnded}}
	found, err := lookUp(ctx, h, q, partitions, func(e Event, offer func(PartitionID, Event)) {
		for _, p := range e.Partitions {
			replacesAnother := e.Type == ReassignmentStarted && len(p.Before.Adding)+len(p.Before.Removing) > 0
			if !replacesAnother {
				offer(PartitionID{Topic: e.Topic, Partition: p.ID}, Event{Type: e.Type, Partitions: []Partition{p}})
			}
		}
	})

	replicas := map[PartitionID][]int32{}
	for id, e := range found.Events {
		// Any start before the end of a reassignment belongs to an older move.
		if e.Type == ReassignmentStarted {
			replicas[id] = e.Partitions[0].Before.Replicas
		}
	}
	return replicas, err
}

// LastFencings returns the event that last fenced each broker. That is the registration of a new process, if the
// previous one was still unfenced. A broker that has never been unfenced has no such event.
func LastFencings(ctx context.Context, h History, brokers []int32) (Found[int32], error) {
	q := Query{Types: []Type{BrokerFenced, BrokerRegistered, BrokerUnfenced}}

	// The events come newest first, so this has the registration of each broker that follows the visited event.
	nextRegistration := map[int32]Event{}
	return lookUp(ctx, h, q, brokers, func(e Event, offer func(int32, Event)) {
		id := *e.Broker
		switch e.Type {
		case BrokerFenced:
			offer(id, e)
		case BrokerRegistered:
			nextRegistration[id] = e
		case BrokerUnfenced:
			if registration, found := nextRegistration[id]; found {
				offer(id, registration)
			}
		}
	})
}

// LastUnfencings returns the event that last unfenced each broker.
func LastUnfencings(ctx context.Context, h History, brokers []int32) (Found[int32], error) {
	q := Query{Types: []Type{BrokerUnfenced}}
	return lookUp(ctx, h, q, brokers, func(e Event, offer func(int32, Event)) { offer(*e.Broker, e) })
}

// UncleanElections returns the PartitionsUnclean events since a time, the oldest first. Of more than
// 1,000, it returns the newest. An event without a Topic stands for partitions of many topics.
func UncleanElections(ctx context.Context, h History, since time.Time) ([]Event, error) {
	// With Since alone, the page would have the oldest events. Before makes it have the newest.
	end := Position{Offset: math.MaxInt64}
	q := Query{Types: []Type{PartitionsUnclean}, Since: since, Before: &end, Limit: maxPageSize, Hurry: true}
	page, err := h.Read(ctx, q)

	// A gap passes all filters, but is no election.
	elections := slices.DeleteFunc(page.Events, func(e Event) bool { return e.Type == Gap })
	return elections, err
}

// narrowedTo returns a copy of the event, as if it had changed only one partition.
func (e Event) narrowedTo(p Partition) Event {
	e.Partitions = []Partition{p}
	e.Count = 1
	e.Shrank = 0
	e.Grew = 0
	e.Text = e.Sentence()
	return e
}

// lookUp reads the events of a query from the newest to the oldest, until each key has an event. It calls visit with
// each event, and visit calls offer for each key that the event is about. A key keeps the first event that is offered.
//
// The lookup stops where events may be missing. Otherwise it could return an older event in place of the newest.
func lookUp[K comparable](
	ctx context.Context, h History, q Query, keys []K, visit func(e Event, offer func(K, Event)),
) (Found[K], error) {
	result := Found[K]{Events: map[K]Event{}}
	missing := map[K]bool{}
	for _, key := range keys {
		missing[key] = true
	}
	offer := func(key K, e Event) {
		if missing[key] {
			delete(missing, key)
			result.Events[key] = e
		}
	}

	q.Hurry = true
	q.Limit = firstPageSize
	for {
		page, err := h.Read(ctx, q)
		if err != nil {
			return result, err
		}
		result.Since = page.Begins
		result.Whole = page.Whole

		// A history that runs out of room drops its oldest changes of ISRs and leaders. For a query that needs those,
		// the history therefore only reaches back to Page.Thinned.
		thinned := !page.Thinned.IsZero() && slices.Contains(q.Types, PartitionsChanged)
		if thinned {
			result.Since = page.Thinned
			result.Whole = false
		}

		for _, e := range slices.Backward(page.Events) {
			if thinned && !e.Time.After(page.Thinned) {
				return result, nil
			}
			if e.Type == Gap {
				result.Since = e.Time
				result.Whole = false
				return result, nil
			}
			visit(e, offer)
		}
		if len(missing) == 0 || page.Previous == "" {
			return result, nil
		}

		before, err := ParsePosition(page.Previous)
		if err != nil {
			return result, err
		}
		q.Before = &before
		q.Limit = min(pageGrowth*q.Limit, maxPageSize)
	}
}
