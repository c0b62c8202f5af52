package quorum

// This file answers the requests of other controllers and of tools (request.go). Above all, it lets the leader admit
// a node that wants to join. Such a node becomes a non-voter first; promote.go gives it a vote.
//
// A member is a node id together with a directory id, here called a server. A node whose disk was erased is therefore
// another server, and replaces the member that has its node id.

import (
	"context"
	"errors"
	"slices"
	"time"

	"yakt/raftlog/internal/protocol/phrases"
	"yakt/records"
	"yakt/records/sleep"
)

// Answer answers a request of another controller or a tool. A tool has node id -1.
func (q *Quorum) Answer(ctx context.Context, from Self, req Request) Reply {
	if reply, answered := q.answerIfEmpty(from, req); answered {
		return reply
	}

	select {
	case <-q.running:
	case <-ctx.Done():
		return notNow("starting")
	}
	if q.ctx.Err() != nil {
		return notNow("stopping")
	}

	if req.Kind == Transfer {
		return q.answerTransfer(ctx, req.Address)
	}
	return q.answerServer(ctx, from.ReplicaKey, req)
}

// answerServer decides on a server's request about its own membership, and carries it out if this node leads.
func (q *Quorum) answerServer(ctx context.Context, server records.ReplicaKey, req Request) Reply {
	switch {
	case server.ID < 0:
		return refuse("the request has no node id")
	case !isValidAddress(req.Address):
		return refuse("the address %q is not HOST:PORT", req.Address)
	case req.Kind == Bootstrap: // At the caller's handshake, this node's directory was still empty.
		return notNow("it has just become part of a quorum, so no new quorum can start; ask again to join the existing one")
	case server.ID == q.config.NodeID:
		return refuse("node id %d is already used by this node, with directory id %s", server.ID, q.ownKey().DirectoryID)
	case req.Kind == Moved: // This needs no leader, since a quorum whose members have moved may have none.
		return q.acceptAddress(ctx, server, req.Address, askedByMember)
	}

	if !q.isLeader() {
		return q.redirectToLeader()
	}
	if err := q.lockChangesAsLeader(ctx); err != nil {
		return notNow("%v", err)
	}
	defer q.unlockChanges()

	if req.Kind == AmIMember {
		return q.answerAmIMember(server)
	}
	return q.answerJoin(ctx, server, req)
}

// lockChangesAsLeader waits for the change of members that is under way, and then lets a majority confirm that this
// node leads. Unless it fails, the caller must call unlockChanges.
func (q *Quorum) lockChangesAsLeader(ctx context.Context) error {
	select {
	case q.changeLock <- struct{}{}:
	case <-ctx.Done():
		return errors.New("another membership change is in progress")
	}

	// A deposed leader may lack the newest members, so it must not refuse a server.
	if err := q.log.Confirm(); err != nil {
		q.unlockChanges()
		return errors.New("no longer the leader")
	}
	return nil
}

// tryLockChanges takes the lock for a change of members, unless another change is under way. If it returns true, the
// caller must call unlockChanges.
func (q *Quorum) tryLockChanges() bool {
	select {
	case q.changeLock <- struct{}{}:
		return true
	default:
		return false
	}
}

// unlockChanges lets the next change of members begin.
func (q *Quorum) unlockChanges() { <-q.changeLock }

// redirectToLeader returns the reply that sends a caller to the leader, if this node knows another one that leads.
func (q *Quorum) redirectToLeader() Reply {
	leaderID, _ := q.log.Leader()
	members, _ := q.log.Members()
	for _, member := range members {
		if member.ID == leaderID && member.ReplicaKey != q.ownKey() {
			return Reply{Outcome: AskLeader, Leader: member.ReplicaKey, Address: member.Address}
		}
	}
	return notNow(phrases.NoLeader)
}

// answerAmIMember tells a server whether it is a member. An addition counts even before it is committed.
func (q *Quorum) answerAmIMember(server records.ReplicaKey) Reply {
	if q.IsMember(server) {
		return Reply{Outcome: Done}
	}
	return refuse("%s"+phrases.NotAMember, server)
}

// answerJoin answers MayJoin, Join and Rejoin. After the checks, it admits the server as a member that does not vote
// yet, unless the request is MayJoin. The caller has called lockChangesAsLeader.
func (q *Quorum) answerJoin(ctx context.Context, server records.ReplicaKey, req Request) Reply {
	members, version := q.log.Members()
	if version == 0 {
		return notNow("the leader has not read the quorum's membership yet")
	}

	// The caller asks again, so that it joins as soon as an operator has granted the permission.
	if err := q.checkPermissions(server, req); err != nil {
		return notNow("%v", err)
	}

	configuredAddress := req.Address
	var replaced []Member
	for _, member := range members {
		switch {
		case member.ReplicaKey == server:
			if reply, final := q.answerJoinOfMember(ctx, member, req); final {
				return reply
			}
			// raft reads a member's configured address without a lock, so that must stay as it is.
			configuredAddress = member.Configured

		case member.ID == server.ID:
			if reply, objects := q.objectionToReplacing(ctx, member); objects {
				return reply
			}
			replaced = append(replaced, member)

		case member.Address == req.Address:
			return refuse("the address %s belongs to node %d: give the new node its own address", req.Address, member.ID)
		}
	}

	brokerHasID := q.config.InUse != nil && q.config.InUse(server.ID)
	if brokerHasID && !q.IsMember(server) {
		return refuse("node id %d is in use by a broker: give the new node another id", server.ID)
	}
	if ctx.Err() != nil {
		return notNow("the request timed out")
	}
	if req.Kind == MayJoin {
		return Reply{Outcome: Done}
	}

	q.network.Learn(server, req.Address)
	return q.addNonVoter(server, configuredAddress, replaced, version)
}

