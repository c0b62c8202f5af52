package liveness

// This file decides whether the process of a broker has ended, so that earlyfencing.go need not wait for the end of
// its session. A crash needs two independent signs:
//
//  1. All connections of the broker to this controller have ended, and none has returned (connections.go).
//  2. A listener that accepted a connection in this broker epoch refuses one after that (listeners.go).
//
// The operating system gives both within a millisecond of the end of a process. A frozen process or a lost machine
// gives neither, and a fault of one network path gives only one. See
// docs/design/broker-liveness.md#a-crashed-broker-is-fenced-early.

import (
	"time"

	"yakt/controller/image"
)

// A moment is a value of a counter that puts events in order. A clock could stand still or go back.
type moment uint64

// never is the moment of an event that has not happened. It is before all other moments.
const never moment = 0

// nextMoment returns a moment after all earlier ones. The caller holds mu.
func (t *Tracker) nextMoment() moment {
	t.latestMoment++
	return t.latestMoment
}

// crashEvidence is the reason to believe that a process has ended.
type crashEvidence struct {
	// listener is the registered address that refuses connections.
	listener string
	// acceptedAt is when that listener accepted a connection.
	acceptedAt time.Time
	// disconnectedAt is when the broker's last connection to this controller was found closed.
	disconnectedAt time.Time
	// foundAt is when both signs first held.
	foundAt time.Time
	// partlyFenced says that the latest early fencing on this evidence was partial, so that another may follow. Only the run
	// loop uses it.
	partlyFenced bool
}

// process has the signs of life and of a crash for a broker in one broker epoch.
//
// Two kinds of requests count. Heartbeats and the like name the epoch, so they come from this very process.
// A Fetch names only the broker's id, so it may come from the next process.
type process struct {
	id    int32
	epoch int64

	// listeners has the addresses of the registration that this node may probe.
	listeners []*listener
	// discoveryBegan is when this node first tried to reach the listeners.
	discoveryBegan time.Time
	// unreachable says that no listener has accepted within discoveryTimeout, so a crash would go unnoticed.
	unreachable bool

	// connections has the broker's connections to this node, each under the Done channel of its context. Those that
	// have ended stay until pruneConnections runs. The map is nil until the first connection.
	connections map[<-chan struct{}]*connection
	// fetchConn is the connection of the latest Fetch with the broker's id.
	fetchConn *connection
	// heartbeatsWithFetchConn counts the heartbeats since fetchConn took over from another connection.
	heartbeatsWithFetchConn int
	// fetchTurns counts how often Fetches have returned to an earlier connection, since one last had them to itself.
	fetchTurns int
	// epochNamed says that a request has named this epoch, so this node has heard the process itself.
	epochNamed bool

	// requestCount counts requests of both kinds. A probe proves nothing if it changes while the probe runs.
	requestCount uint64
	// disconnectedAt is when the broker was found without a connection. Any request resets it to zero.
	disconnectedAt time.Time
	// evidence is set while both signs of a crash hold. Any request resets it to nil.
	evidence *crashEvidence
	// crashedAt is when evidence was last found. Only a request that names the epoch resets it to never.
	crashedAt moment
	// missingProof is what has last kept the broker from being fenced early. Only the run loop uses it.
	missingProof missingProof
}

// hasCrashed reports whether there has been evidence of a crash, and no request has named the epoch since then.
// The process may be nil.
func (p *process) hasCrashed() bool { return p != nil && p.crashedAt != never }

// processOf returns the process of a broker epoch, or nil. The caller holds mu.
func (t *Tracker) processOf(id int32, epoch int64) *process {
	record := t.brokers[id]
	if record == nil || record.process == nil || record.process.epoch != epoch {
		return nil
	}
	return record.process
}

// probeForCrash starts the probes of a broker that are due, and records what the earlier ones have shown. It returns
// the evidence while both signs of a crash hold. isNew is true the first time. The caller holds mu.
func (t *Tracker) probeForCrash(b *image.Broker, now time.Time) (_ *crashEvidence, isNew bool) {
	// A lack of connections is no sign unless this very process has had one to this node.
	p := t.processOf(b.ID, b.Epoch)
	if p == nil || p.connections == nil || !p.epochNamed {
		return nil, false
	}

	p.pruneConnections()
	if len(p.connections) > 0 {
		// The broker runs. It opens its listeners once it is unfenced, so now they can be found for a later crash.
		if !b.Fenced {
			t.discoverListeners(p, now)
		}
		return nil, false
	}

	if p.evidence == nil {
		p.evidence = t.probeForRefusal(p, now)
		if p.evidence == nil {
			return nil, false
		}
		isNew = !p.hasCrashed()
		p.crashedAt = t.nextMoment()
		t.askForProofs(p.crashedAt)
	}

	// The fencing may have to wait until other brokers have proved that they are alive.
	if !b.Fenced {
		t.awaitingProof[p.id] = true
	}
	return p.evidence, isNew
}

// evidenceStillHolds reports whether no request has arrived since probeForCrash returned this evidence.
func (t *Tracker) evidenceStillHolds(id int32, epoch int64, evidence *crashEvidence) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	p := t.processOf(id, epoch)
	return p != nil && p.evidence == evidence
}

// crashed reports whether probeForCrash has returned evidence for a broker epoch, and no request has named that
// epoch since then. Plans call it as plan.View.Crashed.
func (t *Tracker) crashed(id int32, epoch int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.processOf(id, epoch).hasCrashed()
}
