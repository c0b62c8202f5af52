package sim

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerFaults make brokers send requests with outdated facts: an old epoch, an old heartbeat, or
// the id of another process.
var brokerFaults = []fault{
	{"a heartbeat arrives again", time.Second, func(w *world) {
		if b := w.randomBroker(); b.state == brokerRunning {
			req := kmsg.NewBrokerHeartbeatRequest()
			req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = b.id, b.epoch, b.follower.committed-1
			req.WantFence = !b.caughtUp
			if w.chance(0.2) {
				req.BrokerEpoch -= int64(1 + w.rand.IntN(100))
			}
			newConn(w, fmt.Sprintf("stray-%d", w.step)).send(w.randomNode(), &req, nil)
		}
	}},
	{"another process registers the id of a broker", 6 * time.Second, func(w *world) {
		b := w.randomBroker()
		if len(b.dirs.registered) == 0 {
			return
		}
		req := b.registration()
		req.IncarnationID = w.uuid()
		if w.chance(0.3) {
			req.PreviousBrokerEpoch = b.epoch // as after a clean shutdown
		}
		w.tracef("broker %d: process %x registers its id", b.id, req.IncarnationID[:4])
		w.count("broker ids used twice")
		newConn(w, fmt.Sprintf("twin-%d", w.step)).send(w.randomNode(), req, nil)
	}},
}

// reportedEpoch returns the epoch that the broker sends, which is sometimes wrong.
func (b *broker) reportedEpoch() int64 {
	if b.w.inject(wrongEpoch) {
		b.w.count("wrong broker epochs")
		return b.epoch + b.w.rand.Int64N(200) - 150
	}
	return b.epoch
}
