package raftlog

// This file collects the values behind a node's metrics about its log and its quorum.

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/raftlog/store"
	"yakt/records"
	"yakt/records/histogram"
)

// Metrics describes the log and this node's part in the quorum. Times of histograms are in
// microseconds. Counts begin at Open.
type Metrics struct {
	// Metrics describes the database.
	store.Metrics
	// Link describes the connections between the controllers.
	Link link.Metrics

	// State is leader, follower, candidate, unattached or observer. An unattached voter knows no leader and does not
	// stand for election. An observer has no vote.
	State string
	// Leader is the node id of the leader, or -1 while that is unknown.
	Leader int32
	// Epoch is the newest leader epoch that this node knows.
	Epoch int32
	// Vote is the candidate for which this node has voted in that epoch. Its id is -1 if there is none.
	Vote records.ReplicaKey
	// Leaders counts the elected leaders that this node has heard of.
	Leaders uint64

	// StartOffset is the log start offset.
	StartOffset int64
	// HighWatermark is the end of the committed and applied log.
	HighWatermark int64
	// EndOffset is the end of the whole log, committed or not. It is at least HighWatermark.
	EndOffset int64
	// EndEpoch is the leader epoch of the last record.
	EndEpoch int32

	// Appended counts the records that this node has proposed as the leader.
	Appended uint64
	// Followed counts the records that another leader has sent and this node has applied.
	Followed uint64
	// Commits has the times from the proposal of a batch until it is applied on the leader.
	Commits histogram.Values
	// Applies has the times in which the state machine has applied the batches that raft delivers together.
	Applies histogram.Values
	// Elections has the times from a new epoch until its leader is known.
	Elections histogram.Values

	// Voters is the number of committed members that vote.
	Voters int
	// Learners is the number of committed members that do not vote yet.
	Learners int
	// Available is the number of voters that answer. It is 0 unless this node leads.
	Available int
	// MembershipOpen says that a change of the members is not committed yet. It is false until Log.Replayed.
	MembershipOpen bool
	// UpToDate is when this node last knew that it had applied everything that was committed.
	UpToDate time.Time
	// SnapshotBytes is the size of the newest snapshot, or 0 if there is none.
	SnapshotBytes int64
	// SnapshotTaken is when this node last took a snapshot, or else the time of Open.
	SnapshotTaken time.Time
	// FreeBytes is the free space of the file system. It is nil while that is unknown.
	FreeBytes *uint64
}

// counters holds the values that the log itself counts for the fields of Metrics with the same names.
type counters struct {
	appended atomic.Uint64
	followed atomic.Uint64
	commits  histogram.Histogram
	applies  histogram.Histogram
}

// elections measures the times without a leader. The mutex of publishedLeader protects it.
type elections struct {
	// leaders counts the leaders that this node has heard of.
	leaders uint64
	// leaderlessSince is when the present time without a leader began. It is zero while a leader is known.
	leaderlessSince time.Time
	// durations has the lengths of those times that have ended.
	durations histogram.Histogram
}

// observe takes a change of the published leader or its epoch. Either node id may be noLeader.
func (e *elections) observe(formerLeader, newLeader int32) {
	if newLeader == noLeader {
		// A failed election leads from one epoch without a leader to the next, and the time runs on.
		if formerLeader != noLeader || e.leaderlessSince.IsZero() {
			e.leaderlessSince = time.Now()
		}
		return
	}

	e.leaders++
	if !e.leaderlessSince.IsZero() {
		e.durations.ObserveTime(time.Since(e.leaderlessSince))
	}
	e.leaderlessSince = time.Time{}
}

// Metrics returns the present values. It reads one after another, so they may differ slightly in
// age.
func (l *Log) Metrics() Metrics {
	m := Metrics{
		Metrics:       l.store.Metrics(),
		Link:          l.transport.Metrics(),
		Appended:      l.counters.appended.Load(),
		Followed:      l.counters.followed.Load(),
		Commits:       l.counters.commits.Values(),
		Applies:       l.counters.applies.Values(),
		SnapshotTaken: *l.schedule.lastAt.Load(),
		FreeBytes:     l.disk.freeBytes.Load(),
	}
	l.published.addMetrics(&m)

	m.StartOffset, m.HighWatermark = l.offsets.bounds()
	m.EndOffset, m.EndEpoch = l.logEnd(m.HighWatermark)
	if newest, ok := l.snapshots.Newest(); ok {
		m.SnapshotBytes = newest.Row.Size
	}

	l.addQuorumMetrics(&m)
	return m
}

