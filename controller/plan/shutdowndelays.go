package plan

// This file holds back a controlled shutdown for the policy max.shutdown.delay, which Kafka does not have.
// View.DelayShutdown decides. The broker stays in service meanwhile, and repeats its request with each heartbeat.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
)

// delayStoreInterval is how often the time that a broker has waited is stored. If the clock of the next active controller is
// behind, the delay grows by at most this and the duration of the failover.
const delayStoreInterval = 5 * time.Second

// delayedShutdown returns the result of a heartbeat whose request to shut down has to wait. It returns false for any other.
func (v *View) delayedShutdown(req *kmsg.BrokerHeartbeatRequest) (_ Result, delayed bool) {
	if !req.WantShutdown || req.WantFence || v.DelayShutdown == nil {
		return Result{}, false
	}
	b, refusal := v.checkHeartbeat(req)
	if refusal != nil || !b.Active() { // A controlled shutdown that has begun cannot be cancelled.
		return Result{}, false
	}
	delay, delayed := v.DelayShutdown(v.Image, b)
	if !delayed {
		return Result{}, false
	}

	staying := *req
	staying.WantShutdown = false
	result := heartbeat(v, &staying, image.Place{})

	stored, isStored := goals.ShutdownDelayOf(v.Image, b)
	if !isStored || delay.Waited-stored.Waited >= delayStoreInterval {
		result.Records = append(result.Records, delay.Record(b.ID))
	}
	return result, true
}

// joinsWhileDelayed reports whether a broker whose shutdown is delayed would join the ISR of a partition. Once a broker has
// asked to shut down, it stops fetching a partition whenever it finds itself outside the ISR, and it does not start again.
// As a member it would then block writes with acks=all until its leader drops it.
func (v *View) joinsWhileDelayed(p *image.Partition, broker int32) bool {
	if p.InISR(broker) || goals.MaxShutdownDelay.In(v.Image) == 0 {
		return false
	}
	b, registered := v.Image.Broker(broker)
	if !registered {
		return false
	}
	_, delayed := goals.ShutdownDelayOf(v.Image, b)
	return delayed
}
