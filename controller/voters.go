package controller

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
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// AddRaftVoter and RemoveRaftVoter (KIP-853) change the quorum. The log makes the change, and
// reportVoters writes the KRaftVoters record. The response leaves when that record is committed.
// There is one change at a time. A second client must try again later.

const (
	// maxVoterWait limits the time to a response. Clients and brokers give up after 30 s.
	maxVoterWait = 25 * time.Second
	// removeVoterWait is the same limit for RemoveRaftVoter, which has no timeout of its own.
	removeVoterWait = 15 * time.Second
)

// voterWith returns a function that recognizes the voter with this key.
func voterWith(key records.ReplicaKey) func(records.Voter) bool {
	return func(v records.Voter) bool { return v.ID == key.ID && v.DirectoryID == key.DirectoryID }
}

// addVoter serves AddRaftVoter v0–1.
func addVoter(c *Controller, ctx context.Context, from access.Caller, req *kmsg.AddRaftVoterRequest) (answer, error) {
	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(req.TimeoutMillis)*time.Millisecond, maxVoterWait))
	defer cancel()
	refused := c.changeVoters(req.ClusterID, key, func() *plan.Refusal {
		address, ok := c.endpointIn(req.Listeners)
		if _, isBroker := c.Image().Broker(key.ID); isBroker { // such as a combined node with auto join
			return refuseVoter(kerr.InvalidRequest, "Node %d is a broker, and cannot vote in YAKt's quorum.", key.ID)
		}
		if !ok {
			return refuseVoter(kerr.InvalidRequest,
				"The request has no endpoint named %s; add the endpoint of the controller listener.", c.listenerName)
		}
		return c.addToQuorum(ctx, key, address, req.Version < 1 || req.AckWhenCommitted)
	})
	return c.voterAnswer(from, req, key, refused), nil
}

// removeVoter serves RemoveRaftVoter v0.
func removeVoter(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.RemoveRaftVoterRequest,
) (answer, error) {
	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	ctx, cancel := context.WithTimeout(ctx, removeVoterWait)
	defer cancel()
	refused := c.changeVoters(req.ClusterID, key, func() *plan.Refusal { return c.removeFromQuorum(ctx, key) })
	return c.voterAnswer(from, req, key, refused), nil
}

// voterAnswer logs and answers a request to change the quorum. refused is nil after a success.
func (c *Controller) voterAnswer(
	from access.Caller, req kmsg.Request, key records.ReplicaKey, refused *plan.Refusal,
) answer {
	log := c.logger.With("operation", kmsg.NameForKey(req.Key())+" by "+from.Principal, "voter", key.String())
	if refused == nil {
		log.Info("quorum changed")
		return answer{response: req.ResponseKind()}
	}
	log.Info("request refused", "err", refused)
	return answer{response: refuseRequest(req, refused), notController: refused.Err == kerr.NotLeaderForPartition}
}

func refuseVoter(err *kerr.Error, format string, args ...any) *plan.Refusal {
	return &plan.Refusal{Err: err, Message: errortext.Format(format, args...)}
}

// changeVoters checks a request, in Apache's order, and makes the change.
func (c *Controller) changeVoters(
	clusterID *string, key records.ReplicaKey, change func() *plan.Refusal,
) *plan.Refusal {
	leader, _ := c.log.Leader()
	switch {
	case clusterID != nil && *clusterID != c.clusterID:
		return refuseVoter(kerr.InconsistentClusterID,
			"The request is for cluster %s, but this is cluster %s; ask a node of the other cluster.",
			*clusterID, c.clusterID)
	case leader != c.nodeID:
		return refuseVoter(kerr.NotLeaderForPartition, "This node is not the quorum leader; ask the leader.")
	case key.ID < 0 || key.DirectoryID == (records.UUID{}):
		return refuseVoter(kerr.InvalidRequest, "The request names no voter; add a node id and a directory id.")
	}
	return change()
}

// oneAtATime makes a change if no other one is in progress.
func (c *Controller) oneAtATime(change func() *plan.Refusal) *plan.Refusal {
	if !c.quorumChange.TryLock() {
		return refuseVoter(kerr.RequestTimedOut, "Another change of the quorum is in progress; try again later.")
	}
	defer c.quorumChange.Unlock()
	switch {
	case !c.Active():
		return refuseVoter(kerr.RequestTimedOut, "This node has just been elected and is taking over; try again.")
	case !sameVoters(c.Image().Voters(), c.raftVoters(c.Image())):
		return refuseVoter(kerr.RequestTimedOut, "The last change of the quorum is not committed yet; try again.")
	}
	return change()
}

// addToQuorum adds a voter. It waits until the node votes, if the request wants that.
func (c *Controller) addToQuorum(ctx context.Context, key records.ReplicaKey, address string, wait bool) *plan.Refusal {
	return c.oneAtATime(func() *plan.Refusal {
		for _, v := range c.Image().Voters().Voters {
			if known, _ := c.Image().Voters().Address(v.ID); voterWith(key)(v) && known != address {
				return c.moveVoter(ctx, key, address)
			} else if v.ID == key.ID {
				return refuseVoter(kerr.DuplicateVoter,
					"Node %d is already a voter, with directory %s; to add it with another directory, remove it first.",
					v.ID, v.DirectoryID)
			}
		}
		if err := c.log.AddVoter(ctx, key.ID, key.DirectoryID, address); err != nil {
			return c.voterRefusal(err)
		}
		if wait && !c.awaitVotersRecord(ctx, func(v []records.Voter) bool { return slices.ContainsFunc(v, voterWith(key)) }) {
			return c.uncommittedRefusal(
				"Node %d is now a member. It votes when it has caught up; no further request is necessary.", key.ID)
		}
		return nil
	})
}

