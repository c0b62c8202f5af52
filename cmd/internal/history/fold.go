package history

import (
	"time"

	"yakt/controller/events"
)

// A broker that returns joins its ISRs in hundreds of requests, and a slow one leaves and joins them
// all day. In the list of all events, such a run would hide everything else, so it becomes one event.

const (
	// maxUnfolded is the longest run that stays as it is.
	maxUnfolded = 3
	// These limit what one event stands for, and so the work for a page.
	maxFolded   = 1000
	maxFoldTime = time.Hour
)

// isrRun is the changes of ISRs at the end of a page.
type isrRun struct {
	length int
	began  time.Time
}

// fold reports whether the last event of the page now stands for the next one too.
func (s *scan) fold(next *events.Event) bool {
	q, run := &s.query, &s.isrs
	if q.Topic != "" || q.Principal != "" || q.Types != nil || q.Follow ||
		next.Type != events.PartitionsChanged || next.Cause != events.LeaderRequest {
		run.length = 0
		return false
	}
	if run.length == 0 || run.length == maxFolded || next.Time.Sub(run.began).Abs() > maxFoldTime {
		*run = isrRun{began: next.Time}
	}
	if run.length++; run.length <= maxUnfolded {
		return false
	}
	all := s.page.Events
	if run.length == maxUnfolded+1 {
		first := len(all) - maxUnfolded
		e := all[first]
		all[first] = events.Event{ID: e.ID, Time: e.Time, Offset: e.Offset, Type: e.Type, Cause: e.Cause, Request: e.Request}
		merge(&all[first], &e)
		for i := first + 1; i < len(all); i++ {
			merge(&all[first], &all[i])
		}
		all = all[:first+1]
	}
	merge(&all[len(all)-1], next)
	s.page.Events = all
	return true
}

// merge adds the next event of a scan, in either direction. The sum has the id and the time of the
// newest event, and the offset of the oldest.
func merge(sum, e *events.Event) {
	if e.Offset > sum.Offset {
		sum.ID, sum.Time = e.ID, e.Time
	}
	sum.Offset = min(sum.Offset, e.Offset)
	include(sum, e)
}

// describeFolds writes the sentences of the events that fold has made.
func (s *scan) describeFolds() {
	for i := range s.page.Events {
		if e := &s.page.Events[i]; e.Text == "" {
			e.Text = e.Sentence()
		}
	}
}
