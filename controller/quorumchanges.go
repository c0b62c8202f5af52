package controller

// This file serves AddRaftVoter and RemoveRaftVoter (KIP-853), which change the quorum. A voter is identified by its
// node id together with the id of its data directory.
//
// The log makes the change in raft's configuration. Then reportVoters (voters.go) writes it into the metadata log as a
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

	"yakt/controller/access"
	"yakt/controller/internal/errortext"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// maxVoterWait limits the time to the response to AddRaftVoter, whatever timeout the request names.
	// Clients and brokers give up after 30 s.
	maxVoterWait = 25 * time.Second
	// removeVoterWait limits the time to the response to RemoveRaftVoter, which has no timeout of its own.
	removeVoterWait = 15 * time.Second
)

// addVoter serves AddRaftVoter v0–1.
func addVoter(c *Controller, ctx context.Context, from access.Caller, req *kmsg.AddRaftVoterRequest) (answer, error) {
	requestedTimeout := time.Duration(req.TimeoutMillis) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, min(requestedTimeout, maxVoterWait))
	defer cancel()

	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	refusal := c.tryAddVoter(ctx, key, req)
	return c.voterAnswer(from, req, key, refusal), nil
}

// removeVoter serves RemoveRaftVoter v0.
func removeVoter(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.RemoveRaftVoterRequest,
) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, removeVoterWait)
	defer cancel()

	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	refusal := c.checkVoterRequest(req.ClusterID, key)
	if refusal == nil {
		refusal = c.oneAtATime(func() *plan.Refusal { return c.removeFromQuorum(ctx, key) })
	}
	return c.voterAnswer(from, req, key, refusal), nil
}

// voterAnswer logs and answers a request to change the quorum. refusal is nil after a success.
func (c *Controller) voterAnswer(
	from access.Caller, req kmsg.Request, key records.ReplicaKey, refusal *plan.Refusal,
) answer {
	operation := kmsg.NameForKey(req.Key()) + " by " + from.Principal
	logger := c.logger.With("operation", operation, "voter", key.String())
	if refusal == nil {
		logger.Info("quorum changed")
		return answer{response: req.ResponseKind()}
	}

	logger.Info("request refused", "err", refusal)
	return answer{
		response: refuseRequest(req, refusal),
		// These APIs say NOT_LEADER_OR_FOLLOWER where others say NOT_CONTROLLER.
		notController: refusal.Err == kerr.NotLeaderForPartition,
	}
}

// refuseVoter returns a refusal whose message is short enough for a response, whatever it quotes.
func refuseVoter(err *kerr.Error, format string, args ...any) *plan.Refusal {
	return &plan.Refusal{Err: err, Message: errortext.Format(format, args...)}
}

// checkVoterRequest makes the checks that both requests begin with, in the order of Apache's controller.
func (c *Controller) checkVoterRequest(clusterID *string, key records.ReplicaKey) *plan.Refusal {
	leader, _ := c.log.Leader()
	switch {
	case clusterID != nil && *clusterID != c.clusterID:
		return refuseVoter(kerr.InconsistentClusterID,
			"The request is for cluster %s, but this is cluster %s; check the address and the cluster id.",
			*clusterID, c.clusterID)
	case leader != c.nodeID:
		return refuseVoter(kerr.NotLeaderForPartition, "This node is not the quorum leader; ask the leader.")
	case key.ID < 0 || key.DirectoryID == (records.UUID{}):
		return refuseVoter(kerr.InvalidRequest, "The request names no voter; add a node id and a directory id.")
	}
	return nil
}

