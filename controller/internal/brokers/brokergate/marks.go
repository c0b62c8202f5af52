package brokergate

// This file decides when the queries to a broker are suspended, which package suspension stores. Only a sign that the handlers
// are free ends a suspension: a late answer, a new process, metadata that resumes after a stall, or the operator's word.
// Time never does, because even one request a day would take all handlers in a week.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored/suspension"
	"yakt/records"
)

// marksCache keeps the marks of the latest image, because reading them scans all of the controller's own configs.
type marksCache struct {
	img   *image.Image
	marks suspension.Marks
}

// read returns the marks of an image. The caller must not change them.
func (c *marksCache) read(img *image.Image) suspension.Marks {
	if c.img != img {
		*c = marksCache{img: img, marks: suspension.Read(img)}
	}
	return c.marks
}

// markState is what the gate knows about the mark of one process.
type markState struct {
	// stored says that the metadata has the mark.
	stored bool
	// hangEnded says that there has been such a sign. It can come before the mark is committed.
	hangEnded bool
	// stalledAt is the metadata offset at which the marked broker was seen to stall, or nil.
	stalledAt *int64
}

func (p *process) isSuspended() bool { return p.mark.stored || p.anyRepeatingLane((*lane).isExhausted) }

// observeMark notes whether the metadata has the mark.
func (p *process) observeMark(stored, active bool) {
	switch {
	case stored:
		p.mark.stored = true
	case p.mark.stored:
		p.mark = markState{}
		p.abandonStuckRequests()

		// The operator may be wrong, so the broker counts as healthy only after another probe.
		p.contact = contact{awaitsProbe: true, answers: p.contact.answers}
	case !active:
		p.mark = markState{} // The next mark is another controller's, and is about a later hang.
	}
}

// MetadataProgress returns the last offset that a broker has applied, and whether it is stalled there.
type MetadataProgress func(*image.Broker) (offset int64, stalled bool)

// MarkChanges returns the records that set and clear marks, so that an image matches the gate's evidence. The active controller
// calls it at each tick, unless it is still writing the last result.
func (g *Gate) MarkChanges(img *image.Image, progress MetadataProgress) (recs []records.Record) {
	g.mu.Lock()
	marks := g.marks.read(img)
	g.mu.Unlock()

	for _, id := range slices.Sorted(maps.Keys(marks)) {
		b, registered := img.Broker(id)
		if !registered || !marks.Covers(b) || g.hasRecovered(b, progress) {
			g.cfg.Logger.Info("resuming the queries to a broker", "broker", id)
			recs = append(recs, suspension.Unmark(id))
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	for b := range img.Brokers() {
		if p := g.processOf(b); p != nil && p.isSuspended() && !p.mark.stored {
			g.cfg.Logger.Warn("suspending the queries to a broker that has left two requests unanswered", "broker", b.ID)
			p.mark.hangEnded = false
			recs = append(recs, suspension.Mark(b))
		}
	}
	return recs
}

// hasRecovered follows the metadata of a marked broker, and reports whether its hang has ended.
func (g *Gate) hasRecovered(b *image.Broker, progress MetadataProgress) bool {
	offset, stalled := progress(b) // It may call Evidence, so mu must not be held.

	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.processOf(b)
	if p == nil {
		return false
	}

	// Progress alone is no sign: a broker with a hung disk applies all metadata that does not concern that disk.
	switch {
	case stalled:
		p.mark.stalledAt = &offset
	case p.anyRepeatingLane((*lane).awaitsLateAnswer):
		p.mark.stalledAt = nil // The requests still hang, so the stall has had another cause.
	}
	hasResumed := p.mark.stalledAt != nil && offset > *p.mark.stalledAt
	return p.mark.hangEnded || hasResumed
}