// addMetrics fills in the leader, the epoch and the elections.
func (p *publishedLeader) addMetrics(m *Metrics) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.Leader = p.id
	m.Epoch = p.epoch
	m.Leaders = p.elections.leaders
	m.Elections = p.elections.durations.Values()
}

// logEnd returns the end of the log on this node, which may not be committed, and its epoch.
func (l *Log) logEnd(highWatermark int64) (end int64, epoch int32) {
	// If an entry that is not applied yet has a batch, the log ends with the last such batch.
	lastIndex, _ := l.store.LastIndex()
	for index := lastIndex; index > l.raft.AppliedIndex(); index-- {
		var entry raft.Log
		if err := l.store.Entry(index, &entry); err != nil {
			break
		}
		if entry.Type == raft.LogCommand {
			batch := records.Batch(entry.Data)
			return max(batch.EndOffset(), highWatermark), batch.LeaderEpoch()
		}
	}

	lastEpoch, _, _ := l.offsets.epochEnd(math.MaxInt32)
	return highWatermark, lastEpoch
}

// addQuorumMetrics fills in the members, and this node's role and vote.
func (l *Log) addQuorumMetrics(m *Metrics) {
	members, _ := localNode{l}.Members()
	m.MembershipOpen = l.hasUncommittedMembers()

	term, leads := l.Leading()
	isVoter := l.countMembers(m, members, leads)
	if leads {
		l.addLeaderRole(m, term)
	} else {
		l.addFollowerRole(m, isVoter)
	}

	m.Vote = l.voteIn(m.Epoch)
}

// hasUncommittedMembers reports whether the newest configuration in the log differs from the committed one. It compares
// their servers, because raft's GetConfiguration leaves the index of the newest one at 0.
func (l *Log) hasUncommittedMembers() bool {
	// A node that has not caught up after its start does not know which configuration is committed.
	if !l.Replayed() {
		return false
	}

	l.mu.Lock()
	committed := l.members.Servers
	l.mu.Unlock()

	latest := localNode{l}.Servers()
	return !slices.Equal(committed, latest)
}

// countMembers fills in the numbers of voters, learners and available voters. It reports whether this node is a voter.
func (l *Log) countMembers(m *Metrics, members []quorum.Member, leads bool) (isVoter bool) {
	mustHaveAnsweredSince := time.Now().Add(-l.config.LeaderTimeout)
	for _, member := range members {
		if !member.Voter {
			m.Learners++
			continue
		}
		m.Voters++

		isSelf := member.ReplicaKey == l.self
		if isSelf {
			isVoter = true
		}

		progress, _ := l.transport.Progress(serverID(member.ReplicaKey))
		answers := isSelf || progress.Answered.After(mustHaveAnsweredSince)
		if leads && answers {
			m.Available++
		}
	}
	return isVoter
}

// addLeaderRole fills in the role of a node that raft has elected for a term.
func (l *Log) addLeaderRole(m *Metrics, term int32) {
	m.State = "leader"
	m.UpToDate = time.Now()

	// As for brokers, the leader is unknown until its first batch is applied.
	m.Leader = noLeader
	publishedID, publishedEpoch := l.Leader()
	if publishedID == l.config.NodeID && publishedEpoch == term {
		m.Leader = publishedID
	}
}

// addFollowerRole fills in the role of a node that does not lead.
func (l *Log) addFollowerRole(m *Metrics, isVoter bool) {
	// The published leader stays until the next election, but raft forgets one that is silent.
	leaderAddress, _ := l.raft.LeaderWithID()
	hasLeader := leaderAddress != ""
	if !hasLeader {
		m.Leader = noLeader
	}

	switch {
	case !isVoter:
		m.State = "observer"
	case hasLeader:
		m.State = "follower"
	case l.raft.State() == raft.Candidate:
		m.State = "candidate"
	default:
		m.State = "unattached"
	}

	if l.raft.AppliedIndex() >= l.raft.CommitIndex() {
		m.UpToDate = l.raft.LastContact()
	}
}

// voteIn returns the candidate for which this node has voted in an epoch. Its id is -1 if there is none.
func (l *Log) voteIn(epoch int32) records.ReplicaKey {
	// raft stores the candidate as SERVER_ID@ADDRESS, see link.Transport.EncodePeer.
	stored := string(l.store.Vote(uint64(epoch)))
	candidate, _, _ := strings.Cut(stored, "@")

	vote, err := records.ParseReplicaKey(candidate)
	if err != nil {
		vote.ID = -1
	}
	return vote
}