// tryAddVoter checks an AddRaftVoter request, and makes its change. It returns nil after a success.
func (c *Controller) tryAddVoter(
	ctx context.Context, key records.ReplicaKey, req *kmsg.AddRaftVoterRequest,
) *plan.Refusal {
	refusal := c.checkVoterRequest(req.ClusterID, key)
	if refusal != nil {
		return refusal
	}

	// A combined node of Apache Kafka asks for this by itself if it is set to join automatically.
	_, isBroker := c.Image().Broker(key.ID)
	if isBroker {
		return refuseVoter(kerr.InvalidRequest, "Node %d is a broker, and cannot vote in YAKt's quorum.", key.ID)
	}

	address, ok := c.endpointIn(req.Listeners)
	if !ok {
		return refuseVoter(kerr.InvalidRequest,
			"The request has no endpoint named %s; add the endpoint of the controller listener.", c.listenerName)
	}

	// Version 0 lacks the field AckWhenCommitted, and always waits.
	waitUntilVoting := req.Version < 1 || req.AckWhenCommitted
	return c.oneAtATime(func() *plan.Refusal { return c.addToQuorum(ctx, key, address, waitUntilVoting) })
}

// endpointIn returns the address of a new voter on the listener by which controllers reach each other.
func (c *Controller) endpointIn(listeners []kmsg.AddRaftVoterRequestListener) (address string, ok bool) {
	for _, l := range listeners {
		if l.Name == c.listenerName {
			return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))), true
		}
	}
	return "", false
}

// oneAtATime makes a change of the quorum, unless another one is in progress. So while change runs, the
// image has a KRaftVoters record, and that record agreed with raft's configuration at the beginning.
func (c *Controller) oneAtATime(change func() *plan.Refusal) *plan.Refusal {
	if !c.quorumChange.TryLock() {
		return refuseVoter(kerr.RequestTimedOut, "Another change of the quorum is in progress; try again later.")
	}
	defer c.quorumChange.Unlock()

	if !c.Active() {
		return refuseVoter(kerr.RequestTimedOut, "This node has just been elected, and is not active yet; try again.")
	}

	recorded := c.Image().Voters()
	present := c.votersToRecord(c.Image())
	if !sameVoters(recorded, present) {
		return refuseVoter(kerr.RequestTimedOut, "The last change of the quorum is not committed yet; try again.")
	}
	return change()
}

// addToQuorum adds a member, or gives a voter a new address. A new member votes only once it has caught
// up with the log, and waitUntilVoting makes the response wait for that.
func (c *Controller) addToQuorum(
	ctx context.Context, key records.ReplicaKey, address string, waitUntilVoting bool,
) *plan.Refusal {
	for _, voter := range c.log.Voters() {
		if voter.ID != key.ID {
			continue
		}

		knownAddress, _ := c.Image().Voters().Address(voter.ID)
		if voter.DirectoryID == key.DirectoryID && knownAddress != address {
			return c.moveVoter(ctx, key, address)
		}
		return refuseVoter(kerr.DuplicateVoter,
			"Node %d is already a voter, with directory %s; to add it with another directory id, remove it first.",
			voter.ID, voter.DirectoryID)
	}

	if err := c.log.AddVoter(ctx, key.ID, key.DirectoryID, address); err != nil {
		return c.voterRefusal(err)
	}
	if !waitUntilVoting {
		return nil
	}

	isAdded := func(voters []records.Voter) bool {
		return hasVoterWithKey(voters, key) && hasVoterWithKey(c.log.Voters(), key)
	}
	if !c.awaitVotersRecord(ctx, isAdded) {
		return c.uncommittedRefusal(
			"Node %d has joined the quorum, and becomes a voter once it has caught up; no further request is necessary.", key.ID)
	}
	return nil
}

// moveVoter gives a voter another address. Apache's controller cannot do that, and answers such a request
// with DUPLICATE_VOTER. So that is also the error here whenever the log refuses the move.
func (c *Controller) moveVoter(ctx context.Context, key records.ReplicaKey, address string) *plan.Refusal {
	if err := c.log.AddVoter(ctx, key.ID, key.DirectoryID, address); err != nil {
		return refuseVoter(kerr.DuplicateVoter, "Node %d is already a voter, and cannot change its address to %s: %v.",
			key.ID, address, err)
	}

	agreesWithRaft := func(voters []records.Voter) bool {
		return sameVoters(&records.KRaftVoters{Voters: voters}, c.votersToRecord(c.Image()))
	}
	if !c.awaitVotersRecord(ctx, agreesWithRaft) {
		return c.uncommittedRefusal("Node %d has its new address, but the new voter set is not committed to the metadata log yet.", key.ID)
	}
	return nil
}

