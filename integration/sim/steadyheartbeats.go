package sim

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/sim/invariant"
)

// checkUnconfirmed checks a response that waited neither for the writer nor for a majority. Only
// the heartbeat of a broker whose state stays the same may get one. It may come from a deposed
// leader, but only for a tenth of a session after the next election. So the broker reaches the next
// leader in time.
func (w *world) checkUnconfirmed(k *call, resp kmsg.Response) {
	w.count("responses without a majority")
	img := k.node.ctl.Image()
	h, ok := k.request.(*kmsg.BrokerHeartbeatRequest)
	if ok {
		r := resp.(*kmsg.BrokerHeartbeatResponse)
		b, registered := img.Broker(h.BrokerID)
		ok = registered && b.Epoch == h.BrokerEpoch && b.Fenced == r.IsFenced && r.ErrorCode == 0 && !r.ShouldShutdown
	}
	if !ok {
		violate(invariant.OnlySteadyHeartbeatsSkipTheMajority,
			"node %d answers %v at once with %s; expected that for heartbeats that change nothing",
			k.node.id, k, describeResponse(resp))
	}
	for i := len(w.elections) - 1; i >= 0 && w.elections[i].term > img.Epoch(); i-- {
		if e := w.elections[i]; w.now-e.at > w.pace.session/10 {
			violate(invariant.DeposedLeadersFallSilent,
				"node %d answers %v from epoch %d, %v after node %d won epoch %d; expected at most %v",
				k.node.id, k, img.Epoch(), w.now-e.at, w.leaders[e.term], e.term, w.pace.session/10)
		}
	}
}
