package history

// This file collects one page of events for a query. It goes through the segments of the store, their frames and the
// rows in those, and skips as much as it can without decoding it. A gap, which is a range of offsets whose events
// this node lacks, becomes an event too.

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sort"

	"yakt/controller/events"
)

const (
	// defaultLimit is the number of events in a page if the query names none.
	defaultLimit = 100
	// pageBytes limits the estimated size of a page as JSON.
	pageBytes = 1 << 20
	// streamBytes does the same for a stream, which holds its page in memory for as long as its reader is slow.
	streamBytes = 32 << 10
)

// These estimate the size of the parts of an event as JSON, without their texts.
const (
	eventJSONBytes     = 200
	partitionJSONBytes = 150
	valueJSONBytes     = 40
)

// direction is the order in which a scan goes through the events.
type direction bool

const (
	oldestFirst direction = false
	newestFirst direction = true
)

// scan is one pass of a query over a view of the store.
type scan struct {
	ctx     context.Context
	history *History
	view    *view
	query   events.Query
	// reportsGaps says that the scan does not wait until another node has filled a gap.
	reportsGaps bool
	// since is the timestamp before which no event is wanted, in milliseconds.
	since int64
	// keys lets the scan skip segments: one can only match if its filter has a key of each of these lists.
	keys [][]key
	// texts lets the scan skip frames: one can only match if its payload contains a text of each of these lists.
	texts [][][]byte

	// page is the result.
	page events.Page
	// bytesLeft is how much the page may still grow.
	bytesLeft int
	// isrs describes the changes of ISRs with which the page ends now.
	isrs isrRun
	// current is the segment that was scanned last. After an error, it is the one that could not be read.
	current *segment
	// blocked says that the query should wait for the next view, and scan again.
	blocked bool
}

// newScan prepares a scan of a view that has at least one segment.
func newScan(ctx context.Context, h *History, v *view, q events.Query) *scan {
	q.Limit = cmp.Or(q.Limit, defaultLimit)
	if q.Topic != "" {
		q.ByTopic = true
	}

	s := &scan{ctx: ctx, history: h, view: v, query: q, reportsGaps: q.Hurry, since: q.Since.UnixMilli(), bytesLeft: pageBytes}
	if q.Follow {
		s.bytesLeft = streamBytes
	}
	s.keys, s.texts = searchTerms(q)

	// A segment keeps expired events until all of its events have expired. They are hidden, except from a caller
	// that continues after a position: it must not miss events without seeing a gap.
	expiredBefore := cutoff(h.config.MaxAge)
	if q.After == nil {
		s.since = max(s.since, expiredBefore)
	}

	s.page = emptyPage(v, expiredBefore)
	return s
}

// searchTerms returns the values for the fields keys and texts of a query's scan.
func searchTerms(q events.Query) (keys [][]key, texts [][][]byte) {
	if q.Topic != "" {
		keys = append(keys, []key{topicKey(q.Topic)})
		texts = append(texts, [][]byte{[]byte(q.Topic)})
	}
	if q.Principal != "" {
		keys = append(keys, []key{principalKey(q.Principal)})
		texts = append(texts, [][]byte{[]byte(q.Principal)})
	}
	if q.Broker != nil {
		keys = append(keys, []key{brokerKey(*q.Broker)})
	}

	if q.Types != nil {
		var typeKeys []key
		var typeTexts [][]byte
		for _, kind := range q.Types {
			typeKeys = append(typeKeys, typeKey(kind))
			typeTexts = append(typeTexts, []byte(kind))
		}
		keys = append(keys, typeKeys)
		texts = append(texts, typeTexts)
	}
	return keys, texts
}

// hasOneOfEach reports whether each of the lists has a term that is present.
func hasOneOfEach[T any](lists [][]T, present func(T) bool) bool {
	for _, terms := range lists {
		if !slices.ContainsFunc(terms, present) {
			return false
		}
	}
	return true
}

// emptyPage returns a page without events that says how far the history reaches.
func emptyPage(v *view, expiredBefore int64) events.Page {
	oldest := v.segments[0]
	page := events.Page{
		Events: []events.Event{},
		Next:   v.end().position().String(),
		Begins: timeOf(max(oldest.minTime, expiredBefore)),
		Whole:  oldest.from == 0 && oldest.minTime >= expiredBefore,
	}
	for _, seg := range v.segments {
		if seg.thinned && seg.maxTime >= expiredBefore {
			page.Thinned = timeOf(seg.maxTime)
		}
	}
	return page
}

