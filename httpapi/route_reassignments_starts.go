package httpapi

// This file finds out when reassignments began. Each health report asks that, and the search reads the events of all moves that
// have started since, so its results are cached until another one starts.

import (
	"context"
	"maps"
	"sync"
	"time"

	"yakt/controller/events"
)

// moveStarts caches when the reassignments of some partitions began. Any goroutine may use it.
type moveStarts struct {
	mu sync.Mutex
	// newest is the latest start in the history for which times holds.
	newest newestStart
	// times is replaced, never changed.
	times map[events.PartitionID]time.Time
}

// newestStart identifies the latest event that has started reassignments, or a later gap.
type newestStart struct {
	offset int64
	count  int
	kind   events.Type
}

// lookUp is events.ReassignmentStarts, but its events have only their time and type, which every caller may see.
func (m *moveStarts) lookUp(
	ctx context.Context, history events.History, partitions []events.PartitionID,
) events.Found[events.PartitionID] {
	result := events.Found[events.PartitionID]{Events: map[events.PartitionID]events.Event{}}
	page, err := history.Read(ctx, events.Query{Types: []events.Type{events.ReassignmentStarted}, Limit: 1, Hurry: true})
	if err != nil {
		return result
	}
	var newest newestStart
	for _, e := range page.Events {
		newest = newestStart{offset: e.Offset, count: e.Count, kind: e.Type}
	}

	times := m.ifCurrent(newest)
	var missing []events.PartitionID
	for _, id := range partitions {
		if _, cached := times[id]; !cached {
			missing = append(missing, id)
		}
	}
	if len(missing) > 0 {
		found, err := events.ReassignmentStarts(ctx, history, missing)
		if err == nil { // A failed search cannot know how far back a partition had no event.
			result.Since = found.Since
			result.Whole = found.Whole
		}
		// The starts that the search has passed spare the requests about other topics their own searches.
		times = maps.Clone(times)
		for id, e := range found.Events {
			times[id] = e.Time
		}
		m.store(newest, times)
	}

	for _, id := range partitions {
		if began, known := times[id]; known {
			result.Events[id] = events.Event{Time: began, Type: events.ReassignmentStarted}
		}
	}
	return result
}

// ifCurrent returns the cached times. After another start it returns none, or a new move would inherit the age of an old one.
func (m *moveStarts) ifCurrent(newest newestStart) map[events.PartitionID]time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.newest != newest || m.times == nil {
		return map[events.PartitionID]time.Time{}
	}
	return m.times
}

func (m *moveStarts) store(newest newestStart, times map[events.PartitionID]time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.newest = newest
	m.times = times
}
