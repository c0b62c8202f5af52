package raftlog

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Leading and Leader answer different questions. Leading says whether raft has elected this node.
// Leader returns the pair of leader and epoch that brokers may see. Two leaders for one epoch would
// stop every broker that sees both. So a pair is published only with proof, and never changes
// within its epoch.

// publishedLeader is the published pair.
type publishedLeader struct {
	mu    sync.Mutex
	id    int32 // -1: unknown
	epoch int32
	last  struct{ id, epoch int32 } // the last pair with a leader
	watch func(id, epoch int32)     // for tests: gets every pair

	elections elections
}

// publish sets the pair if it is newer, and reports whether it was. It returns an error for a
// second leader of one epoch.
func (p *publishedLeader) publish(id, epoch int32) (news bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case epoch < p.epoch, epoch == p.epoch && (id == p.id || id == -1):
		return false, nil
	case epoch == p.epoch && p.id != -1:
		return false, fmt.Errorf("raftlog: nodes %d and %d both claim to lead epoch %d", p.id, id, epoch)
	}
	p.elections.note(p.id, id)
	p.id, p.epoch = id, epoch
	if id != -1 {
		p.last.id, p.last.epoch = id, epoch
	}
	if p.watch != nil {
		p.watch(id, epoch)
	}
	return true, nil
}

func (p *publishedLeader) get() (id, epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.id, p.epoch
}

// latest returns the last pair with a leader, or epoch 0.
func (p *publishedLeader) latest() (id, epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last.id, p.last.epoch
}

// publish sets the pair and wakes its observers.
func (l *Log) publish(id, epoch int32) {
	news, err := l.published.publish(id, epoch)
	switch {
	case err != nil:
		l.logger.Error(err.Error())
	case news:
		if id != -1 {
			l.logger.Info("raftlog: new leader", "leader", id, "epoch", epoch)
		}
		l.wakeWaiters()
		l.wakeNotifier()
	}
}

// Leading returns the term that this node was elected for, or false.
//
// raft changes its term and state on its main goroutine only, because link.Transport ignores the
// shortcut for heartbeats. It leaves the leader's state before it enters a higher term. So a
// leader's state between two equal terms belongs to that term.
func (l *Log) Leading() (term int32, ok bool) {
	for {
		before := l.raft.CurrentTerm()
		state := l.raft.State()
		if l.raft.CurrentTerm() == before {
			return int32(before), state == raft.Leader && l.verdict.Load() == nil
		}
	}
}

// Leader returns the pair for brokers. The id is -1 while the leader of the epoch is unknown. It is
// this node's id only after this node has applied its own LeaderChange.
func (l *Log) Leader() (id int32, epoch int32) {
	if id, epoch = l.published.get(); l.verdict.Load() != nil {
		id = -1
	}
	return id, epoch
}

// HasLeader reports whether raft still counts on a leader. Leader names one until the next election, and
// without a majority none ever begins.
func (l *Log) HasLeader() bool {
	_, id := l.raft.LeaderWithID()
	return id != ""
}

// quickAttempts is more attempts than confirm needs while the voters answer.
const quickAttempts = 4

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
			<-time.After(time.Millisecond)
		}
		if err := l.wait(l.raft.VerifyLeader()); err != nil {
			return err
		}
		if !l.transport.Confirmed().Before(start) {
			return nil
		}
	}
}

// Confirmed reports whether a majority has confirmed, within this time, that this node leads.
// raft's own heartbeats suffice for that. No confirmation counts once a write has blocked for so long
// that the others elect another leader.
func (l *Log) Confirmed(within time.Duration) bool {
	if l.store.Blocked() > l.config.LeaderTimeout && !l.quorum.OnlyVoter() {
		return false
	}
	last := l.confirmedAt.Load()
	if last != nil && time.Since(*last) <= within {
		return true
	}
	now := l.transport.Confirmed()
	l.confirmedAt.Store(&now)
	return time.Since(now) <= within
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

// notifier calls the function of Notify.
func (l *Log) notifier() {
	var led int32
	for {
		select {
		case <-l.notifyDue:
		case <-l.closing:
			return
		}
		if term, ok := l.Leading(); ok && term != led {
			led = term
			l.logger.Info("raftlog: elected", "epoch", term)
			l.quorum.Changed()
		} else if !ok && led != 0 {
			l.logger.Info("raftlog: no longer the leader", "epoch", led)
			led = 0
		}
		l.mu.Lock()
		f := l.notify
		l.mu.Unlock()
		if f != nil {
			f()
		}
	}
}

// publishOwnLeadership publishes this node as the leader once its LeaderChange is applied.
func (l *Log) publishOwnLeadership(id, epoch int32) {
	if term, ok := l.Leading(); ok && term == epoch && id == l.config.NodeID {
		l.replay.noteCommit(l.replay.applied.Load())
		l.publish(id, epoch)
	}
}
