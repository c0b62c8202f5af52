package quorum

// An operator adds and removes members with Add and Remove, on the leader. These are Kafka's AddRaftVoter and
// RemoveRaftVoter (KIP-853). Each change names the version of the members that it is based on, so it fails if there
// was another one.
//
// A removed node gets the entry that says so, once, and nothing after it. If it was down, it asks,
// see removed.go. It cannot disturb the others: a node with that entry stands for no election, and
// a voter refuses the pre-vote of a non-member with a shorter log. Its directory stays intact, so
// an operator can add it again. See docs/design/raft-quorum.md#the-operator-changes-the-members.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yakt/records"
	"yakt/records/sleep"
)

// Add makes a running node a non-voter and returns when that is committed. The node votes once it
// has caught up. A member moves to the address instead. The error is os.ErrInvalid if a retry cannot succeed.
func (q *Quorum) Add(ctx context.Context, server records.ReplicaKey, address string) error {
	if !q.isLeader() {
		return errNotLeading
	}

	// This node need not dial itself. answerServer refuses its id below.
	if server != q.ownKey() {
		if err := q.prepareAdd(ctx, server, address); err != nil {
			return err
		}
	}

	// The rest is as if the node had asked itself. Unlike Join, Rejoin does not claim that its log is empty.
	reply := q.answerServer(ctx, server, Request{Kind: Rejoin, Address: address})
	switch reply.Outcome {
	case Done:
		return nil
	case Refused:
		return refusedError{reply.Why}
	case AskLeader:
		return errNotLeading
	}
	return fmt.Errorf("raftlog: try again later: %s", reply.Why)
}

// prepareAdd checks that a server answers at an address, and may get the log. If the server is a member, it moves there on
// the operator's word, which counts for more than its own.
func (q *Quorum) prepareAdd(ctx context.Context, server records.ReplicaKey, address string) error {
	if err := q.network.Reach(ctx, server, address); err != nil {
		return err
	}
	if !q.IsMember(server) {
		if q.config.CheckRecipient == nil {
			return nil
		}
		return q.config.CheckRecipient(ctx, address)
	}

	reply := q.acceptAddress(ctx, server, address, askedByOperator)
	if reply.Outcome == NotNow {
		return fmt.Errorf("raftlog: %s", reply.Why)
	}
	return nil
}

// Remove removes a member and returns when that is committed. The error is os.ErrInvalid if another
// attempt is of no use. A leader does not remove itself. It transfers leadership and returns an
// error, and the caller asks the next leader. Otherwise the others would have to wait for an
// election.
func (q *Quorum) Remove(ctx context.Context, server records.ReplicaKey) error {
	epoch, leads := q.log.Leading()
	if !leads {
		return errNotLeading
	}
	if err := q.lockChangesAsLeader(ctx); err != nil {
		return fmt.Errorf("raftlog: try again later: %w", err)
	}
	defer q.unlockChanges()

	members, version := q.log.Members()
	if err := q.awaitRemovable(members, server); err != nil {
		return err
	}

	if server == q.ownKey() {
		if err := q.TransferToBest(); err != nil {
			return err
		}
		q.awaitLeaderAfter(epoch, successorWait)
		return errNotLeading
	}

	q.logger.Info("raftlog: removing a member", "node", server.String())
	if _, err := q.log.Change(Change{Kind: Remove, Server: server}, version); err != nil {
		return fmt.Errorf("raftlog: try again later: cannot remove %s: %w", server, err)
	}
	return nil
}

// errNoMajorityLeft ends the error for a voter that has to stay until more of the others are up.
var errNoMajorityLeft = errors.New("which is not a majority: start the others, or remove them first")

// awaitRemovable is checkRemovable, but waits a moment if too few voters answer. A leader that has just been elected
// has not heard all of them yet.
func (q *Quorum) awaitRemovable(members []Member, server records.ReplicaKey) error {
	err := q.checkRemovable(members, server)

	began := time.Now()
	for errors.Is(err, errNoMajorityLeft) && time.Since(began) < recentResponse {
		if !sleep.For(q.ctx, shortPollInterval) {
			break
		}
		err = q.checkRemovable(members, server)
	}
	return err
}

// checkRemovable returns an error if the members without a server would not form a working quorum.
func (q *Quorum) checkRemovable(members []Member, server records.ReplicaKey) error {
	var isMember, isVoter bool
	var votersLeft, votersUp int
	for _, member := range members {
		switch {
		case member.ReplicaKey == server:
			isMember = true
			isVoter = member.Voter
		case member.Voter:
			votersLeft++
			if member.ReplicaKey == q.ownKey() || q.answeredWithin(member.ReplicaKey, livenessTimeout) {
				votersUp++
			}
		}
	}

	if !isMember {
		return refusedError{fmt.Sprintf("%s is not a member of the quorum", server)}
	}
	if votersLeft == 0 {
		return refusedError{fmt.Sprintf("%s is the only voter", server)}
	}

	// Without a majority of the remaining voters, the removal could never be committed, and would block all later
	// changes.
	majority := votersLeft/2 + 1
	if isVoter && votersUp < majority {
		return fmt.Errorf("raftlog: try again later: only %d of the %d remaining voters answer, %w",
			votersUp, votersLeft, errNoMajorityLeft)
	}
	return nil
}
