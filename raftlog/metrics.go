package raftlog

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/store"
	"yakt/records"
	"yakt/records/histogram"
)

// Metrics describes the log and this node's part in the quorum. Times of histograms are in
// microseconds. Counts begin at Open.
type Metrics struct {
	store.Metrics
	Link link.Metrics

	State   string // leader, follower, candidate, unattached or observer
	Leader  int32  // -1: unknown
	Epoch   int32
	Vote    records.ReplicaKey // the vote in this epoch; id -1: none
	Leaders uint64             // elected leaders that this node has heard of

	StartOffset   int64
	HighWatermark int64
	EndOffset     int64 // of the whole log; at least HighWatermark
	EndEpoch      int32 // of the last record

	Appended  uint64           // records that this node has proposed as the leader
	Followed  uint64           // records that another leader has sent and this node has applied
	Commits   histogram.Values // from the proposal of a batch until it is applied on the leader
	Applies   histogram.Values // of the committed batches that raft delivers together
	Elections histogram.Values // from a new epoch until its leader is known

	Voters         int
	Learners       int       // members that do not vote yet
	Available      int       // voters that answer; 0 unless this node leads
	MembershipOpen bool      // a change of the members is not committed yet
	UpToDate       time.Time // this node last knew that it had applied everything that was committed
	SnapshotBytes  int64     // of the newest snapshot; 0: none
	SnapshotTaken  time.Time // or the time of Open
	FreeBytes      *uint64   // of the file system; nil: unknown
}

// counters holds the values behind Metrics that the log itself counts.
type counters struct {
	appended, followed atomic.Uint64
	commits, applies   histogram.Histogram
	failedSnapshots    int    // in a row; only for the maintenance
	old                uint64 // last raft entry before Open
}

// apply passes batches to the state machine and measures that. last is the index of the last entry.
func (c *counters) apply(l *Log, batches []records.Batch, last uint64) {
	start := time.Now()
	l.machine.Apply(batches)
	c.applies.ObserveTime(time.Since(start))
	if _, leads := l.Leading(); !leads && last > c.old {
		for _, b := range batches {
			c.followed.Add(uint64(b.Count()))
		}
	}
}

// elections measures the times without a leader. The mutex of leaders protects it.
type elections struct {
	leaders uint64
	began   time.Time
	times   histogram.Histogram
}

func (e *elections) note(before, now int32) {
	switch {
	case now != -1:
		e.leaders++
		if !e.began.IsZero() {
			e.times.ObserveTime(time.Since(e.began))
		}
		e.began = time.Time{}
	case before != -1 || e.began.IsZero():
		e.began = time.Now()
	}
}

// Metrics returns the present values. It reads one after another, so they may differ slightly in
// age.
func (l *Log) Metrics() Metrics {
	m := Metrics{
		Metrics: l.store.Metrics(), Link: l.transport.Metrics(),
		Appended: l.counters.appended.Load(), Followed: l.counters.followed.Load(),
		Commits: l.counters.commits.Values(), Applies: l.counters.applies.Values(),
		SnapshotTaken: *l.snappedAt.Load(), FreeBytes: l.freeBytes.Load(),
	}
	l.published.mu.Lock()
	m.Leader, m.Epoch = l.published.id, l.published.epoch
	m.Leaders, m.Elections = l.published.elections.leaders, l.published.elections.times.Values()
	l.published.mu.Unlock()
	m.StartOffset, m.HighWatermark = l.offsets.bounds()
	m.EndOffset, m.EndEpoch = l.logEnd(m.HighWatermark)
	if c, ok := l.snapshots.Newest(); ok {
		m.SnapshotBytes = c.Row.Size
	}
	l.describeQuorum(&m)
	return m
}

// logEnd returns the end of the log on this node, which may not be committed, and its epoch.
func (l *Log) logEnd(highWatermark int64) (end int64, epoch int32) {
	last, _ := l.store.LastIndex()
	for index := last; index > l.raft.AppliedIndex(); index-- {
		var e raft.Log
		if l.store.Entry(index, &e) != nil {
			break
		}
		if e.Type == raft.LogCommand {
			b := records.Batch(e.Data)
			return max(b.EndOffset(), highWatermark), b.LeaderEpoch()
		}
	}
	epoch, _, _ = l.offsets.epochEnd(1<<31 - 1)
	return highWatermark, epoch
}

// describeQuorum adds the members and this node's role.
func (l *Log) describeQuorum(m *Metrics) {
	members, version := localNode{l}.Members()
	m.MembershipOpen = l.raft.GetConfiguration().Index() > version
	term, leads := l.Leading()
	recent := time.Now().Add(-l.config.LeaderTimeout)
	votes := false
	for _, member := range members {
		if !member.Voter {
			m.Learners++
			continue
		}
		m.Voters++
		self := member.ReplicaKey == l.self
		votes = votes || self
		p, _ := l.transport.Progress(serverID(member.ReplicaKey))
		if leads && (self || p.Answered.After(recent)) {
			m.Available++
		}
	}
	heard, _ := l.raft.LeaderWithID()
	switch {
	case leads:
		m.State, m.Leader, m.UpToDate = "leader", l.config.NodeID, time.Now()
		if id, epoch := l.Leader(); id != m.Leader || epoch != term {
			m.Leader = -1 // its first batch is not applied yet
		}
	case heard == "":
		m.State, m.Leader = "unattached", -1
		if l.raft.State() == raft.Candidate {
			m.State = "candidate"
		}
	default:
		m.State = "follower"
	}
	if !votes && !leads {
		m.State = "observer"
	}
	if !leads && l.raft.AppliedIndex() >= l.raft.CommitIndex() {
		m.UpToDate = l.raft.LastContact()
	}
	candidate, _, _ := strings.Cut(string(l.store.Vote(uint64(m.Epoch))), "@") // see EncodePeer
	var err error
	if m.Vote, err = records.ParseReplicaKey(candidate); err != nil {
		m.Vote.ID = -1
	}
}
