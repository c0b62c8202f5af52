package liveness

// This file fences a broker as soon as its process has ended (crashes.go), instead of at the end of its session.
// See docs/design/broker-liveness.md#a-crashed-broker-is-fenced-early. Two things can go wrong:
//
//   - A partition could pass to a single replica, or to a broker that died unnoticed before. So it retains the crashed broker
//     unless two successors remain (plan.FenceEarly), and all have proved that they were alive after the crash (proofs.go).
//     The fencing is then partial: the broker leaves its other partitions, and is examined again at each tick.
//   - The broker may still run. Limits keep the harm of such a wrong guess small, and the broker's session goes on:
//     it keeps other processes from the id, and unclean elections wait for its end.
//
// A broker that is not fenced early is fenced when its session ends (fencing.go).

import (
	"fmt"
	"maps"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
)

// failureDomain is a rack, or a broker without one. Only one of the two fields is set.
type failureDomain struct {
	rack   string
	broker int32
}

// severalDomains is the domain of no broker. While the limit has it, no broker is fenced early.
var severalDomains = failureDomain{broker: -1}

// domainOf returns the failure domain of a broker.
func domainOf(b *image.Broker) failureDomain {
	if b.Rack != nil && *b.Rack != "" {
		return failureDomain{rack: *b.Rack}
	}
	return failureDomain{broker: b.ID}
}

// domainLimit allows early fencings in only one failure domain within a session timeout. So wrong guesses cannot
// take the replicas of several racks out of their ISRs at once.
type domainLimit struct {
	// domain is the failure domain of the latest early fencing.
	domain failureDomain
	// pending counts the early fencings that are still in the writer.
	pending int
	// until is the time before which no broker of another domain is fenced early.
	until time.Time
}

// allows reports whether a broker of a domain may be fenced early now.
func (l *domainLimit) allows(domain failureDomain, now time.Time) bool {
	if domain == l.domain {
		return true
	}
	reserved := l.pending > 0 || now.Before(l.until)
	return !reserved
}

// resumeEarlyFencing carries the limits of early fencing over a failover. The caller holds mu.
//
// The log does not say why a broker was fenced, so the previous active controller may just have fenced any of them
// early. Had it not, that broker would still be unfenced, and would get a full session now. So each fenced broker
// counts as fenced early for one session timeout, unless it has shut down in a controlled way or has no process.
func (t *Tracker) resumeEarlyFencing(now time.Time) {
	for _, record := range t.brokers {
		record.process = nil
	}

	limit := &t.limit
	for b := range t.writer.Head().Brokers() {
		mayBeFencedEarly := b.Fenced && !b.InControlledShutdown && !b.Manual()
		if !mayBeFencedEarly {
			continue
		}

		domain := domainOf(b)
		otherDomainCounts := now.Before(limit.until) && limit.domain != domain
		if otherDomainCounts {
			limit.domain = severalDomains
		} else {
			limit.domain = domain
		}

		sessionEnd := now.Add(t.cfg.SessionTimeout)
		limit.until = sessionEnd
		t.ensureRecord(b.ID).sessionEndAfterCrash = sessionEnd
	}
}

// examineLater lets the run loop examine a broker after a delay. Without timers, the next tick does that.
func (t *Tracker) examineLater(id int32, delay time.Duration) {
	if t.timers {
		time.AfterFunc(delay, func() { t.examineSoon(id) })
	}
}

// examineSoon lets the run loop examine a broker, without waiting for the next tick.
func (t *Tracker) examineSoon(id int32) {
	t.writer.Post(func() {
		b, registered := t.writer.Head().Broker(id)
		if registered && t.writer.Active() {
			t.examine(b, t.cfg.Clock())
		}
	})
}

