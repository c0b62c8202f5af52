package quorum

import (
	"context"
	"errors"
	"time"

	"yakt/records"
)

// Answer answers a request of another controller or a tool. A tool has node id -1.
func (q *Quorum) Answer(ctx context.Context, from Self, req Request) Reply {
	if reply, empty := q.answerEmpty(from, req); empty {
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
	return q.admit(ctx, from.ReplicaKey, req)
}

// admit decides on a request of a server, and carries it out if this node leads.
func (q *Quorum) admit(ctx context.Context, server records.ReplicaKey, req Request) Reply {
	switch {
	case server.ID < 0:
		return refuse("the caller gave no server id")
	case !validAddress(req.Address):
		return refuse("the address %q is not HOST:PORT", req.Address)
	case req.Kind == Bootstrap: // the caller met this node while its directory was still empty
		return notNow("it has just entered a quorum")
	case server.ID == q.config.NodeID:
		return refuse("node id %d is this node's own, with directory %s", server.ID, q.key().DirectoryID)
	case req.Kind == Moved:
		return q.noteMove(ctx, server, req.Address, false)
	}
	if _, leads := q.log.Leading(); !leads {
		return q.nameLeader()
	}
	end, err := q.startChange(ctx)
	if err != nil {
		return notNow("%v", err)
	}
	defer end()
	if req.Kind != AmIMember {
		return q.addNonVoter(ctx, server, req)
	}
	if q.IsMember(server) { // committed or not
		return Reply{Outcome: Done}
	}
	return refuse("%s"+notAMember, server)
}

// startChange waits for the change of members that is under way. The caller calls end after its
// own.
func (q *Quorum) startChange(ctx context.Context) (end func(), err error) {
	select {
	case q.changing <- struct{}{}:
	case <-ctx.Done():
		return nil, errors.New("another membership change is in progress")
	}
	// A deposed leader may lack the newest members, so it must not refuse a server.
	if err := q.log.Confirm(); err != nil {
		<-q.changing
		return nil, errors.New("no longer the leader")
	}
	return func() { <-q.changing }, nil
}

// nameLeader returns the reply that sends a caller to the leader.
func (q *Quorum) nameLeader() Reply {
	leader, _ := q.log.Leader()
	members, _ := q.log.Members()
	for _, m := range members {
		if m.ID == leader && m.ReplicaKey != q.key() {
			return Reply{Outcome: AskLeader, Leader: m.ReplicaKey, Address: m.Address}
		}
	}
	return notNow("no leader is known")
}

// addNonVoter admits a server as a member that does not vote yet. The caller has called
// startChange.
func (q *Quorum) addNonVoter(ctx context.Context, server records.ReplicaKey, req Request) Reply {
	members, version := q.log.Members()
	if version == 0 {
		return notNow("the members are not known yet")
	}
	configured := req.Address
	var old []Member // under the same node id
	for _, m := range members {
		switch {
		case m.ReplicaKey == server && m.Voter && req.Kind == Rejoin:
			return q.noteMove(ctx, server, req.Address, false)
		case m.ReplicaKey == server && m.Voter && req.Kind == Join:
			// Entries that this directory acknowledged are gone, and it must not vote as if it had
			// them.
			return refuse("directory %s has voted here and its log is gone: start node %d with an empty directory",
				server.DirectoryID, server.ID)
		case m.ReplicaKey == server:
			if reply := q.noteMove(ctx, server, req.Address, false); reply.Outcome != Done {
				return reply
			}
			configured = m.Configured // raft reads it without a lock, so it must stay
		case m.ID == server.ID:
			switch up, known := q.alive(ctx, m.ReplicaKey); {
			case !known:
				return notNow("it is not known yet whether directory %s is still up", m.DirectoryID)
			case up:
				return refuse("node id %d is in use by directory %s at %s, which is up: give the new node another id",
					m.ID, m.DirectoryID, m.Address)
			}
			old = append(old, m)
		case m.Address == req.Address:
			return refuse("the address %s belongs to node %d: give the new node its own address", req.Address, m.ID)
		}
	}
	if q.config.InUse != nil && q.config.InUse(server.ID) && !q.IsMember(server) {
		return refuse("node id %d is in use by a broker: give the new node another id", server.ID)
	}
	if ctx.Err() != nil {
		return notNow("the request timed out")
	}
	if req.Kind == MayJoin {
		return Reply{Outcome: Done}
	}
	q.network.Learn(server, req.Address)
	return q.replace(old, server, configured, version)
}

// replace removes the old members under a node id and adds a server as a non-voter. The old
// directory is gone or erased. Its vote goes first, because one node would otherwise count twice. A
// majority without it has just confirmed this leader.
func (q *Quorum) replace(old []Member, server records.ReplicaKey, address string, version uint64) Reply {
	for _, m := range old {
		q.logger.Warn("raftlog: node returned with another directory; removing the old member",
			"old", m.String(), "new", server.String())
		next, err := q.log.Change(Change{Kind: Remove, Server: m.ReplicaKey}, version)
		if err != nil {
			return notNow("remove %s: %v", m.ReplicaKey, err)
		}
		version = next
	}
	q.logger.Info("raftlog: adding a non-voter", "node", server.String(), "address", address)
	// A non-voter is added again, because the reply has to mean that its membership is committed.
	if _, err := q.log.Change(Change{Kind: AddNonVoter, Server: server, Address: address}, version); err != nil {
		return notNow("add %s: %v", server, err)
	}
	return Reply{Outcome: Done}
}

// alive waits for a response of a member. known is false if the wait was cut short.
func (q *Quorum) alive(ctx context.Context, server records.ReplicaKey) (up, known bool) {
	asked := time.Now()
	for time.Since(asked) < livenessTimeout {
		if p, ok := q.log.Progress(server); ok && p.Answered.After(asked) {
			return true, true
		}
		if ctx.Err() != nil || !q.sleep(progressPollInterval) {
			return false, false
		}
	}
	return false, true
}