// run fills the page, or sets blocked. from is the first offset after the query's After, or else 0.
func (s *scan) run(from int64) error {
	defer s.describeFolds()
	q := s.query
	to := s.view.end().to

	if q.Follow && q.After != nil && from >= to {
		s.blocked = true // The stream has seen everything.
		return nil
	}

	if q.Before != nil && q.Before.Offset < to {
		to = q.Before.Offset
		s.page.Next = events.Position{Epoch: q.Before.Epoch, Offset: max(0, to-1)}.String()
		s.page.More = q.After == nil // A caller that pages from After to Before is done here.
	}

	if q.After != nil && from >= to {
		if q.Before != nil {
			s.page.Next = q.After.String() // Next must never lead back to events that the caller has seen.
		}
		return nil
	}

	startsAtTime := !q.Since.IsZero() && q.Before == nil
	if q.After != nil || startsAtTime {
		return s.forward(from, to)
	}
	if q.Follow {
		return nil // A new stream starts at the present, which Next names already.
	}

	err := s.backward(to)
	slices.Reverse(s.page.Events)
	return err
}

// forward adds the oldest matching events between two offsets.
func (s *scan) forward(from, to int64) error {
	segments := s.view.segments
	first := sort.Search(len(segments), func(i int) bool { return segments[i].to > from })

	for i := first; i < len(segments); i++ {
		if endOf(segments[:i]).to >= to {
			break
		}
		if ended := s.forwardOverGap(i, from); ended {
			break
		}

		fullAt, err := s.scanSegment(segments[i], from, to, oldestFirst)
		if err != nil {
			return err
		}
		if fullAt != nil {
			s.continueAfter(*fullAt)
			break
		}
	}
	return nil
}

// forwardOverGap handles the gap before a segment, if there is one after the offset from. It reports whether the
// scan ends there.
func (s *scan) forwardOverGap(i int, from int64) (ended bool) {
	gap, matters := s.gapBefore(i)
	if !matters || gap.to <= from {
		return false
	}

	// A caller that has passed a gap never comes back to it. So it gets the events before the gap, and then waits.
	if s.waitsFor(gap) {
		if len(s.page.Events) == 0 {
			s.blocked = true
		} else {
			s.continueAfter(s.view.segments[i-1].position())
		}
		return true
	}

	// What precedes the oldest segment is a gap only for a caller that has asked for those offsets.
	if i == 0 && s.query.After == nil {
		return false
	}
	gap.from = max(gap.from, from)
	full := s.addGap(gap)
	if full {
		s.continueAfter(gap.position())
	}
	return full
}

// continueAfter ends the page at a position, after which there may be more events.
func (s *scan) continueAfter(position events.Position) {
	s.page.Next = position.String()
	s.page.More = true
}

// backward adds the newest matching events before an offset, the newest first.
func (s *scan) backward(to int64) error {
	for i, seg := range slices.Backward(s.view.segments) {
		fullAt, err := s.scanSegment(seg, 0, to, newestFirst)
		if err != nil {
			return err
		}
		if fullAt != nil {
			s.page.Previous = fullAt.String()
			break
		}

		if ended := s.backwardOverGap(i, to); ended {
			break
		}
	}
	return nil
}

// backwardOverGap handles the gap before a segment, if there is one before the offset to. It reports whether the
// scan ends there.
func (s *scan) backwardOverGap(i int, to int64) (ended bool) {
	gap, matters := s.gapBefore(i)
	if !matters || gap.from >= to {
		return false
	}
	if s.waitsFor(gap) {
		s.blocked = true
		return true
	}

	// What precedes the oldest segment is not shown as a gap. The page says when the history begins.
	if i == 0 {
		return false
	}
	full := s.addGap(gap)
	if full {
		s.page.Previous = events.Position{Epoch: gap.epoch, Offset: gap.from}.String()
	}
	return full
}

// gapBefore returns the gap before a segment, and whether it can hide an event that is new enough for the query.
func (s *scan) gapBefore(i int) (gap span, matters bool) {
	gap = s.view.gapBefore(i)
	return gap, gap.from < gap.to && gap.maxTime >= s.since
}

// waitsFor reports whether the query should wait until another node has filled a gap.
func (s *scan) waitsFor(gap span) bool {
	return !s.reportsGaps && s.history.mayBeFilledSoon(s.view, gap)
}

