package brokergate

// This file decides when the queries to a broker are suspended, which package stored keeps. Only a sign that the handlers
// are free ends a suspension: a late answer, a new process, metadata that resumes after a stall, or the operator's word.
// Time never does, because even one request a day would take all handlers in a week.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// suspensionState is what the gate knows about the suspension of one process.
type suspensionState struct {
	// stored says that the metadata has the suspension.
	stored bool
	// hangEnded says that there has been such a sign. It can come before the suspension is committed.
	hangEnded bool
	// stalledAt is the metadata offset at which the suspended broker was seen to stall, or nil.
	stalledAt *int64
}

func (p *process) isSuspended() bool {
	return p.suspension.stored || p.anyRepeatingLane((*lane).isExhausted)
}

// observeSuspension records whether the metadata has the suspension.
func (p *process) observeSuspension(stored, active bool) {
	switch {
	case stored:
		p.suspension.stored = true
	case p.suspension.stored:
		p.suspension = suspensionState{}
		p.abandonStuckRequests()

		// The operator may be wrong, so the broker counts as healthy only after another probe.
		p.contact = contact{awaitsProbe: true, answers: p.contact.answers}
	case !active:
		p.suspension = suspensionState{} // The next suspension is another controller's, and is about a later hang.
	}
}

// MetadataProgress returns the last offset that a broker has applied, and whether it is stalled there.
type MetadataProgress func(*image.Broker) (offset int64, stalled bool)

// SuspensionChanges returns the records that set and clear suspensions, so that an image matches the gate's evidence. The active controller
// calls it at each tick, unless it is still writing the last result.
func (g *Gate) SuspensionChanges(img *image.Image, progress MetadataProgress) (recs []records.Record) {
	epochs := stored.Suspensions.Read(img)
	for _, id := range slices.Sorted(maps.Keys(epochs)) {
		b, registered := img.Broker(id)
		if !registered || epochs[id] != b.Epoch || g.hasRecovered(b, progress) {
			g.cfg.Logger.Info("resuming the queries to a broker", "broker", id)
			recs = append(recs, stored.Suspensions.Of(id).Delete())
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	for b := range img.Brokers() {
		if p := g.processOf(b); p != nil && p.isSuspended() && !p.suspension.stored {
			g.cfg.Logger.Warn("suspending the queries to a broker that has left two requests unanswered", "broker", b.ID)
			p.suspension.hangEnded = false
			recs = append(recs, stored.Suspensions.Of(b.ID).Set(b.Epoch))
		}
	}
	return recs
}

// hasRecovered follows the metadata of a suspended broker, and reports whether its hang has ended.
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
		p.suspension.stalledAt = &offset
	case p.anyRepeatingLane((*lane).awaitsLateAnswer):
		p.suspension.stalledAt = nil // The requests still hang, so the stall has had another cause.
	}
	hasResumed := p.suspension.stalledAt != nil && offset > *p.suspension.stalledAt
	return p.suspension.hangEnded || hasResumed
}
