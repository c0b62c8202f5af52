package history

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sort"
	"time"

	"yakt/controller/events"
	"yakt/records"
)

const (
	// catchUpTimeout limits a query's wait for the follower, and for a position that is ahead of it.
	catchUpTimeout = 3 * time.Second
	// gapTimeout limits the wait of a page for a gap that another node may fill.
	gapTimeout = 5 * time.Second
	// followTimeout limits that of a stream, for anything.
	followTimeout = time.Second

	// These limit a page, by an estimate of its JSON. A stream holds its page while it is blocked.
	pageBytes   = 1 << 20
	streamBytes = 32 << 10
)

// Read implements events.History.
func (h *History) Read(ctx context.Context, q events.Query) (events.Page, error) {
	if !q.Follow || q.After == nil {
		if err := h.awaitCommitted(ctx); err != nil {
			return events.Page{}, err
		}
	}
	from, err := h.startOf(ctx, q.After)
	if err != nil {
		return events.Page{}, err
	}
	longest := gapTimeout
	if q.Follow {
		longest = followTimeout
	}
	impatient := time.After(longest)
	for {
		v := h.store.view.Load()
		if len(v.segments) == 0 { // the history is loading, or has just been truncated
			return events.Page{}, events.ErrAhead
		}
		s := newScan(ctx, h, v, q)
		if q.After != nil && q.Follow && from >= v.end().to {
			s.blocked = true
		} else if err := s.run(from); isDamage(err) {
			h.store.repair(s.current)
			continue
		} else if err != nil {
			return events.Page{}, err
		}
		if !s.blocked {
			return s.page, nil
		}
		select {
		case <-v.changed:
		case <-impatient:
			if q.Hurry = true; q.Follow {
				s.page.Next = ""
				return s.page, nil
			}
		case <-ctx.Done():
			return events.Page{}, ctx.Err()
		}
	}
}

// lastOfBroker implements storedEvents. It finds nothing behind a gap.
func (h *History) lastOfBroker(broker int32, before int64) (events.Event, bool) {
	v := h.store.view.Load()
	if len(v.segments) == 0 {
		return events.Event{}, false
	}
	s := newScan(context.Background(), h, v, events.Query{
		Broker: &broker, Types: lifeOfBroker, Before: &events.Position{Offset: before}, Limit: 1, Hurry: true,
	})
	if s.run(0) != nil || len(s.page.Events) == 0 || s.page.Events[0].Type == events.Gap {
		return events.Event{}, false
	}
	return s.page.Events[0], true
}

