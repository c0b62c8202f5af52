package controller

// This file connects the table of APIs to package observers, which answers the nodes outside the quorum. Those are
// mostly brokers that follow the metadata log (KIP-595). The writer takes no part in these requests.

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/observers"
	"yakt/controller/report"
)

// fetch serves Fetch v4–18. The request is also evidence that its broker lives, which is noted on arrival.
func fetch(c *Controller, ctx context.Context, from access.Caller, req *kmsg.FetchRequest) finishFunc {
	c.recordOtherCluster(from, req)

	// After the crash of another broker, waitCtx ends early. The Fetch then returns, and the next one proves
	// that this broker has survived.
	waitCtx, recordAnswered := c.brokers.TrackFetch(ctx, observers.ReplicaID(req))
	return func() (answer, error) {
		defer recordAnswered()
		resp, disconnect := c.observers.Fetch(waitCtx, from, req)
		return redirectIf(resp, disconnect)
	}
}

// fetchSnapshot serves FetchSnapshot v0–1.
func fetchSnapshot(
	c *Controller, _ context.Context, from access.Caller, req *kmsg.FetchSnapshotRequest,
) (answer, error) {
	resp, disconnect := c.observers.FetchSnapshot(from, req)
	return redirectIf(resp, disconnect)
}

// describeQuorum serves DescribeQuorum v0–2.
//
// If the request has YAKt's own tagged field report.StopRisksTag, the active controller puts the risks of
// stopping each broker into the same field of the response. A client could not count these risks itself:
// ACLs may hide topics from it without an error.
func describeQuorum(
	c *Controller, _ context.Context, _ access.Caller, req *kmsg.DescribeQuorumRequest,
) (answer, error) {
	wantsRisks := hasTag(req, report.StopRisksTag)
	resp, notLeader := c.observers.DescribeQuorum(req)
	a := answer{response: resp, notController: notLeader}
	if !wantsRisks || notLeader {
		return a, nil
	}
	statuses := c.BrokerStatuses()
	if statuses == nil {
		return a, nil // This node is not the active controller.
	}

	img := c.Image()
	isGone := func(status report.BrokerStatus) bool { return !status.CanTakeOver() }
	risks := report.FaultsOf(statuses, isGone, c.brokerConfigs.staticMinISRs(img)).StopRisks(img)
	encoded, err := json.Marshal(risks)
	resp.UnknownTags.Set(report.StopRisksTag, encoded)
	return a, err
}

// hasTag reports whether a request has a tagged field.
func hasTag(req *kmsg.DescribeQuorumRequest, wanted uint32) bool {
	found := false
	req.UnknownTags.Each(func(tag uint32, _ []byte) {
		if tag == wanted {
			found = true
		}
	})
	return found
}

// vote serves Vote v0–2. YAKt's nodes do not elect by this API. It comes from old controllers of Apache Kafka.
func vote(c *Controller, _ context.Context, from access.Caller, req *kmsg.VoteRequest) (answer, error) {
	return answer{response: c.observers.Vote(from, req)}, nil
}

// Unused reports whether this node leads, alone, a cluster that it has started and that holds nothing
// yet: no topic, no ACL and no broker in service.
func (c *Controller) Unused() bool { return c.observers.Unused() }

// WaitingBrokers returns the ids of the registered brokers that cannot follow the log of this
// active controller, because they have records that it lacks.
func (c *Controller) WaitingBrokers() (ids []int32) { return c.observers.WaitingBrokers() }

// BrokersAhead returns the brokers, registered or not, that keep fetching from a position which this node's log does not
// have. On a standby, that may only mean that the node lags.
func (c *Controller) BrokersAhead() []report.BrokerAhead { return c.observers.BrokersAhead() }

// ShownLogs returns the positions of the running brokers that get no records from this active controller.
func (c *Controller) ShownLogs() []report.ShownLog { return c.observers.ShownLogs() }

// ServedBrokers returns the brokers that have followed this quorum since its voters started. They cannot reveal a loss of metadata.
func (c *Controller) ServedBrokers() []int32 { return c.observers.ServedBrokers() }

// RecordServed takes the ServedBrokers of the active controller, so that they outlast a failover.
func (c *Controller) RecordServed(ids []int32) { c.observers.RecordServed(ids...) }
