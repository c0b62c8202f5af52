package quorum

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yakt/records"
)

// An operator adds and removes members with Add and Remove, on the leader. Each change names the
// version of the members that it is based on, so it fails if there was another one.
//
// A removed node gets the entry that says so, once, and nothing after it. If it was down, it asks,
// see removed.go. It cannot disturb the others: a node with that entry stands for no election, and
// a voter refuses the pre-vote of a non-member with a shorter log. Its directory stays intact, so
// an operator can add it again.

// Add makes a running node a non-voter and returns when that is committed. The node votes once it
// has caught up. A member moves to the address instead. The error is os.ErrInvalid if a retry cannot succeed.
func (q *Quorum) Add(ctx context.Context, server records.ReplicaKey, address string) error {
	if _, leads := q.log.Leading(); !leads {
		return errNotLeading
	}
	if server != q.key() {
		if err := q.network.Reach(ctx, server, address); err != nil {
			return err
		}
	}
	if server != q.key() && q.IsMember(server) {
		if reply := q.noteMove(ctx, server, address, true); reply.Outcome == NotNow {
			return fmt.Errorf("raftlog: %s", reply.Why)
		}
	}
	reply := q.admit(ctx, server, Request{Kind: Rejoin, Address: address})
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

// Remove removes a member and returns when that is committed. The error is os.ErrInvalid if another
// attempt is of no use. A leader does not remove itself. It transfers leadership and returns an
// error, and the caller asks the next leader. Otherwise the others would have to wait for an
// election.
func (q *Quorum) Remove(ctx context.Context, server records.ReplicaKey) error {
	epoch, leads := q.log.Leading()
	if !leads {
		return errNotLeading
	}
	end, err := q.startChange(ctx)
	if err != nil {
		return fmt.Errorf("raftlog: try again later: %w", err)
	}
	defer end()
	members, version := q.log.Members()
	err = q.mayRemove(members, server)
	// The members need a moment to answer a new leader.
	for start := time.Now(); errors.Is(err, errNoMajorityLeft) && time.Since(start) < recentResponse; {
		if !q.sleep(5 * time.Millisecond) {
			break
		}
		err = q.mayRemove(members, server)
	}
	if err != nil {
		return err
	}
	if server == q.key() {
		if err := q.TransferToBest(); err != nil {
			return err
		}
		q.awaitLeaderAfter(epoch, recentResponse)
		return errNotLeading
	}
	q.logger.Info("raftlog: removing a member", "node", server.String())
	if _, err := q.log.Change(Change{Kind: Remove, Server: server}, version); err != nil {
		return fmt.Errorf("raftlog: try again later: remove %s: %w", server, err)
	}
	return nil
}

// errNoMajorityLeft is the reason for keeping a voter until others are up.
var errNoMajorityLeft = errors.New("which is not a majority: start the others, or remove them first")

// mayRemove returns an error if the remaining members would not form a working quorum.
func (q *Quorum) mayRemove(members []Member, server records.ReplicaKey) error {
	found, votes := false, false
	left, up := 0, 0
	for _, m := range members {
		switch {
		case m.ReplicaKey == server:
			found, votes = true, m.Voter
		case m.Voter:
			left++
			if m.ReplicaKey == q.key() || q.answeredWithin(m.ReplicaKey, livenessTimeout) {
				up++
			}
		}
	}
	switch {
	case !found:
		return refusedError{fmt.Sprintf("%s is not a member of the quorum", server)}
	case left == 0:
		return refusedError{fmt.Sprintf("%s is the only voter", server)}
	case votes && up < left/2+1:
		return fmt.Errorf("raftlog: try again later: only %d of the %d remaining voters answer, %w", up, left, errNoMajorityLeft)
	}
	return nil
}

// answeredWithin reports whether a member has answered this leader lately.
func (q *Quorum) answeredWithin(server records.ReplicaKey, d time.Duration) bool {
	p, ok := q.log.Progress(server)
	return ok && time.Since(p.Answered) < d
}
