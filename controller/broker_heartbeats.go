package controller

// This file admits the requests that brokers send for themselves (KIP-631): heartbeats, changes of an ISR, requests for
// producer ids, and assignments of replicas to directories. It runs on the goroutine of the connection, before the
// writer's queue. Each request is evidence that its broker lives, which package liveness (Controller.brokers) collects.
//
// A broker "waits" if it has committed records that this log lacks, as after a restore from an old backup. It then
// cannot follow the log (docs/design/migration.md#no-broker-halts).

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/writer"
	"yakt/controller/internal/writer/fair"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/controller/report"
)

// confirmationsPerSession is how often in one session timeout a majority must confirm this node as the
// leader, if it is to answer heartbeats at once. So a deposed leader responds for at most a
// tenth of a session.
const confirmationsPerSession = 10

// admitHeartbeat answers a heartbeat that changes nothing, and passes any other one to the writer.
func admitHeartbeat(c *Controller, op writer.Operation) {
	req := op.Request.(*kmsg.BrokerHeartbeatRequest)
	const isHeartbeat = true
	op.Done = c.brokers.TrackRequest(op.Ctx, req.BrokerID, req.BrokerEpoch, isHeartbeat, op.Done)

	term := c.activeTerm.Load()
	resp := c.steadyHeartbeat(op.Ctx, term, req, op.Caller.Host, op.Arrived)
	if resp != nil {
		c.answerOnceConfirmed(term, resp, op.Done)
		return
	}

	if c.refuseUnlessActive(op) {
		return
	}
	op.Source = c.sourceOf(op.Caller, c.shareOf(req))

	// The hold sends later heartbeats of the broker through the writer too, so that they cannot overtake this
	// one. Only the writer releases it, so nothing that could panic stands between these two lines.
	op.Done = c.brokers.Hold(req.BrokerID, req.BrokerEpoch, op.Done)
	c.writer.Submit(&op)
}

// answerOnceConfirmed passes the response to a steady heartbeat to done. It does so at once if a majority has lately
// confirmed this node as the leader of a term, so a deposed leader may respond once more. No broker loses its session
// because of that, see docs/design/broker-liveness.md#steady-heartbeats-need-no-majority.
func (c *Controller) answerOnceConfirmed(term int32, resp *kmsg.BrokerHeartbeatResponse, done func(writer.Outcome)) {
	answer := func(confirmationErr error) {
		if confirmationErr != nil || !c.leads(term) {
			done(writer.Outcome{Err: errNotController})
			return
		}
		c.brokers.AnswerHeartbeat(resp, done)
	}

	// A deposed leader that went on responding would keep the broker from the new one, where its session ends. So would one
	// without its lease that let the heartbeat wait.
	if !c.log.Confirmed(c.settings.SessionTimeout/confirmationsPerSession) && c.leads(term) {
		// The heartbeat must not wait in the writer, where fencings come first. Its broker sends no other one meanwhile, so the
		// failure of a rack would cost live brokers their sessions too.
		c.log.Verify(answer)
		return
	}
	answer(nil)
}

// steadyHeartbeat renews the session of a heartbeat's sender. If the heartbeat changes nothing else, it
// returns the response. Otherwise the result is nil, and the writer must decide. term is the active one, or 0.
func (c *Controller) steadyHeartbeat(
	ctx context.Context, term int32, req *kmsg.BrokerHeartbeatRequest, host string, now time.Time,
) *kmsg.BrokerHeartbeatResponse {
	if term == 0 {
		return nil
	}

	broker, ok := c.Image().Broker(req.BrokerID)
	if !ok || broker.Epoch != req.BrokerEpoch {
		// The registration of a waiting broker may be among the lost records. It must be able to stop all the same.
		if req.WantShutdown && c.observers.IsWaiting(req.BrokerID, now) {
			return shutDownNowResponse(req)
		}
		return nil
	}

	held := c.brokers.Heartbeat(ctx, broker, req, host, now)
	if held {
		return nil // An operation in the writer may still change this broker.
	}

	// The image is loaded again, so that it is newer than the last operation that held the broker.
	return plan.SteadyHeartbeat(&plan.View{Image: c.Image(), Sessions: c.brokers}, req)
}

// shutDownNowResponse returns the response that ends the controlled shutdown of a broker at once.
func shutDownNowResponse(req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.IsFenced = true
	resp.ShouldShutdown = true
	return resp
}

