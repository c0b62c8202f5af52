package raftlog

// This file is the log's part in a rollback, the migration from YAKt back to Apache's controllers.
//
// The leader appends a special raft entry, called the "last entry", which names Apache's voters. records.Sequence lets
// no batch after it into the metadata log, and no node takes a snapshot that includes it. So every later leader finds
// the entry when it applies its log, before it can commit a record. Otherwise YAKt and Apache's controllers could both
// continue the log. See docs/design/migration.md#a-last-entry-starts-the-rollback.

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

const (
	// minRollbackLinger is how long a leader stays at least after the last entry, so that raft tells the followers
	// that it is committed.
	minRollbackLinger = 150 * time.Millisecond
	// maxRollbackLinger is how long a leader sends the end of its log to a follower that lags.
	maxRollbackLinger = 5 * time.Second
	// lingerPollInterval is how often it looks at the followers meanwhile.
	lingerPollInterval = 10 * time.Millisecond
	// followerSilentAfter is the time without a response after which it no longer stays for a follower.
	followerSilentAfter = time.Second
)

var errHandingBack = errors.New("raftlog: the quorum is rolling back to Apache's controllers")

// rollbackState says how far a rollback is.
type rollbackState struct {
	// epoch closes the log: nothing is appended in this epoch or an earlier one. It is 0 without a rollback, the
	// leader's term while the last entry is under way, and the highest possible epoch once that is applied.
	epoch atomic.Int32
	// index is the index of the last entry once that is applied, and 0 before.
	index atomic.Uint64
}

// RollBack stops taking changes and commits the last entry. voters are Apache's controllers. They have the node ids
// of all present members, or of none if they are combined nodes. After an error the entry may still be committed; if
// it is not, the quorum continues. Config.HandedBack is called if it is.
func (l *Log) RollBack(voters []records.Voter) (err error) {
	term, leads := l.Leading()
	closedEpoch := l.rollback.epoch.Load()
	if !leads {
		return errors.New("raftlog: this node is not the leader")
	}
	if closedEpoch >= term {
		return errHandingBack
	}

	// Of two calls at the same time, only one closes the log.
	if !l.rollback.epoch.CompareAndSwap(closedEpoch, term) {
		return errHandingBack
	}

	err = l.commitLastEntry(term, voters)
	if err != nil {
		// The log takes changes again, unless the entry was applied after all and has closed it for good.
		l.rollback.epoch.CompareAndSwap(term, closedEpoch)
	}
	return err
}

// commitLastEntry appends the last entry to a log that takes no more changes, and returns when it is applied.
func (l *Log) commitLastEntry(term int32, voters []records.Voter) error {
	// The entry must be stamped with the end of the log, so all batches that are under way have to be applied first.
	settled := make(chan error, 1)
	l.Barrier(func(err error) { settled <- err })
	if err := <-settled; err != nil {
		return err
	}

	if !mayRollBackTo(localNode{l}.Latest(), voters) {
		return errors.New("raftlog: the members of the quorum have changed since the rollback was checked")
	}
	rollback, err := records.NewRollback(l.EndOffset(), term, records.Restoration{Time: time.Now()}, voters)
	if err != nil {
		return err
	}

	future := l.raft.ApplyLog(raft.Log{Data: rollback.Entry()}, noEnqueueTimeout)
	if err := l.wait(future); err != nil {
		return err
	}
	whyDropped, _ := future.Response().(error)
	return whyDropped
}

// mayRollBackTo reports whether the members fit Apache's voters. The nodes that store the last entry must overlap with
// each majority of Apache's controllers, or those could elect one that lacks records. So the two quorums must have the
// same voters. The exception is combined nodes, which have other node ids than all of YAKt's voters.
func mayRollBackTo(members []quorum.Member, apacheVoters []records.Voter) bool {
	votersInBoth := 0
	for _, member := range members {
		hasSameID := func(voter records.Voter) bool { return voter.ID == member.ID }
		if member.Voter && slices.ContainsFunc(apacheVoters, hasSameID) {
			votersInBoth++
		}
	}

	toCombinedNodes := votersInBoth == 0
	sameVoters := votersInBoth == len(members) && votersInBoth == len(apacheVoters)
	return toCombinedNodes || sameVoters
}

// isHandingBack reports whether the last entry is proposed in this term, or applied.
func (l *Log) isHandingBack() bool {
	closedEpoch := l.rollback.epoch.Load()
	return closedEpoch > 0 && uint64(closedEpoch) >= l.raft.CurrentTerm()
}

// applyRollback takes the last entry when it is committed, and closes the log for all epochs.
func (l *Log) applyRollback(entry *raft.Log) {
	l.rollback.epoch.Store(math.MaxInt32)
	l.rollback.index.Store(entry.Index)

	l.logger.Info("raftlog: rollback: the entry that closes YAKt's log is committed, and this quorum accepts no more changes",
		"offset", l.fsm.sequence.End, "epoch", entry.Term)
	if l.config.HandedBack != nil {
		l.config.HandedBack(records.ParseRollback(entry.Data))
	}
}

// PendingRollback returns the last entry if this node has stored one, committed or not.
func (l *Log) PendingRollback() *records.Rollback {
	// Only raft's own entries, such as the no-op of a new leader, are skipped.
	lastIndex := localNode{l}.LastIndex()
	for index := lastIndex; index > 0; index-- {
		var entry raft.Log
		if err := l.store.Entry(index, &entry); err != nil {
			return nil
		}
		if entry.Type == raft.LogCommand {
			return records.ParseRollback(entry.Data)
		}
	}
	return nil
}

// MissedPeers returns the addresses of the other members, unless this node leads, has heard a leader
// within this time, or is no member. They may have handed the log back while this node was down, so the caller asks
// them.
func (l *Log) MissedPeers(within time.Duration) (addresses []string) {
	_, leads := l.Leading()
	if leads || time.Since(l.raft.LastContact()) < within || !l.Member() {
		return nil
	}

	for _, member := range l.otherMembers() {
		addresses = append(addresses, member.Address)
	}
	return addresses
}

// lingerAfterRollback keeps a leader that stops running until the followers that answer have the last entry.
func (l *Log) lingerAfterRollback(lastIndex uint64) {
	start := time.Now()
	for time.Since(start) < maxRollbackLinger {
		_, leads := l.Leading()
		if !leads {
			return
		}
		if time.Since(start) > minRollbackLinger && !l.answeringFollowerLacks(lastIndex) {
			return
		}

		<-time.After(lingerPollInterval)
	}
}

// answeringFollowerLacks reports whether a follower still answers, but does not have the entry with an index yet.
func (l *Log) answeringFollowerLacks(index uint64) bool {
	members := localNode{l}.Latest()
	for _, member := range members {
		if member.ReplicaKey == l.self {
			continue
		}

		progress, hasAnswered := l.transport.Progress(serverID(member.ReplicaKey))
		if hasAnswered && progress.Match < index && time.Since(progress.Answered) < followerSilentAfter {
			return true
		}
	}
	return false
}