// examine fences a broker if its process has ended, as far as the limits and its partitions allow. Only the run loop
// calls it.
func (t *Tracker) examine(b *image.Broker, now time.Time) {
	// While this process stood still, brokers gave up their connections to it. That is no evidence. The first
	// condition covers a stall that no tick has noticed yet.
	if now.Sub(t.lastTick) > Stall || now.Before(t.noEvidenceBefore) {
		return
	}

	evidence, isNew := t.markIfCrashed(b, now)
	if evidence == nil || now.Before(t.nextCheck[b.ID]) {
		return
	}

	logFields := []any{
		"broker", b.ID,
		"epoch", b.Epoch,
		"disconnected", now.Sub(evidence.disconnectedAt),
		"refusing", evidence.listener,
		"accepted", evidence.acceptedAt,
	}

	// Behind other early fencings, a search of the partitions now would be outdated at this one's turn. So each broker of a
	// rack is searched only then. The first examination ends at its first partition, and finds the reason for the log.
	searchesNow := isNew || t.limit.pending == 0
	reason := t.whyNoEarlyFencing(b, evidence, searchesNow, now)
	if reason != "" {
		t.postponeCheck(b.ID, now)
		if isNew {
			logFields = append(logFields, "reason", reason)
			t.cfg.Logger.Warn("broker seems to have crashed, but is not fenced yet", logFields...)
		}
		return
	}

	t.fenceCrashed(b, t.crashFencing(b.ID, b.Epoch, evidence, searchesNow), evidence, logFields)
}

const (
	// checkSpacing is about twice the time that the check of one broker's successors takes in a large cluster.
	checkSpacing = 3 * time.Millisecond
	// fewCrashes is the number of crashed brokers that are checked again after each proof.
	fewCrashes = 10
)

// postponeCheck makes a crashed broker that cannot be fenced yet wait, if there are many of them. The checks
// of a whole rack, repeated after each proof, would take so long that the proofs get too old. A tick ends the wait.
func (t *Tracker) postponeCheck(id int32, now time.Time) {
	delete(t.nextCheck, id)
	delay := time.Duration(len(t.nextCheck)-fewCrashes) * checkSpacing
	t.nextCheck[id] = now.Add(max(delay, 0))
}

// forgetChecks removes the brokers that have not been checked again, as their sessions have ended or they have returned. After a jump
// of the clock it removes all.
func (t *Tracker) forgetChecks(now time.Time) {
	maps.DeleteFunc(t.nextCheck, func(_ int32, next time.Time) bool { return now.Sub(next).Abs() > t.cfg.SessionTimeout })
}

// markIfCrashed probes a broker whose session is valid. If it has crashed and could be fenced early, it is marked as
// taken for crashed, and the evidence is returned. isNew is true the first time.
func (t *Tracker) markIfCrashed(b *image.Broker, now time.Time) (_ *crashEvidence, isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(b.ID, b.Epoch)
	if !t.sessionValid(s, now) {
		return nil, false
	}

	evidence, isNew := t.probeForCrash(b, now)
	if evidence == nil {
		return nil, false
	}

	record := t.brokers[b.ID]
	alreadyLeaving := !b.Active() || record.fencings > 0 // An active broker is neither fenced nor shutting down.
	if alreadyLeaving {
		return nil, false
	}

	// The broker may still run, so unclean elections wait until its session would have ended.
	record.sessionEndAfterCrash = s.lastContact.Add(t.cfg.SessionTimeout)
	return evidence, isNew
}

// whyNoEarlyFencing returns the reason why a crashed broker may not be fenced early now, or "" if its fencing may be
// queued. Without search, it looks only for the proof that was missing the last time.
func (t *Tracker) whyNoEarlyFencing(b *image.Broker, evidence *crashEvidence, search bool, now time.Time) string {
	// The same process has returned after an early fencing, so the signs of a crash have misled once already.
	if t.wasFencedEarly(b) && !evidence.partlyFenced {
		return "the same process was wrongly fenced as crashed once before, so the controller waits until its session expires"
	}

	if !t.limit.allows(domainOf(b), now) {
		return "only one rack or broker is fenced before its session expires, and another may have been within the last session timeout"
	}

	view := t.writer.View(now)
	if search {
		return t.whyPartitionsWait(&view, b.ID, b.Epoch, evidence)
	}
	if evidence.awaitsProofs(now) {
		return describeUnproven(t.stillAwaited(&view, b.ID, b.Epoch))
	}
	return ""
}