// scanSegment adds the matching events of a segment between two offsets. If one of them fills the page, it
// returns the position of that one.
func (s *scan) scanSegment(seg *segment, from, to int64, order direction) (fullAt *events.Position, err error) {
	s.current = seg
	if seg.maxTime < s.since || seg.from >= to {
		return nil, nil
	}

	queue := s.history.turns.queueOf(&s.query)
	if err := queue.Acquire(s.ctx, 1); err != nil {
		return nil, err
	}
	defer queue.Release(1)

	frames, err := s.framesToScan(seg)
	if err != nil {
		return nil, err
	}
	first := sort.Search(len(frames), func(i int) bool { return frames[i].to > from })
	frames = frames[first:]
	if len(frames) == 0 {
		return nil, nil
	}

	release, err := takeProcessor(s.ctx, &s.query)
	if err != nil {
		return nil, err
	}
	defer release()

	for i := range frames {
		f := frames[i]
		if order == newestFirst {
			f = frames[len(frames)-1-i]
		}
		fullAt, err := s.scanFrame(f, from, to, order)
		if fullAt != nil || err != nil {
			return fullAt, err
		}
	}
	return nil, nil
}

// framesToScan returns frames that have all events of a segment that the query may match. It returns none if the
// segment's filter shows that nothing matches.
func (s *scan) framesToScan(seg *segment) ([]frame, error) {
	store := &s.history.store
	if !seg.open && len(s.keys) > 0 {
		x, err := store.indexOf(seg)
		if err != nil {
			return nil, err
		}
		if !hasOneOfEach(s.keys, x.keys.mayHave) {
			return nil, nil
		}
	}

	if s.query.ByTopic {
		return store.framesOf(seg)
	}
	return store.listedFramesOf(seg)
}

// scanFrame does for one frame what scanSegment does for a segment.
func (s *scan) scanFrame(f frame, from, to int64, order direction) (fullAt *events.Position, err error) {
	if f.from >= to || f.maxTime < s.since {
		return nil, nil
	}
	inPayload := func(text []byte) bool { return bytes.Contains(f.payload, text) }
	if !hasOneOfEach(s.texts, inPayload) {
		return nil, nil
	}

	rows, err := decodeRows(f)
	if err != nil {
		return nil, err
	}
	if order == newestFirst {
		slices.Reverse(rows)
	}

	for i := range rows {
		r := &rows[i]
		if r.Offset < from || r.Offset >= to || !s.matches(r) {
			continue
		}
		// Show applies the caller's permissions, and may remove parts of the event.
		if s.query.Show != nil && !s.query.Show(&r.Event) {
			continue
		}

		position := events.Position{Epoch: r.epoch, Offset: r.Offset}
		if full := s.add(r.Event, position); full {
			return &position, nil
		}
	}
	return nil, nil
}

// matches reports whether the query asks for a row.
func (s *scan) matches(r *row) bool {
	q := &s.query

	// An operation on many partitions is stored twice: as one summary, and as a row for each topic.
	hiddenScope := scopeTopic
	if q.ByTopic {
		hiddenScope = scopeSummary
	}

	switch {
	case r.scope == hiddenScope:
		return false
	case r.Time.UnixMilli() < s.since:
		return false
	case q.Topic != "" && r.Topic != q.Topic:
		return false
	case q.Principal != "" && r.Principal != q.Principal:
		return false
	case q.Types != nil && !slices.Contains(q.Types, r.Type):
		return false
	case q.Broker != nil:
		return same(r.Broker, q.Broker) || slices.Contains(r.Brokers, *q.Broker)
	}
	return true
}

// addGap adds the event that stands for a gap, and reports whether the page is full.
func (s *scan) addGap(gap span) (full bool) {
	return s.add(events.Event{Type: events.Gap, Time: timeOf(gap.maxTime), Offset: gap.from}, gap.position())
}

// add adds an event to the page, and reports whether the page is full.
func (s *scan) add(e events.Event, position events.Position) (full bool) {
	e.ID = position.String()
	if folded := s.fold(&e); folded {
		return false
	}

	e.Text = e.Sentence()
	s.page.Events = append(s.page.Events, e)
	s.bytesLeft -= estimateJSONBytes(&e)
	return len(s.page.Events) >= s.query.Limit || s.bytesLeft <= 0
}

// estimateJSONBytes returns about how large an event is as JSON.
func estimateJSONBytes(e *events.Event) int {
	size := eventJSONBytes + len(e.Text) + len(e.Principal) + len(e.ClientID)
	size += partitionJSONBytes * len(e.Partitions)
	for _, v := range e.Values {
		size += valueJSONBytes + len(v.Name)
		if v.Before != nil {
			size += len(*v.Before)
		}
		if v.After != nil {
			size += len(*v.After)
		}
	}
	return size
}