// await returns the first view that satisfies a condition, or nil after catchUp.
func (h *History) await(ctx context.Context, done func(*view) bool) (*view, error) {
	v := h.store.view.Load()
	if done(v) {
		return v, nil
	}
	signal(h.urgent)
	for timeout := time.After(catchUpTimeout); !done(v); v = h.store.view.Load() {
		select {
		case <-v.changed:
		case <-timeout:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return v, nil
}

// awaitCommitted waits for the events of everything that is committed. While the follower hangs, only one
// query waits for it.
func (h *History) awaitCommitted(ctx context.Context) error {
	end, before := h.config.Image().EndOffset(), h.store.view.Load()
	v, err := h.await(ctx, func(v *view) bool { return v.end().to >= end || v == h.stuckView.Load() })
	if v == nil && err == nil {
		h.stuckView.Store(before)
	}
	return err
}

// startOf returns the first offset after a position. If a restore has lost that position, the events
// continue where the restored log does.
func (h *History) startOf(ctx context.Context, after *events.Position) (from int64, err error) {
	if after == nil {
		return 0, nil
	}
	foreign := false
	v, err := h.await(ctx, func(v *view) bool {
		img := h.config.Image()
		from = after.Offset + 1
		if c := img.ContinuationAfter(after.Epoch); c != nil {
			from = min(from, c.Offset)
		}
		// This log will never reach such a position, so waiting would not help.
		foreign = after.Epoch < img.Epoch() && from > img.EndOffset() || after.Epoch-img.Epoch() >= records.RestoredGap
		return foreign || from <= v.end().to && after.Epoch <= v.end().epoch
	})
	if v == nil || foreign {
		return 0, cmp.Or(err, events.ErrAhead)
	}
	return from, nil
}

// scan is one pass of a query over a view.
type scan struct {
	ctx     context.Context
	history *History
	view    *view
	query   events.Query
	since   int64
	keys    [][]key    // a segment needs one key of each list
	texts   [][][]byte // a frame needs one text of each list

	current   *segment
	page      events.Page
	bytesLeft int // bytes
	isrs      isrRun
	blocked   bool // the query should wait for the next view
}

func newScan(ctx context.Context, h *History, v *view, q events.Query) *scan {
	q.Limit, q.ByTopic = cmp.Or(q.Limit, 100), q.ByTopic || q.Topic != ""
	s := &scan{ctx: ctx, history: h, view: v, query: q, since: q.Since.UnixMilli(), bytesLeft: pageBytes}
	if q.Follow {
		s.bytesLeft = streamBytes
	}
	if q.Topic != "" {
		s.keys, s.texts = append(s.keys, []key{topicKey(q.Topic)}), append(s.texts, [][]byte{[]byte(q.Topic)})
	}
	if q.Principal != "" {
		s.keys = append(s.keys, []key{principalKey(q.Principal)})
		s.texts = append(s.texts, [][]byte{[]byte(q.Principal)})
	}
	if q.Broker != nil {
		s.keys = append(s.keys, []key{brokerKey(*q.Broker)})
	}
	if q.Types != nil {
		var keys []key
		var texts [][]byte
		for _, kind := range q.Types {
			keys, texts = append(keys, typeKey(kind)), append(texts, []byte(kind))
		}
		s.keys, s.texts = append(s.keys, keys), append(s.texts, texts)
	}
	cutoff := cutoff(h.config.MaxAge)
	if q.After == nil { // a consumer that resumes must miss nothing without a gap
		s.since = max(s.since, cutoff)
	}
	oldest := v.segments[0]
	s.page = events.Page{
		Events: []events.Event{}, Next: v.end().position().String(),
		Begins: timeOf(max(oldest.minTime, cutoff)), Whole: oldest.from == 0 && oldest.minTime >= cutoff,
	}
	for _, seg := range v.segments {
		if seg.thinned && seg.maxTime >= cutoff {
			s.page.Thinned = timeOf(seg.maxTime)
		}
	}
	return s
}

func (s *scan) run(from int64) error {
	defer s.describeFolds()
	q, to := s.query, s.view.end().to
	if q.Before != nil && q.Before.Offset < to {
		to = q.Before.Offset
		s.page.Next = events.Position{Epoch: q.Before.Epoch, Offset: max(0, to-1)}.String()
		s.page.More = q.After == nil // with both, the pages end here
	}
	switch {
	case q.After != nil && from >= to:
		if q.Before != nil {
			s.page.Next = q.After.String() // never back
		}
		return nil
	case q.After != nil, !q.Since.IsZero() && q.Before == nil:
		return s.forward(from, to)
	case q.Follow:
		return nil
	}
	err := s.backward(to)
	slices.Reverse(s.page.Events)
	return err
}

func (s *scan) forward(from, to int64) error {
	segments := s.view.segments
	first := sort.Search(len(segments), func(i int) bool { return segments[i].to > from })
	stop := func(at events.Position) { s.page.Next, s.page.More = at.String(), true }
	for i := first; i < len(segments) && endOf(segments[:i]).to < to; i++ {
		if gap, ok := s.gapBefore(i); ok && from < gap.to {
			if s.waitsFor(gap) {
				if s.blocked = len(s.page.Events) == 0; !s.blocked {
					stop(segments[i-1].position())
				}
				return nil
			}
			if gap.from = max(gap.from, from); (i > 0 || s.query.After != nil) && s.addGap(gap) {
				stop(gap.position())
				return nil
			}
		}
		full, err := s.scanSegment(segments[i], from, to, false)
		if full != nil {
			stop(*full)
		}
		if full != nil || err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) backward(to int64) error {
	for i, seg := range slices.Backward(s.view.segments) {
		full, err := s.scanSegment(seg, 0, to, true)
		if full != nil {
			s.page.Previous = full.String()
		}
		if full != nil || err != nil {
			return err
		}
		gap, ok := s.gapBefore(i)
		if !ok || gap.from >= to {
			continue
		}
		if s.blocked = s.waitsFor(gap); s.blocked {
			return nil
		}
		if i > 0 && s.addGap(gap) {
			s.page.Previous = events.Position{Epoch: gap.epoch, Offset: gap.from}.String()
			return nil
		}
	}
	return nil
}

// gapBefore returns the gap before a segment, if it can hide an event that is new enough.
func (s *scan) gapBefore(i int) (span, bool) {
	gap := s.view.gapBefore(i)
	return gap, gap.from < gap.to && gap.maxTime >= s.since
}

func (s *scan) waitsFor(gap span) bool {
	return !s.query.Hurry && s.history.mayBeFilledSoon(s.view, gap)
}

func (s *scan) addGap(gap span) (full bool) {
	return s.add(events.Event{Type: events.Gap, Time: timeOf(gap.maxTime), Offset: gap.from}, gap.position())
}

func (s *scan) add(e events.Event, at events.Position) (full bool) {
	e.ID = at.String()
	if s.fold(&e) {
		return false
	}
	e.Text = e.Sentence()
	s.page.Events = append(s.page.Events, e)
	s.bytesLeft -= 200 + len(e.Text) + len(e.Principal) + len(e.ClientID) + 150*len(e.Partitions)
	for _, v := range e.Values {
		s.bytesLeft -= 40 + len(v.Name) + len(*cmp.Or(v.Before, new(""))) + len(*cmp.Or(v.After, new("")))
	}
	return len(s.page.Events) >= s.query.Limit || s.bytesLeft <= 0
}

// scanSegment adds the matching events between two offsets. It returns the position of the one that has
// filled the page. Scans take turns, so that queries leave processors to the controller.
func (s *scan) scanSegment(seg *segment, from, to int64, backward bool) (full *events.Position, err error) {
	if s.current = seg; seg.maxTime < s.since || seg.from >= to {
		return nil, nil
	}
	select {
	case s.history.scanSlots <- struct{}{}:
		defer func() { <-s.history.scanSlots }()
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
	if !seg.open && len(s.keys) > 0 {
		x, err := s.history.store.indexOf(seg)
		lacks := func(one []key) bool { return !slices.ContainsFunc(one, x.keys.mayHave) }
		if err != nil || slices.ContainsFunc(s.keys, lacks) {
			return nil, err
		}
	}
	framesOf := s.history.store.listedFramesOf
	if s.query.ByTopic {
		framesOf = s.history.store.framesOf
	}
	frames, err := framesOf(seg)
	if err != nil {
		return nil, err
	}
	frames = frames[sort.Search(len(frames), func(i int) bool { return frames[i].to > from }):]
	for i := range frames {
		if backward {
			i = len(frames) - 1 - i
		}
		if full, err = s.scanFrame(frames[i], from, to, backward); full != nil || err != nil {
			break
		}
	}
	return full, err
}

func (s *scan) scanFrame(f frame, from, to int64, backward bool) (full *events.Position, err error) {
	has := func(text []byte) bool { return bytes.Contains(f.payload, text) }
	lacks := func(one [][]byte) bool { return !slices.ContainsFunc(one, has) }
	if f.from >= to || f.maxTime < s.since || slices.ContainsFunc(s.texts, lacks) {
		return nil, nil
	}
	rows, err := decodeRows(f)
	if backward {
		slices.Reverse(rows)
	}
	for i := range rows {
		r := &rows[i]
		if r.Offset < from || r.Offset >= to || !s.matches(r) {
			continue
		}
		if at := (events.Position{Epoch: r.epoch, Offset: r.Offset}); s.add(r.Event, at) {
			return &at, nil
		}
	}
	return nil, err
}

func (s *scan) matches(r *row) bool {
	q := &s.query
	switch {
	case q.ByTopic && r.scope == scopeSummary, !q.ByTopic && r.scope == scopeTopic:
	case r.Time.UnixMilli() < s.since:
	case q.Topic != "" && r.Topic != q.Topic:
	case q.Principal != "" && r.Principal != q.Principal:
	case q.Types != nil && !slices.Contains(q.Types, r.Type):
	case q.Broker != nil && (r.Broker == nil || *r.Broker != *q.Broker) && !slices.Contains(r.Brokers, *q.Broker):
	default:
		return q.Show == nil || q.Show(&r.Event)
	}
	return false
}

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
