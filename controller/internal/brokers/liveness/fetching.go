package liveness

// This file tells whether a fenced broker still follows the metadata log. During log recovery, its fetches may be its only
// sign of life. A Fetch names no broker epoch, so no automatic election, fencing or move relies on them. They are evidence
// for operators, and for the delay of another broker's shutdown.

import (
	"cmp"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
)

// fencedFetch is the latest Fetch that arrived while a registration was fenced. The zero value means that there was none.
type fencedFetch struct {
	epoch int64
	lastFetch
}

// recordFencedFetch records a Fetch with the id of a registered broker. Only one that arrives after the fencing counts, because
// the last Fetch of a broker that has just died is recent too. The caller holds mu.
func (t *Tracker) recordFencedFetch(b *image.Broker, fetch lastFetch) {
	if !b.Fenced {
		return
	}

	// The connection of a process that has served is known. Any other may be that of the next process, which might never
	// manage to register.
	s := t.latestSessionOf(b)
	if s != nil && s.wasUnfenced && fetch.conn != s.activity.fetch.conn {
		return
	}
	t.ensureRecord(b.ID).fencedFetch = fencedFetch{epoch: b.Epoch, lastFetch: fetch}
}

// latestSessionOf returns the session of a registration, even if it has ended, or nil. The caller holds mu.
func (t *Tracker) latestSessionOf(b *image.Broker) *session {
	record := t.brokers[b.ID]
	if record == nil {
		return nil
	}
	s := cmp.Or(record.session, record.endedSession)
	if s == nil || s.epoch != b.Epoch {
		return nil
	}
	return s
}

// fetchWhileStarting returns the latest Fetch of a fenced broker, if that was a sign of its start, or else the zero value.
func (t *Tracker) fetchWhileStarting(b *image.Broker) lastFetch {
	// A broker that shuts down ends its heartbeats long before its fetches.
	if !b.Fenced || b.Manual() || b.InControlledShutdown {
		return lastFetch{}
	}
	// A process that is refused fetches too, but it is not the registered one, and waiting for it would not help.
	if slices.ContainsFunc(t.RefusedBrokers(), func(refused report.RefusedBroker) bool { return refused.ID == b.ID }) {
		return lastFetch{}
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	if s := t.latestSessionOf(b); s != nil {
		// A broker that is late to read even its own registration gets nothing from its fetches, as with a wrong MTU.
		getsNoMetadata := s.activity.lagging && s.metadataOffset < b.Epoch
		if s.activity.wantsShutdown || getsNoMetadata {
			return lastFetch{}
		}
	}

	record := t.brokers[b.ID]
	if record == nil || record.fencedFetch.epoch != b.Epoch {
		return lastFetch{}
	}
	return record.fencedFetch.lastFetch
}

// keepsFetching reports whether a Fetch shows that its broker follows the log now.
func (t *Tracker) keepsFetching(fetch lastFetch, now time.Time) bool {
	return !ended(fetch.conn) && now.Sub(fetch.at) <= t.fetchTimeout()
}