// admitBroker passes a request other than a heartbeat to the writer. The request names the epoch of the
// broker that has sent it.
func admitBroker(c *Controller, op writer.Operation) {
	id, epoch, _ := query.BrokerEpochOf(op.Request)
	const isHeartbeat = false
	op.Done = c.brokers.TrackRequest(op.Ctx, id, epoch, isHeartbeat, op.Done)

	// The operator may still continue from a newer log, which would not know of a change for a waiting broker.
	if c.observers.FromWaitingBroker(op.Caller, op.Request, op.Arrived) {
		op.Done(writer.Outcome{Err: errNotController})
		return
	}
	c.submit(op, c.shareOf(op.Request))
}

// admitBrokerRegistration is admitRegistration for a broker. It refuses a new one whose metadata log is ahead, because that
// broker cannot start anyway.
func admitBrokerRegistration(c *Controller, op writer.Operation) {
	id := op.Request.(*kmsg.BrokerRegistrationRequest).BrokerID
	if _, registered := c.Image().Broker(id); !registered && c.Active() {
		if c.observers.IsWaiting(id, op.Arrived) {
			op.Done(writer.Outcome{Err: errNotAvailable})
			return
		}
		c.observers.RecordNewBroker(id)
	}
	admitRegistration(c, op)
}

// shareOf returns the share of the writer's time for a request that names the epoch of its broker.
// Listeners without authentication cannot tell a broker from any other client, so the right epoch is
// enough for the brokers' share.
func (c *Controller) shareOf(req kmsg.Request) fair.Share {
	id, epoch, _ := query.BrokerEpochOf(req)
	broker, ok := c.Image().Broker(id)
	if !ok || broker.Epoch != epoch {
		return writer.ShareJoining
	}
	return writer.ShareBrokers
}

// recordRefusal takes the refusal of any request, and remembers it for RefusedBrokers if it shuts a broker
// out of the cluster. That is the case for a registration, and for a broker's Fetch of the metadata log.
func (c *Controller) recordRefusal(from access.Caller, req kmsg.Request, refusal *plan.Refusal) {
	var id int32
	switch req := req.(type) {
	case *kmsg.BrokerRegistrationRequest:
		id = req.BrokerID
	case *kmsg.FetchRequest:
		if !observers.IsKafkaNode(from) {
			return
		}
		id = observers.ReplicaID(req)
	default:
		return
	}

	onlyRedirects := refusal == errNotController || refusal == errNotAvailable
	if !onlyRedirects {
		c.brokers.Refuse(id, from.Host, refusal)
	}
}

// recordOtherCluster counts a Fetch as a refusal of its broker if it names another cluster. Such a broker
// never gets as far as its registration.
func (c *Controller) recordOtherCluster(from access.Caller, req *kmsg.FetchRequest) {
	if req.ClusterID == nil || *req.ClusterID == c.clusterID {
		return
	}

	message := fmt.Sprintf(
		"This is cluster %s, not %.40s; check the controllers' addresses in the broker's properties.", c.clusterID, *req.ClusterID)
	c.recordRefusal(from, req, &plan.Refusal{Err: kerr.InconsistentClusterID, Message: message})
}

// RefusedBrokers returns the brokers that this node has refused lately, unless their id has registered since.
func (c *Controller) RefusedBrokers() (all []report.RefusedBroker) { return c.brokers.RefusedBrokers() }

// HasBrokers reports whether any broker has used this cluster: this process has had a heartbeat, or a
// registration is at or after the offset since. An older one shows nothing: a backup has unfenced brokers too.
func (c *Controller) HasBrokers(since int64) bool {
	for broker := range c.Image().Brokers() {
		if broker.Epoch >= since { // A broker's epoch is the offset of its registration.
			return true
		}
	}
	return c.brokers.HeardAny()
}

// BrokerStatuses returns, for each registered broker, whether it serves and what shows that. It returns
// nil unless this node is the active controller.
func (c *Controller) BrokerStatuses() map[int32]report.BrokerStatus {
	if !c.Active() {
		return nil
	}

	now := c.clock()
	img := c.Image()
	hasNewReplicas := report.BrokersWithNewReplicas(img)
	statuses := map[int32]report.BrokerStatus{}
	for broker := range img.Brokers() {
		status := c.brokers.Describe(broker, now)
		status.NewDirectory = hasNewReplicas[broker.ID] && status.FailedDirs == 0
		statuses[broker.ID] = status
	}
	return statuses
}

// brokersWithFailedDirs returns the brokers whose heartbeats report a failed log directory.
func (c *Controller) brokersWithFailedDirs() map[int32]bool {
	failed := map[int32]bool{}
	for broker := range c.Image().Brokers() {
		if c.brokers.AnyDirectoryFailed(broker.ID, broker.Epoch) {
			failed[broker.ID] = true
		}
	}
	return failed
}