// moveVoter gives a voter another address. Apache's controller cannot, and its error stands for each failure.
func (c *Controller) moveVoter(ctx context.Context, key records.ReplicaKey, address string) *plan.Refusal {
	if err := c.log.AddVoter(ctx, key.ID, key.DirectoryID, address); err != nil {
		return refuseVoter(kerr.DuplicateVoter, "Node %d is already a voter, and cannot move to %s: %v.", key.ID, address, err)
	}
	recorded := func(v []records.Voter) bool {
		return sameVoters(&records.KRaftVoters{Voters: v}, c.raftVoters(c.Image()))
	}
	if !c.awaitVotersRecord(ctx, recorded) {
		return c.uncommittedRefusal("Node %d has moved, but the record of that is not committed yet.", key.ID)
	}
	return nil
}

// removeFromQuorum removes a member, which need not vote.
func (c *Controller) removeFromQuorum(ctx context.Context, key records.ReplicaKey) *plan.Refusal {
	return c.oneAtATime(func() *plan.Refusal {
		member, others := false, 0
		c.log.Progress(func(id int32, directory records.UUID, voter bool, _ int64, _, _ time.Time) {
			is := key == records.ReplicaKey{ID: id, DirectoryID: directory}
			member = member || is
			if voter && !is {
				others++
			}
		})
		switch {
		case !member:
			return refuseVoter(kerr.VoterNotFound,
				"The quorum has no member %d with directory %s.", key.ID, key.DirectoryID)
		case others == 0:
			return refuseVoter(kerr.VoterNotFound, "Node %d is the only voter; add another one first.", key.ID)
		}
		if err := c.log.RemoveVoter(ctx, key.ID, key.DirectoryID); err != nil {
			return c.voterRefusal(err)
		}
		if !c.awaitVotersRecord(ctx, func(v []records.Voter) bool { return !slices.ContainsFunc(v, voterWith(key)) }) {
			return c.uncommittedRefusal("Node %d was removed, but the record of that is not committed yet.", key.ID)
		}
		return nil
	})
}

// awaitVotersRecord waits for a KRaftVoters record that meets a condition. It returns false if ctx ends
// first or another node leads.
func (c *Controller) awaitVotersRecord(ctx context.Context, meets func([]records.Voter) bool) bool {
	for {
		leader, epoch := c.log.Leader()
		end := c.log.EndOffset()
		if v := c.Image().Voters(); v != nil && meets(v.Voters) {
			return true
		}
		if leader != c.nodeID || c.log.Wait(ctx, end, leader, epoch) != nil {
			return false
		}
	}
}

// voterRefusal returns the refusal for a change that the log did not make.
func (c *Controller) voterRefusal(err error) *plan.Refusal {
	if errors.Is(err, fs.ErrInvalid) {
		return refuseVoter(kerr.InvalidRequest, "%v", err)
	}
	return c.uncommittedRefusal("%v", err)
}

// uncommittedRefusal returns the refusal for a change whose record is not committed.
func (c *Controller) uncommittedRefusal(format string, args ...any) *plan.Refusal {
	if _, leading := c.log.Leading(); !leading {
		return refuseVoter(kerr.NotLeaderForPartition, "This node no longer leads the quorum; ask the new leader.")
	}
	return refuseVoter(kerr.RequestTimedOut, format, args...)
}

// endpointIn returns the address of the new voter's controller listener.
func (c *Controller) endpointIn(listeners []kmsg.AddRaftVoterRequestListener) (address string, ok bool) {
	for _, l := range listeners {
		if l.Name == c.listenerName {
			return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))), true
		}
	}
	return "", false
}

// isController reports whether a voter has this id.
func (c *Controller) isController(id int32) bool {
	return id == c.nodeID || hasVoter(c.voters(), id)
}

func hasVoter(voters []records.Voter, id int32) bool {
	return slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == id })
}

// voters returns the voters from the KRaftVoters record, or from raft before there is such a
// record.
func (c *Controller) voters() []records.Voter {
	img := c.Image()
	if v := img.Voters(); v != nil {
		return v.Voters
	}
	return c.raftVoters(img)
}

// sameVoters reports whether the log's record has the present voters, in any order.
func sameVoters(known *records.KRaftVoters, now []records.Voter) bool {
	if known == nil {
		return false
	}
	return slices.EqualFunc(sortedVoters(known.Voters), sortedVoters(now), func(a, b records.Voter) bool {
		return a.ID == b.ID && a.DirectoryID == b.DirectoryID && a.MinKRaft == b.MinKRaft &&
			a.MaxKRaft == b.MaxKRaft && slices.Equal(a.Endpoints, b.Endpoints)
	})
}

func sortedVoters(v []records.Voter) []records.Voter {
	return slices.SortedFunc(slices.Values(v), func(a, b records.Voter) int { return int(a.ID) - int(b.ID) })
}

// reportVoters writes a KRaftVoters record if the log has other voters or endpoints.
func (c *Controller) reportVoters() {
	w := c.writer
	voters := c.raftVoters(w.Head())
	if !w.Active() || c.reportingVoters || sameVoters(w.Head().Voters(), voters) {
		return
	}
	c.reportingVoters = true
	w.Schedule(&writer.Operation{
		Name:    "KRaftVoters",
		Control: []records.ControlRecord{&records.KRaftVoters{Voters: voters}},
		Done:    func(writer.Outcome) { c.reportingVoters = false },
	})
}