// removeFromQuorum removes a member. That may also be one which is still catching up, and does not vote yet, or a
// recorded voter whose successor has never arrived.
func (c *Controller) removeFromQuorum(ctx context.Context, key records.ReplicaKey) *plan.Refusal {
	isMember, otherVoters := c.findMember(key)
	if !isMember && !c.isVacant(key) {
		return refuseVoter(kerr.VoterNotFound, "The quorum has no member %d with directory id %s.", key.ID, key.DirectoryID)
	}
	if otherVoters == 0 {
		return refuseVoter(kerr.VoterNotFound, "Node %d is the only voter; add another one first.", key.ID)
	}

	if err := c.log.RemoveVoter(ctx, key.ID, key.DirectoryID); err != nil {
		return c.voterRefusal(err)
	}

	isRemoved := func(voters []records.Voter) bool { return !hasVoter(voters, key.ID) }
	if !c.awaitVotersRecord(ctx, isRemoved) {
		return c.uncommittedRefusal("Node %d was removed, but the new voter set is not committed to the metadata log yet.", key.ID)
	}
	return nil
}

// findMember reports whether a node is a member of the quorum, and counts the voters beside it.
func (c *Controller) findMember(key records.ReplicaKey) (isMember bool, otherVoters int) {
	c.log.Progress(func(id int32, directory records.UUID, votes bool, _ int64, _, _ time.Time) {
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
func (c *Controller) isVacant(key records.ReplicaKey) bool {
	taken := false
	c.log.Progress(func(id int32, _ records.UUID, _ bool, _ int64, _, _ time.Time) {
		taken = taken || id == key.ID
	})
	return !taken && hasVoterWithKey(c.voters(), key)
}

// hasVoterWithKey reports whether one of the voters has this node id and this directory id.
func hasVoterWithKey(voters []records.Voter, key records.ReplicaKey) bool {
	return slices.ContainsFunc(voters, func(v records.Voter) bool {
		return v.ID == key.ID && v.DirectoryID == key.DirectoryID
	})
}

// awaitVotersRecord waits until the voters in the latest committed KRaftVoters record meet a condition. It
// returns false if ctx ends first or another node leads.
func (c *Controller) awaitVotersRecord(ctx context.Context, condition func([]records.Voter) bool) bool {
	for {
		// These are read before the check, so that Wait misses no change that comes in between.
		leader, epoch := c.log.Leader()
		end := c.log.EndOffset()

		recorded := c.Image().Voters()
		if recorded != nil && condition(recorded.Voters) {
			return true
		}

		if leader != c.nodeID {
			return false
		}
		if err := c.log.Wait(ctx, end, leader, epoch); err != nil {
			return false
		}
	}
}

// voterRefusal returns the refusal for a change that the log did not make.
func (c *Controller) voterRefusal(err error) *plan.Refusal {
	retryCannotSucceed := errors.Is(err, fs.ErrInvalid)
	if retryCannotSucceed {
		return refuseVoter(kerr.InvalidRequest, "%v", err)
	}
	return c.uncommittedRefusal("%v", err)
}

// uncommittedRefusal returns the refusal for a change whose record is not committed. It is a timeout with
// the given message, unless this node has lost the leadership. Then it sends the client to the new leader.
func (c *Controller) uncommittedRefusal(format string, args ...any) *plan.Refusal {
	_, leading := c.log.Leading()
	if !leading {
		return refuseVoter(kerr.NotLeaderForPartition, "This node no longer leads the quorum; ask the new leader.")
	}
	return refuseVoter(kerr.RequestTimedOut, format, args...)
}
