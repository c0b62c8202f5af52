package controller

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/observers"
	"yakt/controller/query"
)

// fetch serves Fetch v4–18.
func fetch(c *Controller, ctx context.Context, from access.Caller, req *kmsg.FetchRequest) finishFunc {
	c.noteOtherCluster(from, req)
	ctx, answered := c.brokers.TrackFetch(ctx, observers.ReplicaID(req))
	return func() (answer, error) {
		defer answered()
		return redirectIf(c.observers.Fetch(ctx, from, req))
	}
}

// fetchSnapshot serves FetchSnapshot v0–1.
func fetchSnapshot(
	c *Controller, _ context.Context, from access.Caller, req *kmsg.FetchSnapshotRequest,
) (answer, error) {
	return redirectIf(c.observers.FetchSnapshot(from, req))
}

// describeQuorum serves DescribeQuorum v0–2, with the field query.StopRisksTag if the request has it.
// A client could not count these risks itself: ACLs may hide topics from it without an error.
func describeQuorum(
	c *Controller, _ context.Context, _ access.Caller, req *kmsg.DescribeQuorumRequest,
) (answer, error) {
	asked := false
	req.UnknownTags.Each(func(tag uint32, _ []byte) { asked = asked || tag == query.StopRisksTag })
	resp, notLeader := c.observers.DescribeQuorum(req)
	a := answer{response: resp, notController: notLeader}
	if !asked || notLeader || !c.Active() {
		return a, nil
	}
	risks, err := json.Marshal(query.StopRisks(c.Image(), c.SilentBrokers()))
	resp.UnknownTags.Set(query.StopRisksTag, risks)
	return a, err
}

// vote serves Vote v0–2.
func vote(c *Controller, _ context.Context, from access.Caller, req *kmsg.VoteRequest) (answer, error) {
	return answer{response: c.observers.Vote(from, req)}, nil
}

// Unused reports whether this node leads, alone, a cluster that it has started and that holds nothing
// yet: no topic, no ACL and no broker in service.
func (c *Controller) Unused() bool { return c.observers.Unused() }

// WaitingBrokers returns the ids of the registered brokers that cannot follow the log of this
// active controller, because they have records that it lacks.
func (c *Controller) WaitingBrokers() (ids []int32) { return c.observers.WaitingBrokers() }
