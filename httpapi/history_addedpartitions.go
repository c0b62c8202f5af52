package httpapi

// This file finds out whether partitions were added to a topic after its creation. The health checks ask that about
// the internal topics for each report, and the search may read the whole history, so its result is cached.

import (
	"context"
	"sync"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// addedPartitions caches the latest addition of partitions to some topics, by name. Any goroutine may use it.
type addedPartitions struct {
	mu      sync.Mutex
	byTopic map[string]addition
}

// addition is the result of one search. It holds as long as the topic keeps its id and its number of partitions.
type addition struct {
	topicID    records.UUID
	partitions int
	// event is nil if the history has no addition.
	event *events.Event
}

// latest returns the event that last added partitions to a topic, or nil if the history has none or cannot be read.
func (a *addedPartitions) latest(ctx context.Context, history events.History, topic *image.Topic) *events.Event {
	a.mu.Lock()
	cached, found := a.byTopic[topic.Name]
	a.mu.Unlock()
	if found && cached.topicID == topic.ID && cached.partitions == topic.NumPartitions() {
		return cached.event
	}

	types := []events.Type{events.TopicCreated, events.PartitionsAdded}
	page, err := history.Read(ctx, events.Query{Topic: topic.Name, Types: types, Limit: 1, Hurry: true})
	if err != nil {
		return nil
	}

	result := addition{topicID: topic.ID, partitions: topic.NumPartitions()}
	for _, event := range page.Events {
		switch event.Type {
		case events.PartitionsAdded:
			result.event = &event
		case events.Gap:
			return nil // Another node may still fill the gap, so this result is not cached.
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byTopic == nil {
		a.byTopic = map[string]addition{}
	}
	a.byTopic[topic.Name] = result
	return result.event
}
