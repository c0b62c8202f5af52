package controller

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/fair"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/query"
)

// confirmationsPerSession is the number of times in a session that a majority must confirm the leader of a
// steady heartbeat. So a deposed leader responds for at most a tenth of a session.
const confirmationsPerSession = 10

// admitHeartbeat answers a heartbeat that changes nothing, and passes any other one to the writer.
func admitHeartbeat(c *Controller, op writer.Operation) {
	req := op.Request.(*kmsg.BrokerHeartbeatRequest)
	op.Done = c.brokers.TrackRequest(op.Ctx, req.BrokerID, req.BrokerEpoch, true, op.Done)
	if resp := c.steadyHeartbeat(op.Ctx, req, op.Caller.Host, op.Arrived); resp != nil {
		op.Done(writer.Outcome{Response: resp})
		return
	}
	if c.refuseUnlessActive(op) {
		return
	}
	op.Source = c.sourceOf(op.Caller, c.shareOf(req))

	// Only the writer releases the hold, so nothing that could panic stands between these two lines.
	op.Done = c.brokers.Hold(req.BrokerID, op.Done)
	c.writer.Submit(&op)
}

// steadyHeartbeat notes a heartbeat. If it changes nothing, the response is returned at once.
// Otherwise the result is nil, and the writer must decide.
//
// The response waits neither for the writer nor for a majority, so a deposed leader may give it
// once more. No broker loses its session because of that, see
// docs/decisions/0016-steady-heartbeats-need-no-majority.md.
func (c *Controller) steadyHeartbeat(
	ctx context.Context, req *kmsg.BrokerHeartbeatRequest, host string, now time.Time,
) *kmsg.BrokerHeartbeatResponse {
	term := c.activeTerm.Load()
	if term == 0 {
		return nil
	}
	b, ok := c.Image().Broker(req.BrokerID)
	if !ok || b.Epoch != req.BrokerEpoch {
		if req.WantShutdown && c.observers.IsWaiting(req.BrokerID, now) { // its registration is among the lost records
			return shutDownNowResponse(req)
		}
		return nil
	}
	held := c.brokers.Heartbeat(ctx, b, req, host, now)
	if held || !c.log.Confirmed(c.settings.SessionTimeout/confirmationsPerSession) || !c.leads(term) {
		return nil
	}
	// This image is newer than the last operation that held the broker.
	return plan.SteadyHeartbeat(&plan.View{Image: c.Image(), Sessions: c.brokers}, req)
}

// shutDownNowResponse returns the response that ends the controlled shutdown of a broker at once.
func shutDownNowResponse(req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.IsFenced, resp.ShouldShutdown = true, true
	return resp
}

// admitBroker admits a request that names the epoch of its broker.
func admitBroker(c *Controller, op writer.Operation) {
	id, epoch := brokerEpochOf(op.Request)
	op.Done = c.brokers.TrackRequest(op.Ctx, id, epoch, false, op.Done)
	if c.observers.FromWaitingBroker(op.Request, op.Arrived) {
		op.Done(writer.Outcome{Err: errNotController})
		return
	}
	c.submit(op, c.shareOf(op.Request))
}

// shareOf returns the share of a request that names the epoch of its broker. Listeners without
// authentication cannot tell a broker from any other client, so the right epoch is enough.
func (c *Controller) shareOf(req kmsg.Request) fair.Share {
	id, epoch := brokerEpochOf(req)
	if b, ok := c.Image().Broker(id); !ok || b.Epoch != epoch {
		return writer.ShareJoining
	}
	return writer.ShareBrokers
}

// brokerEpochOf returns the broker and the epoch that a request names as its sender.
func brokerEpochOf(req kmsg.Request) (id int32, epoch int64) {
	switch r := req.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		return r.BrokerID, r.BrokerEpoch
	case *kmsg.AlterPartitionRequest:
		return r.BrokerID, r.BrokerEpoch
	case *kmsg.AllocateProducerIDsRequest:
		return r.BrokerID, r.BrokerEpoch
	case *kmsg.AssignReplicasToDirsRequest:
		return r.BrokerID, r.BrokerEpoch
	}
	panic("controller: " + kmsg.NameForKey(req.Key()) + " names no broker epoch")
}

// noteRefusal takes the refusal of any request, and keeps those that shut a broker out.
func (c *Controller) noteRefusal(from access.Caller, req kmsg.Request, refusal *plan.Refusal) {
	var id int32
	switch req := req.(type) {
	case *kmsg.BrokerRegistrationRequest:
		id = req.BrokerID
	case *kmsg.FetchRequest:
		if id = observers.ReplicaID(req); !observers.IsKafkaNode(from) {
			return
		}
	default:
		return
	}
	if refusal == errNotController || refusal == errNotAvailable {
		return
	}
	c.brokers.Refuse(id, from.Host, refusal)
}

// noteOtherCluster notes a Fetch that names another cluster. Such a broker never gets as far as its registration.
func (c *Controller) noteOtherCluster(from access.Caller, req *kmsg.FetchRequest) {
	if req.ClusterID != nil && *req.ClusterID != c.clusterID {
		c.noteRefusal(from, req, &plan.Refusal{Err: kerr.InconsistentClusterID, Message: fmt.Sprintf(
			"This is cluster %s, not %.40s; connect the broker to its own controllers.", c.clusterID, *req.ClusterID)})
	}
}

// RefusedBrokers returns those that this node has refused lately, unless their id has registered since.
func (c *Controller) RefusedBrokers() (all []query.RefusedBroker) { return c.brokers.RefusedBrokers() }

// HasBrokers reports whether this process has had a heartbeat, or a broker has registered at this offset or
// later. An older registration shows nothing: a backup has unfenced brokers too.
func (c *Controller) HasBrokers(since int64) bool {
	for b := range c.Image().Brokers() {
		if b.Epoch >= since {
			return true
		}
	}
	return c.brokers.HeardAny()
}

// BrokerAccounts returns the account of each registered broker, or nil unless this node is the
// active controller.
func (c *Controller) BrokerAccounts() map[int32]query.Account {
	if !c.Active() {
		return nil
	}
	all, now := map[int32]query.Account{}, c.clock()
	for b := range c.Image().Brokers() {
		all[b.ID] = c.brokers.Describe(b, now)
	}
	return all
}

// SilentBrokers returns true for the brokers that the image takes for active, although they do not
// serve or are unknown. BrokerAccounts has the reasons.
func (c *Controller) SilentBrokers() map[int32]bool {
	silent, now := map[int32]bool{}, c.clock()
	for b := range c.Image().Brokers() {
		silent[b.ID] = b.Active() && !c.brokers.Condition(b, now).Serves()
	}
	return silent
}
