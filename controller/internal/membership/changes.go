package membership

// This file serves AddRaftVoter and RemoveRaftVoter (KIP-853), which change the quorum. A voter is identified by its
// node id together with the id of its data directory.
//
// The log makes the change in raft's configuration. Then RecordVoters writes it into the metadata log as a
// KRaftVoters record, and the response leaves when that record is committed. There is one change at a time. A second
// client must try again later.

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/text/errortext"
)

// refuseVoter returns a refusal whose message is short enough for a response, whatever it quotes.
func refuseVoter(err *kerr.Error, format string, args ...any) *plan.Refusal {
	return &plan.Refusal{Err: err, Message: errortext.Format(format, args...)}
}

// checkVoterRequest makes the checks that both requests begin with, in the order of Apache's controller.
func (q *Quorum) checkVoterRequest(clusterID *string, key records.ReplicaKey) *plan.Refusal {
	leader, _ := q.log.Leader()
	switch {
	case clusterID != nil && *clusterID != q.clusterID:
		return refuseVoter(kerr.InconsistentClusterID,
			"The request is for cluster %s, but this is cluster %s; check the address and the cluster id.",
			*clusterID, q.clusterID)
	case leader != q.cfg.NodeID:
		return refuseVoter(kerr.NotLeaderForPartition, "This node is not the quorum leader; ask the leader.")
	case key.ID < 0 || key.DirectoryID == (records.UUID{}):
		return refuseVoter(kerr.InvalidRequest, "The request names no voter; add a node id and a directory id.")
	}
	return nil
}

// Remove checks a RemoveRaftVoter request, and makes its change. It returns nil after a success.
func (q *Quorum) Remove(ctx context.Context, req *kmsg.RemoveRaftVoterRequest) *plan.Refusal {
	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	if refusal := q.checkVoterRequest(req.ClusterID, key); refusal != nil {
		return refusal
	}
	return q.oneAtATime(func() *plan.Refusal { return q.removeFromQuorum(ctx, key) })
}

// Add checks an AddRaftVoter request, and makes its change. It returns nil after a success.
func (q *Quorum) Add(ctx context.Context, req *kmsg.AddRaftVoterRequest) *plan.Refusal {
	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	refusal := q.checkVoterRequest(req.ClusterID, key)
	if refusal != nil {
		return refusal
	}

	// A combined node of Apache Kafka asks for this by itself if it is set to join automatically.
	_, isBroker := q.cfg.Image().Broker(key.ID)
	if isBroker {
		return refuseVoter(kerr.InvalidRequest, "Node %d is a broker, and cannot vote in YAKt's quorum.", key.ID)
	}

	address, ok := q.endpointIn(req.Listeners)
	if !ok {
		return refuseVoter(kerr.InvalidRequest,
			"The request has no endpoint named %s; add the endpoint of the controller listener.", q.cfg.ListenerName)
	}

	// Version 0 lacks the field AckWhenCommitted, and always waits.
	waitUntilVoting := req.Version < 1 || req.AckWhenCommitted
	return q.oneAtATime(func() *plan.Refusal { return q.addToQuorum(ctx, key, address, waitUntilVoting) })
}

// endpointIn returns the address of a new voter on the listener by which controllers reach each other.
func (q *Quorum) endpointIn(listeners []kmsg.AddRaftVoterRequestListener) (address string, ok bool) {
	for _, l := range listeners {
		if l.Name == q.cfg.ListenerName {
			return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))), true
		}
	}
	return "", false
}

// oneAtATime makes a change of the quorum, unless another one is in progress. So while change runs, the
// image has a KRaftVoters record, and that record agreed with raft's configuration at the beginning.
func (q *Quorum) oneAtATime(change func() *plan.Refusal) *plan.Refusal {
	if !q.changing.TryLock() {
		return refuseVoter(kerr.RequestTimedOut, "Another change of the quorum is in progress; try again later.")
	}
	defer q.changing.Unlock()

	if !q.cfg.Active() {
		return refuseVoter(kerr.RequestTimedOut, "This node has just been elected, and is not active yet; try again.")
	}

	recorded := q.cfg.Image().Voters()
	present := q.VotersToRecord(q.cfg.Image())
	if !SameVoters(recorded, present) {
		return refuseVoter(kerr.RequestTimedOut, "The last change of the quorum is not committed yet; try again.")
	}
	return change()
}

// addToQuorum adds a member, or gives a voter a new address. A new member votes only once it has caught
// up with the log, and waitUntilVoting makes the response wait for that.
func (q *Quorum) addToQuorum(
	ctx context.Context, key records.ReplicaKey, address string, waitUntilVoting bool,
) *plan.Refusal {
	for _, voter := range q.log.Voters() {
		if voter.ID != key.ID {
			continue
		}

		knownAddress, _ := q.cfg.Image().Voters().Address(voter.ID)
		if voter.DirectoryID == key.DirectoryID && knownAddress != address {
			return q.moveVoter(ctx, key, address)
		}
		return refuseVoter(kerr.DuplicateVoter,
			"Node %d is already a voter, with directory %s; to add it with another directory id, remove it first.",
			voter.ID, voter.DirectoryID)
	}

	if err := q.log.AddVoter(ctx, key.ID, key.DirectoryID, address); err != nil {
		return q.voterRefusal(err)
	}
	if !waitUntilVoting {
		return nil
	}

	isAdded := func(voters []records.Voter) bool {
		return hasVoterWithKey(voters, key) && hasVoterWithKey(q.log.Voters(), key)
	}
	if !q.awaitVotersRecord(ctx, isAdded) {
		return q.uncommittedRefusal(
			"Node %d has joined the quorum, and becomes a voter once it has caught up; no further request is necessary.", key.ID)
	}
	return nil
}

