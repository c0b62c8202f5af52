package controller

import (
	"cmp"
	"slices"
	"time"

	"yakt/controller/internal/balance"
	"yakt/controller/plan"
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
	case leading && term != w.term:
		since := c.clock().Sub(c.failed.at)
		if term == c.failed.term && since >= 0 && since < c.failed.pause {
			return
		}
		c.standDown()
		c.takeOver(term)
	case !leading && w.term != 0:
		c.standDown()
	case leading && w.active:
		c.reportVoters()
	}
}

// takeOver makes this node the active controller, in three steps:
//
//  1. The log applies everything that earlier leaders have committed.
//  2. A LeaderChange record opens the epoch.
//  3. In a new cluster, the first records follow.
//
// The node accepts changes once all that is committed.
func (c *Controller) takeOver(term int32) {
	w := c.writer
	w.term = term
	c.logger.Info("elected; taking over", "epoch", term)
	c.log.Barrier(func(err error) {
		w.mail.post(func() {
			if w.term != term {
				return
			}
			if err != nil {
				c.takeoverFailed(term, err)
				return
			}
			c.activate(term)
		})
	})
}

// activate appends the first batches of the epoch.
func (c *Controller) activate(term int32) {
	w := c.writer
	if len(w.flights) > 0 {
		c.takeoverFailed(term, errUnsettled)
		return
	}
	w.abandon()
	now := w.clock()
	b := w.controlBatch(now, c.opening())
	f := &flight{batch: true}
	f.operations = []*operation{{Name: "LeaderChange", Done: func(o outcome) {
		if o.Err != nil {
			c.takeoverFailed(term, o.Err)
		}
	}}}
	w.flights = append(w.flights, f)
	w.append(b.Batch(), w.head, nil, w.settler(f))

	result := plan.Activation(&plan.View{
		Image: w.head, Now: now, NextOffset: w.head.EndOffset(),
		Sessions: w.sessions, Rand: w.rand, Settings: w.settings,
	})
	last := f.operations[0]
	if len(result.Records) > 0 {
		last = &operation{Name: "Activation"}
		w.write(last, result.Records)
	}
	last.Done = func(o outcome) {
		if o.Err != nil {
			c.takeoverFailed(term, o.Err)
			return
		}
		if w.term == term {
			c.activated()
		}
	}
}

// opening returns the control records that open an epoch. Beside LeaderChange they are KRaftVersion
// and KRaftVoters, if the log lacks them or has other values.
func (c *Controller) opening() []records.ControlRecord {
	head := c.writer.head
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

// sameVoters reports whether the log's record has the present voters, in any order.
func sameVoters(known *records.KRaftVoters, now []records.Voter) bool {
	if known == nil {
		return false
	}
	return slices.EqualFunc(sortedVoters(known.Voters), sortedVoters(now), func(a, b records.Voter) bool {
		return a.ID == b.ID && a.DirectoryID == b.DirectoryID && a.MinKRaft == b.MinKRaft &&
			a.MaxKRaft == b.MaxKRaft && slices.Equal(a.Endpoints, b.Endpoints)
	})
}

func sortedVoters(v []records.Voter) []records.Voter {
	return slices.SortedFunc(slices.Values(v), func(a, b records.Voter) int { return int(a.ID) - int(b.ID) })
}

// maxTakeoverPause limits the pause between two attempts to take over. Each attempt may leave a
// LeaderChange in the log.
const maxTakeoverPause = 10 * time.Second

// failedTakeover is the latest attempt that failed.
type failedTakeover struct {
	term  int32
	at    time.Time
	pause time.Duration // before the next attempt
}

// takeoverFailed lets a later tick try again, as long as this node is elected. The pause doubles
// each time.
func (c *Controller) takeoverFailed(term int32, err error) {
	if c.writer.term != term {
		return
	}
	if c.failed.term != term {
		c.failed = failedTakeover{term: term, pause: tickInterval / 2}
	}
	c.failed.at, c.failed.pause = c.clock(), min(2*c.failed.pause, maxTakeoverPause)
	c.logger.Warn("takeover failed; trying again", "epoch", term, "pause", c.failed.pause, "err", err)
	c.writer.term = 0
}

// activated lets the writer plan requests. Each unfenced broker gets a full session.
func (c *Controller) activated() {
	w := c.writer
	now := w.clock()
	unfenced := map[int32]int64{}
	for b := range w.head.Brokers() {
		if !b.Fenced {
			unfenced[b.ID] = b.Epoch
		}
	}
	w.sessions.restart(unfenced, now)
	c.resumeEarlyFencing(now)
	c.balancing.balancer.Store(balance.New(w.head, now, cmp.Or(w.settings.ReplicaLagTime, defaultLagTime)))
	c.lastTick, c.lastBalance = now, now
	c.lastTokenCheck = now // a node that leads briefly with its clock ahead must not remove valid tokens
	w.active = true
	c.activeTerm.Store(w.term)
	c.logger.Info("now the active controller", "epoch", w.term, "offset", w.head.EndOffset(), "brokers", len(unfenced))
	c.reportVoters()
}

// standDown ends the work as active controller. Waiting requests get NOT_CONTROLLER now, and
// requests in flight get their response when their batch settles.
func (c *Controller) standDown() {
	w := c.writer
	if w.active {
		c.logger.Info("no longer the active controller", "epoch", w.term)
	}
	w.active, w.term = false, 0
	c.activeTerm.Store(0)
	c.balancing.balancer.Store(nil)
	w.refuseWaiting()
	w.abandon()
}

// reportVoters writes a KRaftVoters record if the log has other voters or endpoints.
func (c *Controller) reportVoters() {
	w := c.writer
	voters := c.raftVoters(w.head)
	if !w.active || c.reportingVoters || sameVoters(w.head.Voters(), voters) {
		return
	}
	c.reportingVoters = true
	w.mail.schedule(&operation{
		Name:    "KRaftVoters",
		Control: []records.ControlRecord{&records.KRaftVoters{Voters: voters}},
		Done:    func(outcome) { c.reportingVoters = false },
	})
}
