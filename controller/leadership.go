package controller

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"yakt/controller/internal/balance"
	"yakt/records"
)

// kraftVersion is the finalized kraft.version. Since version 1 the log holds the voters (KIP-853).
const kraftVersion = 1

// leadershipChanged compares the state of the log with that of the writer. It reads the state each
// time, because notifications may be lost or repeated.
func (c *Controller) leadershipChanged() {
	w := c.writer
	term, leading := c.log.Leading()
	switch {
	case leading && term != w.Term():
		since := c.clock().Sub(c.failedActivation.at)
		if term == c.failedActivation.term && since >= 0 && since < c.failedActivation.backoff {
			return
		}
		c.standDown()
		c.activate(term)
	case !leading && w.Term() != 0:
		c.standDown()
	case leading && w.Active():
		c.reportVoters()
	}
}

// activate makes this node the active controller of the term for which it is elected.
func (c *Controller) activate(term int32) {
	c.logger.Info("elected; taking over", "epoch", term)
	c.writer.Activate(term, c.openingRecords, func(err error) {
		if err != nil {
			c.activationFailed(term, err)
		} else {
			c.activated()
		}
	})
}

// openingRecords returns the control records that open an epoch. Beside LeaderChange they are KRaftVersion
// and KRaftVoters, if the log lacks them or has other values.
func (c *Controller) openingRecords() []records.ControlRecord {
	head := c.writer.Head()
	voters := c.raftVoters(head)
	ids := make([]int32, 0, len(voters))
	for _, v := range voters {
		ids = append(ids, v.ID)
	}
	slices.Sort(ids)
	out := []records.ControlRecord{
		&records.LeaderChange{LeaderID: c.nodeID, Voters: ids, GrantingVoters: []int32{c.nodeID}},
	}
	if head.KRaftVersion() != kraftVersion {
		out = append(out, &records.KRaftVersion{Version: kraftVersion})
	}
	if !sameVoters(head.Voters(), voters) {
		out = append(out, &records.KRaftVoters{Voters: voters})
	}
	return out
}

// maxActivationBackoff limits the pause between two attempts to activate. Each attempt may leave a
// LeaderChange in the log.
const maxActivationBackoff = 10 * time.Second

// failedActivation is the latest attempt that failed.
type failedActivation struct {
	term    int32
	at      time.Time
	backoff time.Duration // before the next attempt
}

// activationFailed lets a later tick try again, as long as this node is elected. The pause doubles
// each time.
func (c *Controller) activationFailed(term int32, err error) {
	if c.failedActivation.term != term {
		c.failedActivation = failedActivation{term: term, backoff: tickInterval / 2}
	}
	c.failedActivation.at, c.failedActivation.backoff = c.clock(), min(2*c.failedActivation.backoff, maxActivationBackoff)
	c.logger.Warn("takeover failed; trying again", "epoch", term, "pause", c.failedActivation.backoff, "err", err)
}

// activated lets requests reach the writer. Each unfenced broker gets a full session.
func (c *Controller) activated() {
	w := c.writer
	now := c.clock()
	unfenced := c.brokers.Activate(now)
	c.balancing.balancer.Store(balance.New(w.Head(), now, cmp.Or(c.settings.ReplicaLagTime, defaultLagTime)))
	c.tasks = c.periodicTasks(now)
	c.activeTerm.Store(w.Term())
	c.logger.Info("now the active controller", "epoch", w.Term(), "offset", w.Head().EndOffset(), "brokers", unfenced)
	c.reportVoters()
}

// standDown ends the work as active controller. Waiting requests get NOT_CONTROLLER now, and
// requests in flight get their response when their batch settles.
func (c *Controller) standDown() {
	w := c.writer
	if w.Active() {
		c.logger.Info("no longer the active controller", "epoch", w.Term())
	}
	c.activeTerm.Store(0)
	c.balancing.balancer.Store(nil)
	w.StandDown()
}

// lease lets an elected node act as the leader only while a majority has recently confirmed it. The
// log's own state is no evidence: while a disk hangs, the log cannot learn that it was deposed.
type lease struct {
	duration time.Duration                 // 0: the log's state is enough
	expired  atomic.Pointer[chan struct{}] // closed and replaced when the confirmation is overdue
}

// expire releases the requests that wait for the writer, so that their clients ask another node.
func (l *lease) expire() {
	if old := l.expired.Swap(new(make(chan struct{}))); old != nil {
		close(*old)
	}
}

// confirmed reports whether this node, if it is elected, may act as the leader.
func (c *Controller) confirmed() bool {
	return c.lease.duration == 0 || c.log.Confirmed(c.lease.duration)
}

// leads reports whether this node still leads the epoch.
func (c *Controller) leads(epoch int32) bool {
	term, leading := c.log.Leading()
	return leading && term == epoch && c.confirmed()
}

// Stuck reports whether the writer has not got on with its work for several seconds.
func (c *Controller) Stuck() bool { return c.writer.Stuck() }
