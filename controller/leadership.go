package controller

// This file makes a node the active controller when raft elects it, and a standby again when it loses the leadership.
// Between the election and the first request lies the activation, in which the writer catches up with the log and opens
// the new epoch. A term is the same number as Kafka's leader epoch.
//
// The run loop makes these transitions. Any goroutine may ask whether the node leads.

import (
	"slices"
	"sync/atomic"
	"time"

	"yakt/controller/internal/elections"
	"yakt/controller/internal/membership"
	"yakt/records"
)

// kraftVersion is the finalized kraft.version. Since version 1 the log holds the voters (KIP-853).
const kraftVersion = 1

// defaultLagTime is Kafka's default for replica.lag.time.max.ms.
const defaultLagTime = 30 * time.Second

// leadershipChanged activates this node or lets it stand down, so that the writer follows the log's
// leadership. It reads the log's state each time, because notifications may be lost or repeated.
func (c *Controller) leadershipChanged() {
	term, leading := c.log.Leading()
	if !leading {
		c.onTask(activationTask, nil) // It is no longer needed.
	}

	switch {
	case leading && term != c.writer.Term():
		if c.failedActivation.blocksRetry(term, c.clock()) {
			return
		}
		c.standDown() // The writer may still be in an earlier term of this node.
		c.activate(term)

	case !leading && c.writer.Term() != 0:
		c.standDown()

	case leading && c.writer.Active():
		c.quorum.RecordVoters(c.writer) // The log also notifies of a change of the voters.
	}
}

// activate begins to make this node the active controller of the term for which it is elected.
func (c *Controller) activate(term int32) {
	c.logger.Info("elected; preparing to become active", "epoch", term)
	c.brokers.Elected(c.Image().Timestamp())
	c.writer.Activate(term, c.openingRecords, func(err error) {
		if err != nil {
			c.activationFailed(term, err)
		} else {
			c.activated()
		}
	})
}

// openingRecords returns the control records that open an epoch. The first is LeaderChange. KRaftVersion
// and KRaftVoters follow if the log lacks them or has other values.
func (c *Controller) openingRecords() []records.ControlRecord {
	head := c.writer.Head()
	voters := c.quorum.VotersToRecord(head)

	voterIDs := make([]int32, 0, len(voters))
	for _, voter := range voters {
		voterIDs = append(voterIDs, voter.ID)
	}
	slices.Sort(voterIDs)

	recs := []records.ControlRecord{
		&records.LeaderChange{LeaderID: c.nodeID, Voters: voterIDs, GrantingVoters: []int32{c.nodeID}},
	}
	if head.KRaftVersion() != kraftVersion {
		recs = append(recs, &records.KRaftVersion{Version: kraftVersion})
	}
	if !membership.SameVoters(head.Voters(), voters) {
		recs = append(recs, &records.KRaftVoters{Voters: voters})
	}
	return recs
}

// maxActivationBackoff limits the back-off between two attempts to activate. There is a back-off because
// each attempt may leave a LeaderChange in the log.
const maxActivationBackoff = 10 * time.Second

// activationTask is the name of the activation for Config.OnTask.
const activationTask = "become the active controller"

// failedActivation describes the latest attempt to activate that has failed.
type failedActivation struct {
	term int32
	at   time.Time
	// backoff is how long the next attempt in the same term has to wait.
	backoff time.Duration
}

// blocksRetry reports whether an attempt in a term still has to wait. A clock that goes back ends the wait.
func (f *failedActivation) blocksRetry(term int32, now time.Time) bool {
	elapsed := now.Sub(f.at)
	return term == f.term && elapsed >= 0 && elapsed < f.backoff
}

// activationFailed lets a later tick try again, as long as this node is elected. The back-off begins at
// one tick, and doubles with each failure in the same term.
func (c *Controller) activationFailed(term int32, err error) {
	backoff := tickInterval
	if c.failedActivation.term == term {
		backoff = min(2*c.failedActivation.backoff, maxActivationBackoff)
	}

	c.failedActivation = failedActivation{term: term, at: c.clock(), backoff: backoff}
	c.onTask(activationTask, err)
	c.logger.Warn("elected, but could not become active; trying again", "epoch", term, "pause", backoff, "err", err)
}

// activated sets up the state of a new term, and then lets requests reach the writer.
func (c *Controller) activated() {
	w := c.writer
	now := c.clock()

	// Each unfenced broker gets a full session, since this node has not seen its earlier heartbeats.
	numUnfenced := c.brokers.Activate(now)

	lagTime := c.settings.ReplicaLagTime
	if lagTime == 0 {
		lagTime = defaultLagTime
	}
	c.gate.BeginTerm(c.Image())
	c.isrHistory = elections.NewISRHistory(w.Head(), now, lagTime)
	c.elector.Store(elections.NewElector(c.isrHistory))
	c.tasks.beginTerm(now)
	c.dummyHost.register(w)

	c.onTask(activationTask, nil)
	c.activeTerm.Store(w.Term())
	c.logger.Info("now the active controller", "epoch", w.Term(), "offset", w.Head().EndOffset(), "brokers", numUnfenced)
	c.quorum.RecordVoters(c.writer)
}

// standDown ends the work as active controller. Waiting requests get NOT_CONTROLLER now. Requests whose
// records are on their way get their response when the log reports the outcome.
func (c *Controller) standDown() {
	if c.writer.Active() {
		c.logger.Info("no longer the active controller", "epoch", c.writer.Term())
	}

	c.activeTerm.Store(0)
	c.gate.EndTerm()
	c.isrHistory = nil
	c.elector.Store(nil)
	c.tasks.endTerm()
	c.writer.StandDown()
}

// lease lets an elected node act as the leader only while a majority has recently confirmed it. The
// log's own state is no evidence: while a disk hangs, the log cannot learn that it was deposed.
type lease struct {
	// duration is how long a confirmation counts. If it is 0, the log's state is enough.
	duration time.Duration
	// expired is closed, and replaced by a new channel, when the confirmation is overdue.
	expired atomic.Pointer[chan struct{}]
}

// expire releases the requests that wait for the writer, so that their clients ask another node. The
// first call only creates the channel.
func (l *lease) expire() {
	next := make(chan struct{})
	previous := l.expired.Swap(&next)
	if previous != nil {
		close(*previous)
	}
}

// confirmed reports whether the lease allows this node, if it is elected, to act as the leader.
func (c *Controller) confirmed() bool {
	return c.lease.duration == 0 || c.log.Confirmed(c.lease.duration)
}

// leads reports whether this node still leads the epoch, and has its lease.
func (c *Controller) leads(epoch int32) bool {
	term, leading := c.log.Leading()
	return leading && term == epoch && c.confirmed()
}

// Stuck reports whether the writer has made no progress for several seconds.
func (c *Controller) Stuck() bool { return c.writer.Stuck() }
