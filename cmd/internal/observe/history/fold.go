package history

// This file folds a run of changes of ISRs in a page into one event. A broker that returns joins its ISRs in hundreds
// of requests, and a slow one leaves and joins them all day. In the list of all events, such a run would hide
// everything else. Only the page is changed, and the stored events stay as they are.

import (
	"time"

	"yakt/controller/events"
)

const (
	// maxUnfolded is the number of events in the longest run that stays as it is.
	maxUnfolded = 3
	// maxFolded limits the events that one folded event stands for, and so the work for a page.
	maxFolded = 1000
	// maxFoldTime limits the time that one folded event spans.
	maxFoldTime = time.Hour
)

// isrRun describes the changes of ISRs with which a page ends.
type isrRun struct {
	// length is the number of these events, before they were folded.
	length int
	// began is the time of the one that the scan has found first.
	began time.Time
}

// fold takes the next event of a scan. If that continues a run which is long enough, it is merged into the last event
// of the page, and fold returns true. Otherwise the caller has to add the event.
func (s *scan) fold(next *events.Event) (folded bool) {
	run := &s.isrs
	isISRChange := next.Type == events.PartitionsChanged && next.Cause == events.LeaderRequest
	if !isISRChange || !foldsRuns(&s.query) {
		run.length = 0
		return false
	}

	// The scan may go in either direction.
	tooLong := run.length == maxFolded || next.Time.Sub(run.began).Abs() > maxFoldTime
	if run.length == 0 || tooLong {
		*run = isrRun{began: next.Time}
	}
	run.length++
	if run.length <= maxUnfolded {
		return false
	}

	if run.length == maxUnfolded+1 {
		s.page.Events = foldLast(s.page.Events, maxUnfolded)
	}
	merge(&s.page.Events[len(s.page.Events)-1], next)
	return true
}

// foldsRuns reports whether a query gets folded events. One that searches for something, or follows the history,
// wants each single event.
func foldsRuns(q *events.Query) bool {
	searches := q.Topic != "" || q.Principal != "" || q.Types != nil
	return !searches && !q.Follow
}

// foldLast replaces the last n events of a list with one that stands for them. That one has no text yet.
func foldLast(list []events.Event, n int) []events.Event {
	start := len(list) - n
	first := &list[start]
	sum := events.Event{
		ID:      first.ID,
		Time:    first.Time,
		Offset:  first.Offset,
		Type:    first.Type,
		Cause:   first.Cause,
		Request: first.Request,
	}
	for i := start; i < len(list); i++ {
		merge(&sum, &list[i])
	}
	return append(list[:start], sum)
}

// merge adds the next event of a scan to a folded one, in either direction. The sum has the id and the time of the
// newest event, and the offset of the oldest.
func merge(sum, e *events.Event) {
	if e.Offset > sum.Offset {
		sum.ID = e.ID
		sum.Time = e.Time
	}
	sum.Offset = min(sum.Offset, e.Offset)
	include(sum, e)
}

// describeFolds writes the sentences of the folded events, whose counts are final once the scan has ended.
func (s *scan) describeFolds() {
	for i := range s.page.Events {
		if e := &s.page.Events[i]; e.Text == "" {
			e.Text = e.Sentence()
		}
	}
}
