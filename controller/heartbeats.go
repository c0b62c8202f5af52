package controller

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// confirmations is the number of times in a session that a majority must confirm the leader of a
// steady heartbeat. So a deposed leader responds for at most a tenth of a session.
const confirmations = 10

// admitHeartbeat answers a heartbeat that changes nothing, and passes any other one to the writer.
func admitHeartbeat(c *Controller, op writer.Operation) {
	req := op.Request.(*kmsg.BrokerHeartbeatRequest)
	op.Done = c.watchRequest(op.Ctx, req, op.Done)
	c.noteHeartbeat(op.Ctx, req, op.Arrived)
	if resp := c.steadyHeartbeat(req, op.Caller.Host, op.Arrived); resp != nil {
		op.Done(writer.Outcome{Response: resp})
		return
	}
	if c.refuseUnlessActive(op) {
		return
	}
	c.sessions.hold(req.BrokerID)
	done := op.Done
	op.Done = func(o writer.Outcome) {
		c.sessions.release(req.BrokerID)
		if c.probeBroker != nil {
			c.examineSoon(req.BrokerID) // it may be unfenced now
		}
		done(o)
	}
	c.submit(op, c.shareOf(req))
}

// steadyHeartbeat notes a heartbeat. If it changes nothing, the response is returned at once.
// Otherwise the result is nil, and the writer must decide.
//
// The response waits neither for the writer nor for a majority, so a deposed leader may give it
// once more. No broker loses its session because of that, see
// docs/decisions/0016-steady-heartbeats-need-no-majority.md.
func (c *Controller) steadyHeartbeat(
	req *kmsg.BrokerHeartbeatRequest, host string, now time.Time,
) *kmsg.BrokerHeartbeatResponse {
	term := c.activeTerm.Load()
	b, ok := c.Image().Broker(req.BrokerID)
	waits := term != 0 && c.observers.IsWaiting(req.BrokerID, now)
	if term == 0 || !ok || b.Epoch != req.BrokerEpoch {
		if waits && req.WantShutdown { // its registration is among the lost records
			return letStop(req)
		}
		return nil
	}
	offset := req.CurrentMetadataOffset
	if waits { // it will never see that another broker stops, so that one does not wait for it
		offset = math.MaxInt64
	}
	held := c.sessions.touch(b.ID, b.Epoch, offset, host, now)
	if len(req.OfflineLogDirs) > 0 {
		c.sessions.noteFailed(b.ID, b.Epoch, req.OfflineLogDirs)
	}
	if held || !c.log.Confirmed(c.sessions.timeout/confirmations) || !c.leads(term) {
		return nil
	}
	// This image is newer than the last operation that held the broker.
	return plan.SteadyHeartbeat(&plan.View{Image: c.Image(), Sessions: c.sessions}, req)
}

// letStop returns the response that ends the controlled shutdown of a broker at once.
func letStop(req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.IsFenced, resp.ShouldShutdown = true, true
	return resp
}
