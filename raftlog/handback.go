package raftlog

import (
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/quorum"
	"yakt/records"
)

// A quorum hands its log back to Apache's controllers with one last entry. records.Sequence counts
// no batch after it, and no node takes a snapshot that includes it. So every later leader finds the
// entry when it applies its log, before it can commit a record.

const (
	// minHandBackLinger lets raft tell the followers that the last entry is committed.
	minHandBackLinger = 150 * time.Millisecond
	// maxHandBackLinger is how long a leader sends the end of its log to a follower that lags.
	maxHandBackLinger = 5 * time.Second
)

var errHandingBack = errors.New("raftlog: the quorum hands its log back to Apache's controllers")

// handBackState is the state of a hand-back.
type handBackState struct {
	epoch atomic.Int32  // nothing is appended in this epoch or an earlier one
	index atomic.Uint64 // of the last entry, once it is applied
}

// HandBack stops taking changes and commits the last entry. voters are Apache's controllers. They
// have the node ids of all present members, or of none if they are combined nodes. After an error the entry may still be committed; if it is
// not, the quorum continues. Config.HandedBack tells.
func (l *Log) HandBack(voters []records.Voter) (err error) {
	term, leads := l.Leading()
	before := l.handBack.epoch.Load()
	switch {
	case !leads:
		return errors.New("raftlog: this node is not the leader")
	case before >= term || !l.handBack.epoch.CompareAndSwap(before, term):
		return errHandingBack
	}
	defer func() {
		if err != nil {
			l.handBack.epoch.CompareAndSwap(term, before)
		}
	}()
	settled := make(chan error, 1)
	l.Barrier(func(err error) { settled <- err })
	if err := <-settled; err != nil {
		return err
	}
	// The nodes that store the entry must overlap with each majority of Apache's controllers.
	members := localNode{l}.Latest()
	unlisted := func(m quorum.Member) bool {
		return !m.Voter || !slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == m.ID })
	}
	combined := !slices.ContainsFunc(members, func(m quorum.Member) bool { return !unlisted(m) })
	if !combined && (len(members) != len(voters) || slices.ContainsFunc(members, unlisted)) {
		return errors.New("raftlog: the members of the quorum have changed")
	}
	h, err := records.NewHandBack(l.EndOffset(), term, records.Restoration{Time: time.Now()}, voters)
	if err != nil {
		return err
	}
	f := l.raft.ApplyLog(raft.Log{Data: h.Entry()}, 0)
	if err := l.wait(f); err != nil {
		return err
	}
	err, _ = f.Response().(error)
	return err
}

// isHandingBack reports whether the last entry is proposed in this term, or applied.
func (l *Log) isHandingBack() bool {
	return uint64(l.handBack.epoch.Load()) >= max(1, l.raft.CurrentTerm())
}

// applyHandBack is called when the last entry is applied.
func (l *Log) applyHandBack(entry *raft.Log) {
	l.handBack.epoch.Store(math.MaxInt32)
	l.handBack.index.Store(entry.Index)
	l.logger.Info("raftlog: the last entry is committed", "offset", l.fsm.sequence.End, "epoch", entry.Term)
	if l.config.HandedBack != nil {
		l.config.HandedBack(records.ParseHandBack(entry.Data))
	}
}

// PendingHandBack returns the last entry if this node has stored one, committed or not.
func (l *Log) PendingHandBack() *records.HandBack {
	for index := (localNode{l}).LastIndex(); index > 0; index-- {
		var e raft.Log
		if l.store.Entry(index, &e) != nil {
			break
		}
		if e.Type == raft.LogCommand {
			return records.ParseHandBack(e.Data)
		}
	}
	return nil
}

// MissedPeers returns the addresses of the other members, unless this node leads, has heard a leader
// within this time, or is no member.
func (l *Log) MissedPeers(within time.Duration) (addresses []string) {
	if _, leads := l.Leading(); leads || time.Since(l.raft.LastContact()) < within || !l.Member() {
		return nil
	}
	for _, m := range (localNode{l}).others() {
		addresses = append(addresses, m.Address)
	}
	return addresses
}

// resign lets another voter lead. After the last entry there is nothing to lead, so the leader only
// stays until the followers that answer have that entry.
func (l *Log) resign() {
	last := l.handBack.index.Load()
	if last == 0 {
		_, leads := l.Leading()
		l.resigned.Store(leads)
		l.quorum.Resign()
		return
	}
	lags := func(m quorum.Member) bool {
		p, ok := l.transport.Progress(serverID(m.ReplicaKey))
		return m.ReplicaKey != l.self && ok && p.Match < last && time.Since(p.Answered) < time.Second
	}
	for start := time.Now(); time.Since(start) < maxHandBackLinger; <-time.After(10 * time.Millisecond) {
		_, leads := l.Leading()
		if !leads || time.Since(start) > minHandBackLinger && !slices.ContainsFunc(localNode{l}.Latest(), lags) {
			return
		}
	}
}