// whyPartitionsWait returns the reason why a crashed broker leaves no partition now, or "".
func (t *Tracker) whyPartitionsWait(v *plan.View, id int32, epoch int64, evidence *crashEvidence) string {
	if evidence.awaitsProofs(v.Now) {
		if unproven := t.awaitedSuccessors(v, id, epoch); unproven != nil {
			return describeUnproven(unproven)
		}
	}
	if !plan.CanFenceEarly(v, id) {
		return retainedReason
	}
	return ""
}

// retainedReason says why partitions retain a crashed broker.
const retainedReason = "a partition waits until the session expires, unless at least two other replicas are in sync and all of them are alive"

// describeUnproven says which successors a fencing waits for. It returns "" if there are none.
func describeUnproven(unproven []int32) string {
	if unproven == nil {
		return ""
	}
	return fmt.Sprintf("the brokers %v would take over its partitions, but the controller has not heard from them since the crash", unproven)
}

// awaitsProofs reports whether a missing proof still delays all partitions of the crashed broker.
func (e *crashEvidence) awaitsProofs(now time.Time) bool { return now.Sub(e.foundAt) < proofTimeout }

// wasFencedEarly reports whether this node has fenced a broker early in its present broker epoch.
func (t *Tracker) wasFencedEarly(b *image.Broker) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	epoch := t.brokers[b.ID].fencedEarlyEpoch
	return epoch != nil && *epoch == b.Epoch
}

// setFencedEarly records the broker epoch of a broker's latest early fencing. nil allows another one.
func (t *Tracker) setFencedEarly(id int32, epoch *int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.brokers[id].fencedEarlyEpoch = epoch
}

// fenceCrashed queues the early fencing of a broker, and counts it against the limits.
func (t *Tracker) fenceCrashed(b *image.Broker, f *fencing, evidence *crashEvidence, logFields []any) {
	epoch := b.Epoch
	t.setFencedEarly(b.ID, &epoch)
	delete(t.nextCheck, b.ID)

	t.limit.domain = domainOf(b)
	t.limit.pending++

	settled := func(result fencingResult) {
		t.limit.pending--
		t.limit.until = t.cfg.Clock().Add(t.cfg.SessionTimeout)

		// If nothing was written and the broker has not returned, the signs of the crash have not misled. So it is examined
		// again, or its partitions would wait for the whole session.
		if result == notBegun {
			if !evidence.partlyFenced && t.evidenceStillHolds(b.ID, epoch, evidence) {
				t.setFencedEarly(b.ID, nil)
			}
			return
		}

		isPartial := result == committed && f.partial
		switch {
		case !isPartial:
			t.cfg.Logger.Warn("broker has crashed: connections ended and listener refuses; fencing the broker", logFields...)
		case !evidence.partlyFenced:
			t.cfg.Logger.Warn("broker has crashed: connections ended and listener refuses; removing it from some ISRs",
				append(logFields, "reason", retainedReason)...)
			t.PartlyFenced.Add(1)
		}
		if result == committed && !isPartial {
			t.FencedEarly.Add(1)
		}
		evidence.partlyFenced = isPartial
	}
	t.queueFencing("BrokerCrash", f, settled)
}

// crashFencing returns the fencing of a crashed broker. Any request of the broker calls it off. checked says that
// its partitions have just been checked on the head.
func (t *Tracker) crashFencing(id int32, epoch int64, evidence *crashEvidence, checked bool) *fencing {
	checkedEnd := t.writer.Head().EndOffset()

	stillDue := func(v *plan.View, begun bool) bool {
		if !t.evidenceStillHolds(id, epoch, evidence) {
			return false
		}
		if begun {
			return true // The plan asks each partition itself.
		}

		// Other operations may have changed the partitions since the check.
		checkStands := checked && v.NextOffset == checkedEnd
		return checkStands || t.whyPartitionsWait(v, id, epoch, evidence) == ""
	}
	return t.newFencing(id, epoch, plan.FenceEarly, stillDue)
}
