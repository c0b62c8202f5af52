package events

import (
	"context"
	"math"
	"slices"
	"strconv"
	"time"
)

// PartitionID names a partition.
type PartitionID struct {
	Topic     string
	Partition int32
}

// Found has the events that a lookup has found.
type Found[K comparable] struct {
	Events map[K]Event
	// Since is the time back to which the history has no gap. A key without an event had none
	// since then. Whole tells that this is the creation of the cluster.
	Since time.Time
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
	return lookUp(ctx, h, q, partitions, func(e Event, found func(int32, Event)) {
		if e.Type == TopicCreated || e.Type == PartitionsAdded {
			first := 0
			if e.Type == PartitionsAdded {
				first, _ = strconv.Atoi(e.valueBefore("partitions"))
			}
			for i := range e.Count {
				found(int32(first+i), e)
			}
		}
		for _, p := range e.Partitions {
			if counts == nil || counts(p) {
				found(p.ID, e.narrowedTo(p))
			}
		}
	})
}

// ReassignmentStarts returns the event with which the latest reassignment of each partition began.
func ReassignmentStarts(ctx context.Context, h History, partitions []PartitionID) (Found[PartitionID], error) {
	q := Query{ByTopic: true, Types: []Type{ReassignmentStarted}}
	return lookUp(ctx, h, q, partitions, func(e Event, found func(PartitionID, Event)) {
		for _, p := range e.Partitions {
			found(PartitionID{e.Topic, p.ID}, e.narrowedTo(p))
		}
	})
}

// LastFencings returns the event that last fenced each broker. A broker that has not been unfenced
// since it registered has no such event, or an older one.
func LastFencings(ctx context.Context, h History, brokers []int32) (Found[int32], error) {
	return lookUp(ctx, h, Query{Types: []Type{BrokerFenced}}, brokers, func(e Event, found func(int32, Event)) {
		found(*e.Broker, e)
	})
}

// UncleanElections returns the PartitionsUnclean events since a time, the oldest first. Of more than
// 1,000, it returns the newest. An event without a Topic stands for partitions of many topics.
func UncleanElections(ctx context.Context, h History, since time.Time) ([]Event, error) {
	end := Position{Offset: math.MaxInt64}
	page, err := h.Read(ctx, Query{
		Types: []Type{PartitionsUnclean}, Since: since, Before: &end, Limit: 1000, Hurry: true,
	})
	return slices.DeleteFunc(page.Events, func(e Event) bool { return e.Type == Gap }), err
}

// narrowedTo returns the event as if it had changed one partition.
func (e Event) narrowedTo(p Partition) Event {
	e.Partitions, e.Count = []Partition{p}, 1
	e.Shrank, e.Grew = 0, 0
	e.Text = e.Sentence()
	return e
}

// lookUp reads the history backwards until each key has an event. It stops at a gap, which may hide
// newer events than those before it, and where events of its types have been dropped.
func lookUp[K comparable](
	ctx context.Context, h History, q Query, keys []K, visit func(Event, func(K, Event)),
) (Found[K], error) {
	result := Found[K]{Events: map[K]Event{}}
	missing := map[K]bool{}
	for _, k := range keys {
		missing[k] = true
	}
	found := func(k K, e Event) {
		if missing[k] {
			delete(missing, k)
			result.Events[k] = e
		}
	}
	for q.Hurry, q.Limit = true, 4; ; q.Limit = min(4*q.Limit, 1000) {
		page, err := h.Read(ctx, q)
		if err != nil {
			return result, err
		}
		result.Since, result.Whole = page.Begins, page.Whole
		thinned := !page.Thinned.IsZero() && slices.Contains(q.Types, PartitionsChanged)
		if thinned {
			result.Since, result.Whole = page.Thinned, false
		}
		for _, e := range slices.Backward(page.Events) {
			if thinned && !e.Time.After(page.Thinned) {
				return result, nil
			}
			if e.Type == Gap {
				result.Since, result.Whole = e.Time, false
				return result, nil
			}
			visit(e, found)
		}
		if len(missing) == 0 || page.Previous == "" {
			return result, nil
		}
		before, err := ParsePosition(page.Previous)
		if err != nil {
			return result, err
		}
		q.Before = &before
	}
}
