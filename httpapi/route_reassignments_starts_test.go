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
