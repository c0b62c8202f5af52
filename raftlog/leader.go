package raftlog

// This file says who leads. Leading and Leader answer different questions. Leading says whether raft has elected this
// node. Leader returns the pair of leader and epoch that brokers may see. Two leaders for one epoch would
// stop every broker that sees both. So a pair is published only with proof, and never changes
// within its epoch. A follower's proof is a request of the leader that raft has accepted. The leader's own proof is
// that it has applied its LeaderChange, the record with which it opens its epoch.
//
// A leader may have been replaced without knowing it. confirm and Confirmed find out whether a majority still follows.

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// noLeader is the node id for a leader that is not known.
const noLeader = -1

// publishedLeader is the pair of leader and epoch that brokers may see.
type publishedLeader struct {
	mu sync.Mutex
	// id is the node id of the leader. It is noLeader while the leader of the epoch is unknown.
	id int32
	// epoch is the newest epoch that this node knows.
	epoch int32
	// lastKnown is the last pair that had a leader.
	lastKnown struct{ id, epoch int32 }
	// elections measures the times without a leader.
	elections elections
	// watch lets tests see every pair.
	watch func(id, epoch int32)
}

// publish sets the pair if it is newer, and reports whether it was. It returns an error for a
// second leader of one epoch.
func (p *publishedLeader) publish(id, epoch int32) (changed bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if epoch < p.epoch {
		return false, nil
	}
	// Within an epoch the only change is that an unknown leader becomes known.
	if epoch == p.epoch {
		if id == p.id || id == noLeader {
			return false, nil
		}
		if p.id != noLeader {
			return false, fmt.Errorf("raftlog: nodes %d and %d both claim to lead epoch %d (split brain); keep all data directories, "+
				"and report this", p.id, id, epoch)
		}
	}

	p.elections.observe(p.id, id)
	p.id = id
	p.epoch = epoch
	if id != noLeader {
		p.lastKnown.id = id
		p.lastKnown.epoch = epoch
	}

	if p.watch != nil {
		p.watch(id, epoch)
	}
	return true, nil
}

// get returns the present pair.
func (p *publishedLeader) get() (id, epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.id, p.epoch
}

// latest returns the last pair with a leader, or epoch 0.
func (p *publishedLeader) latest() (id, epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastKnown.id, p.lastKnown.epoch
}

// publish sets the pair if it is newer, and then wakes those who wait for a change.
func (l *Log) publish(id, epoch int32) {
	changed, err := l.published.publish(id, epoch)
	if err != nil {
		l.logger.Error(err.Error())
		return
	}
	if !changed {
		return
	}

	if id != noLeader {
		l.logger.Info("raftlog: new leader", "leader", id, "epoch", epoch)
	}
	l.wakeWaiters()
	l.wakeNotifier()
}

// publishOwnLeadership is called when a LeaderChange is applied. It publishes this node as the leader if that is its
// own record of the term in which it leads, and not one that it replays.
func (l *Log) publishOwnLeadership(id, epoch int32) {
	term, leads := l.Leading()
	if !leads || term != epoch || id != l.config.NodeID {
		return
	}

	// All that was committed before this term precedes the record, so this node has caught up.
	l.replay.recordCommit(l.replay.applied.Load())
	l.publish(id, epoch)
}

// Leading returns the term that this node was elected for, or false. A node that is quarantined never
// leads.
//
// raft changes its term and state on its main goroutine only, because link.Transport ignores the
// shortcut for heartbeats. It leaves the leader's state before it enters a higher term. So a
// leader's state between two equal terms belongs to that term.
func (l *Log) Leading() (term int32, ok bool) {
	for {
		termBefore := l.raft.CurrentTerm()
		state := l.raft.State()
		termAfter := l.raft.CurrentTerm()

		if termAfter == termBefore {
			return int32(termBefore), state == raft.Leader && l.quarantineReason.Load() == nil
		}
	}
}

