package liveness

import (
	"time"

	"yakt/controller/image"
)

// A crash needs two independent signs:
//
//  1. All connections of the broker to this controller have ended, and none has returned (connections.go).
//  2. A listener that accepted a connection in this broker epoch refuses one after that (listeners.go).
//
// The operating system gives both within a millisecond of the end of a process. A frozen process or
// a lost machine gives neither, and a fault of one network path gives only one.

// reconnectTime is how long a broker may stay without a connection while one of its listeners
// refuses and another does not. A running broker fetches again within a tenth of that.
const reconnectTime = time.Second

// moment puts events in order. A clock could stand still or go back.
type moment uint64

// nextMoment returns a moment after all earlier ones. The caller holds mu.
func (t *Tracker) nextMoment() moment {
	t.latestMoment++
	return t.latestMoment
}

// crashEvidence is the reason to believe that a process has ended.
type crashEvidence struct {
	listener     string    // the registered address that refuses
	accepted     time.Time // when it accepted a connection
	disconnected time.Time // when the last connection to this controller was found closed
}

// process is a broker in one epoch.
type process struct {
	id    int32
	epoch int64

	listeners   []*listener
	searching   time.Time // since when this node tries to reach them
	unreachable bool

	open       map[<-chan struct{}]*connection // by their context; nil before the first one
	fetcher    *connection                     // of the latest Fetch
	heartbeats int                             // since another connection has fetched
	heard      bool                            // a request has named this epoch

	requests     uint64         // a probe proves nothing if this changes while it runs
	disconnected time.Time      // zero since the latest request
	evidence     *crashEvidence // nil since the latest request
	crashed      moment         // of the latest evidence; 0 if the epoch was heard since
}

// findCrash starts the probes of a broker that are due. It returns evidence while both signs hold.
// news is true the first time. The caller holds mu.
func (t *Tracker) findCrash(b *image.Broker, now time.Time) (_ *crashEvidence, news bool) {
	p := t.processOf(b.ID, b.Epoch)
	if p == nil || p.open == nil || !p.heard {
		return nil, false
	}
	if p.prune(); len(p.open) > 0 {
		if !b.Fenced {
			t.searchListeners(p, now)
		}
		return nil, false
	}
	if p.evidence == nil {
		if p.evidence = t.checkListeners(p, now); p.evidence == nil {
			return nil, false
		}
		news, p.crashed = p.crashed == 0, t.nextMoment()
		t.askForProofs(p.crashed)
	}
	if !b.Fenced {
		t.awaitingProof[p.id] = true
	}
	return p.evidence, news
}

// examineLater lets the run loop examine a broker after a time.
func (t *Tracker) examineLater(id int32, after time.Duration) {
	if t.timers {
		time.AfterFunc(after, func() { t.examineSoon(id) })
	}
}

// processOf returns the process of a broker epoch, or nil. The caller holds mu.
func (t *Tracker) processOf(id int32, epoch int64) *process {
	if r := t.brokers[id]; r != nil && r.process != nil && r.process.epoch == epoch {
		return r.process
	}
	return nil
}

// stillHolds reports whether no request has arrived since findCrash returned this evidence.
func (t *Tracker) stillHolds(id int32, epoch int64, e *crashEvidence) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.processOf(id, epoch)
	return p != nil && p.evidence == e
}

// crashed reports whether findCrash has returned evidence for a broker epoch, and no request has
// named that epoch since then.
func (t *Tracker) crashed(id int32, epoch int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.processOf(id, epoch)
	return p != nil && p.crashed != 0
}