// checkPermissions returns an error if a server lacks a permission to join. As in Kafka, the successor of a voter only has
// to be allowed to get the log.
func (q *Quorum) checkPermissions(server records.ReplicaKey, req Request) error {
	if q.IsMember(server) {
		return nil
	}
	if req.FetchDenied != nil {
		return req.FetchDenied
	}

	isMember := slices.ContainsFunc(q.log.Latest(), func(member Member) bool { return member.ID == server.ID })
	isListed := slices.ContainsFunc(q.config.Voters, func(voter Peer) bool { return voter.NodeID == server.ID })
	isExpected := q.config.Expected != nil && q.config.Expected(server.ID)
	if isMember || isListed || isExpected {
		return nil
	}
	return req.AddDenied
}

// answerJoinOfMember handles a server that wants to join, but is a member already, as after a lost reply or a crash.
// It accepts the server's address, if that may change. Unless the reply is final, the join goes on.
func (q *Quorum) answerJoinOfMember(ctx context.Context, member Member, req Request) (reply Reply, final bool) {
	// Entries that this directory has acknowledged are gone, and it must not vote as if it had them.
	if member.Voter && req.Kind == Join {
		return refuse("directory id %s belongs to a voter, but its log is gone: move the data directory elsewhere, "+
			"and start node %d with a new one",
			member.DirectoryID, member.ID), true
	}

	reply = q.acceptAddress(ctx, member.ReplicaKey, req.Address, askedByMember)
	isStillVoter := member.Voter && req.Kind == Rejoin
	return reply, isStillVoter || reply.Outcome != Done
}

// objectionToReplacing waits to see whether a member is down, before a server with the same node id and another
// directory replaces it. If the member is up, or may be, it returns the reply for that server. A new node that was
// given a wrong id must not push out a working member.
func (q *Quorum) objectionToReplacing(ctx context.Context, member Member) (reply Reply, objects bool) {
	up, known := q.awaitResponse(ctx, member.ReplicaKey)
	if !known {
		return notNow("the request timed out before the leader could check whether node %d still runs with directory id %s",
			member.ID, member.DirectoryID), true
	}
	if up {
		return refuse("node id %d is in use by the controller with directory id %s at %s, which is up: give the new node another id",
			member.ID, member.DirectoryID, member.Address), true
	}
	return Reply{}, false
}

// awaitResponse waits for a member's response to a new request of this leader, for at most livenessTimeout. known is false if
// the wait was cut short, or if only older requests were answered. Such a response may come from a slow member, but also from
// a process that has ended since, whose successor must not be refused for it.
func (q *Quorum) awaitResponse(ctx context.Context, server records.ReplicaKey) (up, known bool) {
	began := time.Now()
	var progress Progress
	for time.Since(began) < livenessTimeout {
		progress, _ = q.log.Progress(server)
		if progress.Followed.After(began) {
			return true, true
		}
		if ctx.Err() != nil || !sleep.For(q.ctx, progressPollInterval) {
			return false, false
		}
	}
	return false, !progress.Answered.After(began)
}

// addNonVoter removes the members that a server replaces, and adds the server as a non-voter. version is that of the
// members on which this decision rests.
func (q *Quorum) addNonVoter(server records.ReplicaKey, address string, replaced []Member, version uint64) Reply {
	// The old directory is gone or erased. Its vote goes first, because one node would otherwise count twice.
	// The removal can be committed: a majority without that member has just confirmed this leader.
	for _, old := range replaced {
		q.logger.Warn("raftlog: a controller has returned with a new data directory; removing its old directory id from the quorum",
			"old", old.String(), "new", server.String())
		nextVersion, err := q.log.Change(Change{Kind: Remove, Server: old.ReplicaKey}, version)
		if err != nil {
			return notNow("remove %s: %v", old.ReplicaKey, err)
		}
		version = nextVersion
	}

	// A server that is a non-voter already is added again, because the reply has to mean that its membership is
	// committed.
	q.logger.Info("raftlog: adding a non-voter", "node", server.String(), "address", address)
	addition := Change{Kind: AddNonVoter, Server: server, Address: address}
	if _, err := q.log.Change(addition, version); err != nil {
		return notNow("add %s: %v", server, err)
	}
	return Reply{Outcome: Done}
}