// Leader returns the pair for brokers. The id is -1 while the leader of the epoch is unknown, and on a node that is
// quarantined. It is this node's id only after this node has applied its own LeaderChange.
func (l *Log) Leader() (id int32, epoch int32) {
	id, epoch = l.published.get()
	if l.quarantineReason.Load() != nil {
		return noLeader, epoch
	}
	return id, epoch
}

// HasLeader reports whether raft still counts on a leader. Leader cannot tell that: it names one until the next
// election, and without a majority none ever begins.
func (l *Log) HasLeader() bool {
	_, id := l.raft.LeaderWithID()
	return id != ""
}

const (
	// quickAttempts is more attempts than confirm needs while the voters answer.
	quickAttempts = 4
	// confirmBackoff is the pause before each attempt after those.
	confirmBackoff = time.Millisecond
)

// confirm returns nil once a majority has confirmed, after the call, that this node leads.
//
// raft's VerifyLeader also counts responses to earlier requests. They may have waited here while
// this process was paused and another node was elected. So confirm repeats it until a majority has
// answered later requests.
//
// VerifyLeader counts non-voters too. While only they answer, pauses keep the loop from spinning.
func (l *Log) confirm() error {
	start := time.Now()
	for attempt := 0; ; attempt++ {
		if attempt >= quickAttempts {
			<-time.After(confirmBackoff)
		}
		if err := l.wait(l.raft.VerifyLeader()); err != nil {
			return err
		}

		majorityFollowedAt := l.transport.Confirmed()
		if !majorityFollowedAt.Before(start) {
			return nil
		}
	}
}

// A confirmation says that a majority followed this leader at a time.
type confirmation struct {
	followedAt time.Time
	checkedAt  time.Time
}

// confirmationCacheTime is how long Confirmed reuses a confirmation. One becomes void if the followers' processes end.
const confirmationCacheTime = 100 * time.Millisecond

// Confirmed reports whether a majority has confirmed, within this time, that this node leads.
// raft's own heartbeats suffice for that. No confirmation counts once a write has blocked for so long
// that the others elect another leader.
func (l *Log) Confirmed(within time.Duration) bool {
	// raft cannot step down while its disk hangs, so this node would go on serving beside its successor.
	if l.DiskBlocked() > l.config.LeaderTimeout && !l.quorum.OnlyVoter() {
		return false
	}

	// The transport looks at each voter for its answer, so the last one is used while it is recent enough.
	cached := l.lastConfirmation.Load()
	if cached != nil && time.Since(cached.followedAt) <= within && time.Since(cached.checkedAt) <= confirmationCacheTime {
		return true
	}

	latest := &confirmation{followedAt: l.transport.Confirmed(), checkedAt: time.Now()}
	l.lastConfirmation.Store(latest)
	return time.Since(latest.followedAt) <= within
}

// Notify sets a function that is called at once and whenever Leading, Leader or Voters may have
// changed. It runs on another goroutine and must not block.
func (l *Log) Notify(f func()) {
	l.mu.Lock()
	l.notify = f
	l.mu.Unlock()
	l.wakeNotifier()
}

// wakeNotifier makes the notifier call the function of Notify. It never blocks, and several calls may cause
// one.
func (l *Log) wakeNotifier() { signal(l.notifyDue) }

// notifier is the goroutine that calls the function of Notify. It also logs when this node begins and ceases to lead.
func (l *Log) notifier() {
	// ledTerm is the term in which this node was leading at the last look, or 0 if it was not.
	var ledTerm int32
	for {
		select {
		case <-l.notifyDue:
		case <-l.closing:
			return
		}

		term, leads := l.Leading()
		if !leads || term != ledTerm {
			l.config.OnTask(CommitTask, nil) // Its failures belong to one term.
		}
		switch {
		case leads && term != ledTerm:
			ledTerm = term
			l.logger.Info("raftlog: elected", "epoch", term)
			l.quorum.Changed()
		case !leads && ledTerm != 0:
			l.logger.Info("raftlog: no longer the leader", "epoch", ledTerm)
			ledTerm = 0
		}

		l.mu.Lock()
		notify := l.notify
		l.mu.Unlock()
		if notify != nil {
			notify()
		}
	}
}
