package httpapi

import (
	"context"
	"testing"
	"time"

	"yakt/controller/events"
)

// oneStart is a history with the start of one reassignment. It counts the searches.
type oneStart struct {
	events.History
	offset   int64
	searches int
}

func (h *oneStart) Read(_ context.Context, q events.Query) (events.Page, error) {
	if q.ByTopic {
		h.searches++
	}
	e := events.Event{Type: events.ReassignmentStarted, Time: time.Unix(h.offset, 0), Topic: "t", Partitions: []events.Partition{{}}}
	e.Offset = h.offset
	return events.Page{Events: []events.Event{e}}, nil
}

func TestHistoryIsSearchedAgainOnlyAfterAnotherMoveStarts(t *testing.T) {
	var cache moveStarts
	var history oneStart
	id := events.PartitionID{Topic: "t"}
	for _, starts := range []int{1, 1, 2, 2} {
		history.offset = int64(starts)
		began := cache.lookUp(t.Context(), &history, []events.PartitionID{id}).Events[id].Time
		if began.Unix() != history.offset || history.searches != starts {
			t.Errorf("after %d starts: got start %d with %d searches", starts, began.Unix(), history.searches)
		}
	}
}

// severalStarts is a history in which the topic a has begun to move twice, and b once before that. It counts the searches.
type severalStarts struct {
	events.History
	searches int
}

func (h *severalStarts) Read(_ context.Context, q events.Query) (page events.Page, _ error) {
	if q.ByTopic {
		h.searches++
	}
	for second, topic := range []string{"b", "a", "a"} {
		page.Events = append(page.Events, events.Event{
			Type: events.ReassignmentStarted, Time: time.Unix(int64(second), 0), Topic: topic, Partitions: []events.Partition{{}},
		})
	}
	return page, nil
}

func TestOneSearchServesAllTopicsThatItHasPassed(t *testing.T) {
	var cache moveStarts
	var history severalStarts
	for _, want := range []struct {
		topic string
		began int64
	}{{"b", 0}, {"a", 2}} {
		id := events.PartitionID{Topic: want.topic}
		found := cache.lookUp(t.Context(), &history, []events.PartitionID{id})
		if began := found.Events[id].Time.Unix(); began != want.began || len(found.Events) != 1 || history.searches != 1 {
			t.Errorf("%s: got %d starts, with the time %d, after %d searches", want.topic, len(found.Events), began, history.searches)
		}
	}
}
