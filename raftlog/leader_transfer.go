package raftlog

// This file hands the leadership to another voter (Ongaro's thesis, 3.10):
//
//  1. The successor shows that it keeps up. Changes go on, so a voter that lags costs nothing, however often it is tried.
//  2. Heartbeats announce the transfer. Voters that still hear their leader refuse any other candidate.
//  3. New proposals wait, and the successor gets the last entries. Under constant writes it would never have all.
//  4. The successor stands for election.
//
// Each step has a time limit, and a failed transfer leaves nothing behind. raft's own transfer is not used, because it can go on
// refusing entries after its timeout (hashicorp/raft#696).

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"yakt/records"
)

const (
	// announceTimeout is how long a transfer waits for the voters beyond a majority. The successor
	// needs them if it cannot reach a voter of that majority. Writes go on meanwhile.
	announceTimeout = 50 * time.Millisecond
	// maxTransferStep limits each wait for the successor, because Config.LeaderTimeout may be minutes.
	maxTransferStep = 4 * time.Second
	// transferPollInterval is how often the leader looks whether a step is done.
	transferPollInterval = 500 * time.Microsecond
)

// errHandingOver refuses a change of the members, whose entry the successor would lack.
var errHandingOver = errors.New("raftlog: a leadership transfer is in progress")

// A leadershipTransfer is one attempt of the leader of a term.
type leadershipTransfer struct {
	log       *Log
	term      int32
	successor records.ReplicaKey
}

// Transfer implements quorum.Log. It makes another voter stand for election, and returns nil once this node no longer leads.
func (n localNode) Transfer(to records.ReplicaKey) error {
	l := n.log
	term, leads := l.Leading()
	if !leads {
		return fmt.Errorf("raftlog: %w", raft.ErrNotLeader)
	}
	t := leadershipTransfer{log: l, term: term, successor: to}

	presentEnd := n.LastIndex()
	if !t.await(func() bool { return t.successorHas(presentEnd) }) {
		return t.notCaughtUp()
	}

	// A second transfer waits for its turn. If it were refused, a leader that must leave could be kept from it.
	l.handingOver <- struct{}{}
	defer func() { <-l.handingOver }()

	majorityKnows, allKnow, endAnnouncement := l.transport.AnnounceTransfer(serverID(to))
	defer endAnnouncement()
	if err := t.awaitAnnouncement(majorityKnows, allKnow); err != nil {
		return err
	}

	resume, err := t.pauseAndCatchUp()
	defer resume()
	if err != nil {
		return err
	}
	return t.startElection()
}

// isHandingOver reports whether a transfer is beyond its first step.
func (l *Log) isHandingOver() bool { return len(l.handingOver) > 0 }

// awaitAnnouncement returns nil once enough voters know of the transfer.
func (t leadershipTransfer) awaitAnnouncement(majorityKnows, allKnow <-chan struct{}) error {
	// The confirmation also sends heartbeats at once.
	if err := t.log.confirm(); err != nil {
		return err
	}

	select {
	case <-majorityKnows:
	case <-t.log.waitsAborted:
		return ErrClosed
	case <-time.After(t.log.config.LeaderTimeout):
		return errors.New("raftlog: too few voters respond for a leadership transfer; try again")
	}
	select {
	case <-allKnow:
	case <-time.After(announceTimeout):
	}
	return nil
}

// pauseAndCatchUp holds new proposals until resume is called. It returns an error unless the successor gets the whole log.
// With less, it would depose this leader and then lose the election.
func (t leadershipTransfer) pauseAndCatchUp() (resume func(), _ error) {
	isSettled, resume := t.log.proposals.pause()
	hasWholeLog := func() bool { return t.successorHas(localNode{t.log}.LastIndex()) }

	// Earlier proposals may not be in the log yet, so the wait is for their results too. But a leader that cannot apply
	// them must still be able to leave.
	t.await(func() bool { return isSettled() && hasWholeLog() })
	if t.termHasEnded() || !hasWholeLog() {
		return resume, t.notCaughtUp()
	}
	return resume, nil
}

// startElection tells the successor to stand, and returns nil once that has ended this node's term.
func (t leadershipTransfer) startElection() error {
	// The request has a longer timeout than proposals may wait.
	failed := make(chan error, 1)
	go func() {
		if err := t.log.transport.AskToStand(serverID(t.successor)); err != nil {
			failed <- err
		}
	}()

	t.await(func() bool { return len(failed) > 0 })
	switch {
	case t.log.stopped():
		return ErrClosed
	case t.termHasEnded():
		return nil
	case len(failed) > 0:
		return fmt.Errorf("raftlog: ask node %d to stand for election: %w", t.successor.ID, <-failed)
	}
	return fmt.Errorf("raftlog: node %d has not stood for election in time; check its disk, or choose another voter", t.successor.ID)
}

// await reports whether a condition becomes true within the time for one step. It gives up when the term ends or the log stops.
func (t leadershipTransfer) await(condition func() bool) bool {
	l := t.log
	distance := l.transport.RequestDelay(l.transport.Address(serverID(t.successor)))
	deadline := time.Now().Add(min(l.config.LeaderTimeout, maxTransferStep) + distance)

	for !condition() {
		if t.termHasEnded() || l.stopped() || time.Now().After(deadline) {
			return false
		}
		<-time.After(transferPollInterval)
	}
	return true
}

// successorHas reports whether the successor has acknowledged the entries up to an index.
func (t leadershipTransfer) successorHas(index uint64) bool {
	progress, _ := t.log.transport.Progress(serverID(t.successor))
	return progress.Match >= index
}

// termHasEnded reports whether this node no longer leads the term in which the transfer began.
func (t leadershipTransfer) termHasEnded() bool {
	term, leads := t.log.Leading()
	return !leads || term != t.term
}

// notCaughtUp returns the error of a failed wait for the successor's log.
func (t leadershipTransfer) notCaughtUp() error {
	switch {
	case t.log.stopped():
		return ErrClosed
	case t.termHasEnded():
		return fmt.Errorf("raftlog: %w", raft.ErrNotLeader)
	}
	return fmt.Errorf("raftlog: node %d has not caught up with the log; try again when `yakt quorum status` shows no lag", t.successor.ID)
}