// moveVoter gives a voter another address. Apache's controller cannot do that, and answers such a request
// with DUPLICATE_VOTER. So that is also the error here whenever the log refuses the move.
func (q *Quorum) moveVoter(ctx context.Context, key records.ReplicaKey, address string) *plan.Refusal {
	if err := q.log.AddVoter(ctx, key.ID, key.DirectoryID, address); err != nil {
		return refuseVoter(kerr.DuplicateVoter, "Node %d is already a voter, and cannot change its address to %s: %v.",
			key.ID, address, err)
	}

	agreesWithRaft := func(voters []records.Voter) bool {
		return SameVoters(&records.KRaftVoters{Voters: voters}, q.VotersToRecord(q.cfg.Image()))
	}
	if !q.awaitVotersRecord(ctx, agreesWithRaft) {
		return q.uncommittedRefusal("Node %d has its new address, but the new voter set is not committed to the metadata log yet.", key.ID)
	}
	return nil
}

// removeFromQuorum removes a member. That may also be one which is still catching up, and does not vote yet, or a
// recorded voter whose successor has never arrived.
func (q *Quorum) removeFromQuorum(ctx context.Context, key records.ReplicaKey) *plan.Refusal {
	isMember, otherVoters := q.findMember(key)
	if !isMember && !q.isVacant(key) {
		return refuseVoter(kerr.VoterNotFound, "The quorum has no member %d with directory id %s.", key.ID, key.DirectoryID)
	}
	if otherVoters == 0 {
		return refuseVoter(kerr.VoterNotFound, "Node %d is the only voter; add another one first.", key.ID)
	}

	if err := q.log.RemoveVoter(ctx, key.ID, key.DirectoryID); err != nil {
		return q.voterRefusal(err)
	}

	isRemoved := func(voters []records.Voter) bool { return !hasVoter(voters, key.ID) }
	if !q.awaitVotersRecord(ctx, isRemoved) {
		return q.uncommittedRefusal("Node %d was removed, but the new voter set is not committed to the metadata log yet.", key.ID)
	}
	return nil
}

// findMember reports whether a node is a member of the quorum, and counts the voters beside it.
func (q *Quorum) findMember(key records.ReplicaKey) (isMember bool, otherVoters int) {
	q.log.Progress(func(id int32, directory records.UUID, votes bool, _ int64, _, _ time.Time) {
		switch {
		case id == key.ID && directory == key.DirectoryID:
			isMember = true
		case votes:
			otherVoters++
		}
	})
	return isMember, otherVoters
}

// isVacant reports whether a voter is still recorded, although no member has its node id.
func (q *Quorum) isVacant(key records.ReplicaKey) bool {
	taken := false
	q.log.Progress(func(id int32, _ records.UUID, _ bool, _ int64, _, _ time.Time) {
		taken = taken || id == key.ID
	})
	return !taken && hasVoterWithKey(q.Voters(), key)
}

// hasVoterWithKey reports whether one of the voters has this node id and this directory id.
func hasVoterWithKey(voters []records.Voter, key records.ReplicaKey) bool {
	return slices.ContainsFunc(voters, func(v records.Voter) bool {
		return v.ID == key.ID && v.DirectoryID == key.DirectoryID
	})
}

// awaitVotersRecord waits until the voters in the latest committed KRaftVoters record meet a condition. It
// returns false if ctx ends first or another node leads.
func (q *Quorum) awaitVotersRecord(ctx context.Context, condition func([]records.Voter) bool) bool {
	for {
		// These are read before the check, so that Wait misses no change that comes in between.
		leader, epoch := q.log.Leader()
		end := q.log.EndOffset()

		recorded := q.cfg.Image().Voters()
		if recorded != nil && condition(recorded.Voters) {
			return true
		}

		if leader != q.cfg.NodeID {
			return false
		}
		if err := q.log.Wait(ctx, end, leader, epoch); err != nil {
			return false
		}
	}
}

// voterRefusal returns the refusal for a change that the log did not make.
func (q *Quorum) voterRefusal(err error) *plan.Refusal {
	retryCannotSucceed := errors.Is(err, fs.ErrInvalid)
	if retryCannotSucceed {
		return refuseVoter(kerr.InvalidRequest, "%v", err)
	}
	return q.uncommittedRefusal("%v", err)
}

// uncommittedRefusal returns the refusal for a change whose record is not committed. It is a timeout with
// the given message, unless this node has lost the leadership. Then it sends the client to the new leader.
func (q *Quorum) uncommittedRefusal(format string, args ...any) *plan.Refusal {
	_, leading := q.log.Leading()
	if !leading {
		return refuseVoter(kerr.NotLeaderForPartition, "This node no longer leads the quorum; ask the new leader.")
	}
	return refuseVoter(kerr.RequestTimedOut, format, args...)
}
