package liveness

// This file finds the survivors of a crash: the brokers that have proved that they were alive after it. A crashed
// broker leaves a partition early only if survivors take it over. Otherwise it could go to a broker that died
// unnoticed before, and has lost records with its page cache.
//
// A request that arrives after a crash may have been sent before it. But a broker has one request on a connection at
// a time. So a request shows that its sender was alive when the previous one was answered. The proof is therefore a
// response after the crash, followed by a request, on a connection that is older than the crash and still open.
//
// The order of these events is that of their moments, which are values of a counter (crashes.go).

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
)

const (
	// ownFetchHeartbeats is the number of heartbeats for which one connection must have carried all Fetches with a
	// broker's id, before they speak for the registered process. That process would have fetched in between too.
	//
	// A Fetch names no broker epoch. It could come from a process that was started after a power failure and cannot
	// register yet, or from a second one with the same id.
	ownFetchHeartbeats = 2

	// maxProofAge is how long a proof counts without a further request. A fencing or a registration can come
	// seconds after the crash, and a running broker fetches twice in this time.
	maxProofAge = time.Second

	// proofTimeout is how long an early fencing waits for all proofs, which normally take one round trip. After that, the
	// partitions that have theirs go first, so that a silent successor delays only its own.
	proofTimeout = 200 * time.Millisecond
)

// askForProofs records a crash, and answers all waiting Fetches. Their brokers then send the next ones, so the proofs
// take one round trip. The caller holds mu.
func (t *Tracker) askForProofs(crash moment) {
	t.lastCrash = crash
	for _, record := range t.brokers {
		p := record.process
		if p == nil || p.fetchConn == nil {
			continue
		}
		if p.fetchConn.endFetchWait != nil {
			p.fetchConn.endFetchWait()
		}
	}
}

// needsResponseForProof reports whether a connection is older than the latest crash, and has had no response since.
// A Fetch on it should not wait for records, because only the request after its response is a proof. The caller
// holds mu.
func (t *Tracker) needsResponseForProof(conn *connection) bool {
	return conn.opened < t.lastCrash && conn.lastResponse < t.lastCrash
}

// recordProof records a further request on a connection, which shows that its sender was alive at the previous response.
// The caller holds mu.
func (t *Tracker) recordProof(conn *connection) {
	firstSinceCrash := conn.provenAlive < t.lastCrash && conn.lastResponse > t.lastCrash
	if firstSinceCrash {
		for id := range t.awaitingProof {
			t.examineLater(id, 0)
		}
		clear(t.awaitingProof) // One examination sees all proofs that arrive until it begins.
	}

	conn.provenAlive = conn.lastResponse
	conn.proofArrived = t.cfg.Clock()
}

// survivors returns the epochs, by id, of the brokers that were alive after the crash of a broker, and still seem to
// be. It returns nil unless that broker has crashed. Plans call it as plan.View.Survivors.
func (t *Tracker) survivors(id int32, epoch int64) map[int32]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()

	dead := t.processOf(id, epoch)
	if !dead.hasCrashed() {
		return nil
	}

	survivors := map[int32]int64{}
	now := t.cfg.Clock()
	for _, record := range t.brokers {
		if p := record.process; p.outlived(dead, now) {
			survivors[p.id] = p.epoch
		}
	}
	return survivors
}

// outlived reports whether a process, which may be nil, has proved that it was alive after the crash of another one.
func (p *process) outlived(dead *process, now time.Time) bool {
	if p == nil {
		return false
	}

	// A proof is void once its connection has ended: that broker may have died too.
	for closed, conn := range p.connections {
		if p.owns(conn) && conn.provesLifeAfter(dead.crashedAt, now) && !ended(closed) {
			return true
		}
	}
	return false
}

// owns reports whether a connection is known to come from this process, and not from another one with its id.
func (p *process) owns(conn *connection) bool {
	if conn.namesEpoch {
		return true
	}
	return conn == p.fetchConn && p.heartbeatsWithFetchConn >= ownFetchHeartbeats
}

// provesLifeAfter reports whether the connection has a recent proof that its sender was alive after a crash.
func (c *connection) provesLifeAfter(crash moment, now time.Time) bool {
	spansCrash := c.opened < crash && c.provenAlive > crash
	return spansCrash && now.Sub(c.proofArrived) < maxProofAge
}

// missingProof names a partition of a crashed broker, and a successor there that has not proved that it is alive.
// The zero value names no partition.
type missingProof struct {
	at        image.Place
	successor int32
}

// awaitedSuccessors is nil exactly if plan.AwaitedSuccessors is. Only the run loop calls it.
//
// The brokers of a crashed rack are checked again and again until their proofs have arrived. So a check reads only one
// partition while the same proof is missing there, and otherwise continues from that partition.
func (t *Tracker) awaitedSuccessors(v *plan.View, id int32, epoch int64) []int32 {
	if awaited := t.stillAwaited(v, id, epoch); awaited != nil {
		return awaited
	}

	t.mu.Lock()
	dead := t.processOf(id, epoch)
	t.mu.Unlock()
	if dead == nil {
		awaited, _ := plan.AwaitedSuccessors(v, id, image.Place{})
		return awaited
	}

	awaited, at := plan.AwaitedSuccessors(v, id, dead.missingProof.at)
	if awaited != nil {
		dead.missingProof = missingProof{at: at, successor: awaited[0]}
	}
	return awaited
}

// stillAwaited returns the successor that the last search has found without a proof, if a new one would await it too.
// Otherwise it returns nil.
func (t *Tracker) stillAwaited(v *plan.View, id int32, epoch int64) []int32 {
	t.mu.Lock()
	defer t.mu.Unlock()

	dead := t.processOf(id, epoch)
	if dead == nil || !dead.missingProof.sharesISR(v.Image, id) {
		return nil
	}

	successor := dead.missingProof.successor
	if record := t.brokers[successor]; record != nil && record.process.outlived(dead, t.cfg.Clock()) {
		return nil
	}
	return []int32{successor}
}

// sharesISR reports whether the partition's ISR has both the successor and the crashed broker, and is large enough to release that.
func (m missingProof) sharesISR(img *image.Image, crashed int32) bool {
	topic, exists := img.TopicByName(m.at.Topic)
	if !exists {
		return false
	}
	p, exists := topic.Partition(m.at.Partition)
	return exists && p.InISR(crashed) && p.InISR(m.successor) && plan.HasEnoughSuccessors(&p, crashed)
}
