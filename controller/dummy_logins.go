package controller

// This file lets a test log in at any dummy right after it has created a user or changed a password. A standby catches up
// before it checks the password. Anybody can begin a login, so logins share their catch-ups, whose rate is limited.

import (
	"context"
	"sync/atomic"
	"time"

	"yakt/controller/internal/rules/dummies"
	"yakt/records/sleep"
)

// loginCatchUpInterval is the least time between the starts of two catch-ups for logins. Strangers can thus cause at most
// 100 small calls per second from each standby, and a login waits about as long as SCRAM computes.
const loginCatchUpInterval = 10 * time.Millisecond

// CatchUpForLogin returns when this node has all changes that were acknowledged before the call, if it may host dummy brokers.
// It returns at once in a cluster with a real broker, and as soon as no leader is known. It gives up after a few seconds.
// The caller then checks the login against the metadata that this node has.
func (c *Controller) CatchUpForLogin(ctx context.Context) {
	// This login may run the catch-up of others. Its client must not be able to cancel that by disconnecting.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), standbyLeaderTimeout)
	defer cancel()

	for ctx.Err() == nil && c.canCatchUpForLogin() {
		if c.dummyClients.logins.awaitNext(ctx, c.catchUpOnce) {
			return
		}
	}
}

// canCatchUpForLogin reports whether this node may lack changes of a cluster of dummies, and knows a leader that has them.
// That may be this node, while it replays its predecessor's records.
func (c *Controller) canCatchUpForLogin() bool {
	img := c.Image()
	if c.dummyClients.call == nil || !dummies.IsTestCluster(img) || c.leadsDummies() || !c.quorum.IsVoter() {
		return false
	}
	leader, _ := c.Leader()
	return leader >= 0 && !leaderKeepsAllDummies(img)
}

// catchUpOnce makes one attempt to catch up with another node that leads.
func (c *Controller) catchUpOnce(ctx context.Context) (caughtUp bool) {
	leader, _ := c.Leader()
	return leader >= 0 && leader != c.nodeID && c.catchUpWith(ctx, leader)
}

// sharedCatchUps runs one catch-up at a time, for all logins that were waiting when it began.
type sharedCatchUps struct {
	// begun counts the catch-ups.
	begun atomic.Int64
	// turn has an element while a login holds it. It guards the fields below, and a context can end the wait for it.
	turn chan struct{}
	// lastBegan and lastSucceeded describe the latest catch-up.
	lastBegan     time.Time
	lastSucceeded bool
}

func newSharedCatchUps() *sharedCatchUps { return &sharedCatchUps{turn: make(chan struct{}, 1)} }

// awaitNext returns the result of a catch-up that begins after the call, or false if ctx ends first. One that is under way
// does not count: it may have asked the leader before the change that the login depends on.
func (s *sharedCatchUps) awaitNext(ctx context.Context, catchUp func(context.Context) bool) (caughtUp bool) {
	begunBefore := s.begun.Load()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return false
	}
	if s.begun.Load() > begunBefore {
		return s.lastSucceeded
	}

	if !sleep.For(ctx, time.Until(s.lastBegan.Add(loginCatchUpInterval))) {
		return false
	}

	s.lastBegan = time.Now()
	s.begun.Add(1)
	s.lastSucceeded = catchUp(ctx)
	return s.lastSucceeded
}
