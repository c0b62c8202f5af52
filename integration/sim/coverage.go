package sim

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// This file holds the controller to its word: it reads each topic's verdict as `yakt topics describe` does, and compares it with
// the simulator's own idea of the guarantee in guarantee.go. It draws no random number, and sends no request.

// coverageInterval is the time after which the verdicts are read again, unless a config changes sooner.
const coverageInterval = time.Second

// coverage has what the controller has reported about the guarantee.
type coverage struct {
	facts  health.Facts
	readAt time.Duration
	// covered has the topics whose latest verdict is "covered".
	covered map[records.UUID]bool
	// promised has the records that were acknowledged under that verdict, until their topic is reported to be outside.
	promised map[records.UUID]map[promise]bool
}

// A promise names an acknowledged record within its topic.
type promise struct {
	partition partitionKey
	record    record
}

// recordPromise records that a record is acknowledged now.
func (w *world) recordPromise(key partitionKey, r record) {
	c := &w.coverage
	if c.covered == nil || w.now-c.readAt >= coverageInterval {
		c.facts, c.readAt = w.guaranteeFacts(), w.now
		w.readCoverage(w.oracle.head.Stable())
	}
	if !c.covered[key.topic] {
		return
	}
	if c.promised[key.topic] == nil {
		c.promised[key.topic] = map[promise]bool{}
	}
	c.promised[key.topic][promise{key, r}] = true
}

// guaranteeFacts returns what the active controller would report. The simulated brokers have no authorizer, describe no configs, and always apply
// the stored min.insync.replicas.
func (w *world) guaranteeFacts() (facts health.Facts) {
	facts.LeaderID = -1
	active := w.leader()
	if active == nil {
		return facts
	}

	node := &health.Node{ID: active.id, Recoveries: active.ctl.Recoveries(), BrokerMinISRs: map[int32]report.BrokerMinISR{}}
	node.Elections = &guarantee.Settings{
		UncleanElection: w.settings.UncleanElection, RecoveryOff: w.recoveryTimeout == 0, WaitLimited: w.startupTimeout > 0,
	}
	node.LogAccess = map[int32]report.LogAccess{}
	for _, b := range w.brokers {
		node.LogAccess[b.id] = report.LogAccess{Open: report.Allowed, Restricted: report.Allowed}
		if b.isLockedOut() {
			node.LogAccess[b.id] = report.LogAccess{Error: "it is locked out"}
		}
		node.BrokerMinISRs[b.id] = report.BrokerMinISR{Applied: w.oracle.rulesOf(w.oracle.head, "").minISR}
	}
	facts.LeaderID = active.id
	facts.Members = []health.Member{{Node: node}}
	facts.Members[0].ID = active.id
	return facts
}

// readCoverage reads the verdict on each topic of an image, and checks it against the conditions that really hold.
func (w *world) readCoverage(img *image.Image) {
	c := &w.coverage
	c.covered = map[records.UUID]bool{}
	if c.promised == nil {
		c.promised = map[records.UUID]map[promise]bool{}
	}

	for t := range img.Topics() {
		report := c.facts.Guarantee(img, t)
		w.count("topics reported " + string(report.Status))
		missing := w.missingCondition(img, t)

		// A passing fault can make a broker look unaskable, which only the controller knows.
		isOnlyUnaskable := len(report.Reasons) == 1 && report.Reasons[0].Condition == "broker-queries"
		promisesTooMuch := report.Status == "covered" && missing != ""
		promisesTooLittle := report.Status == "outside" && missing == "" && !isOnlyUnaskable
		if promisesTooMuch || promisesTooLittle {
			violate(invariant.VerdictsMatchTheConditions, "topic %s is reported as %s (%s), but the condition that it lacks is %q",
				t.Name, report.Status, report.Summary, missing)
		}

		c.covered[t.ID] = report.Status == "covered"
		if report.Status == "outside" {
			delete(c.promised, t.ID)
		}
	}
}

// missingCondition returns a standing cause for which a topic could lose records with the data of one replica, or "".
func (w *world) missingCondition(img *image.Image, t *image.Topic) lossCause {
	rules := w.oracle.rulesOf(img, t.Name)
	switch {
	case rules.unclean:
		return uncleanElectionsOn
	case !img.ELREnabled():
		return elrOff
	case w.recoveryTimeout == 0 || w.refusesQueries():
		return logsNotAsked
	case w.startupTimeout > 0:
		return startupTimedOut
	}
	for _, p := range t.Partitions() {
		lasting := len(p.Replicas) - max(len(p.Adding), len(p.Removing))
		if rules.minISR < 2 || lasting < rules.minISR {
			return tooManyLostData
		}
	}
	return ""
}

// checkPromises checks lost records, for which checkGuarantee has accepted a cause. If they were reported as covered, that must
// be an event which the guarantee excludes, and not a condition that the topic has lacked all along.
func (w *world) checkPromises(key partitionKey, lost []acknowledged, cause lossCause) {
	past := w.pastOf(key)
	event := past.doubt
	if past.damaged(lostData) > 1 {
		event = "several replicas lost data"
	}
	for _, a := range lost {
		if !w.coverage.promised[key.topic][promise{key, a.record}] {
			w.count("records lost without a promise")
		} else if event != "" && event != startupTimedOut {
			w.count("promised records lost because " + string(event))
		} else {
			violate(invariant.CoveredTopicsLoseNothing, "%s was reported as covered, but has lost offset %d because %s, with the damage %v",
				w.describePartition(key), a.offset, cause, past.damage)
		}
	}
}
