package elections

// This file says what an election may expect of each broker. A required replica is always awaited. Any other gets the timeout,
// unless it is known that no answer will come, so that a topic with unclean elections does not stay offline for nothing:
//   - The broker is a dummy, or the controller has no credentials for it.
//   - This term has never reached it, although it has served for a minute (recovery_reachability.go).
//   - It keeps refusing the requests of this outage (recovery_logrequests.go).

import (
	"maps"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
)

// Status says what an election may expect of a broker, without the evidence that a term gathers.
func (cfg *RecoveryConfig) Status(b *image.Broker, now time.Time) bestlog.BrokerStatus {
	return bestlog.BrokerStatus{
		Runs:    cfg.Describe(b, now).MayRun(),
		Askable: !b.Manual() && cfg.CanAsk(b) == nil,
	}
}

// Status says what an election may expect of a broker.
func (r *Recovery) Status(b *image.Broker, now time.Time) bestlog.BrokerStatus {
	status := r.cfg.Status(b, now)

	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.access[b.ID]; a != nil && a.isExcused {
		status.Askable = false
	}
	return status
}

// observeBrokers updates what the term knows about the brokers of an image.
func (r *Recovery) observeBrokers(img *image.Image, now time.Time) {
	for b := range img.Brokers() {
		r.observeBroker(img, b, now)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.access, func(id int32, _ *reachability) bool {
		_, registered := img.Broker(id)
		return !registered
	})
}

func (r *Recovery) observeBroker(img *image.Image, b *image.Broker, now time.Time) {
	isCalm := r.cfg.Describe(b, now).Condition.Serves() && img.NumLeaderlessOfBroker(b.ID) == 0
	access := r.cfg.AccessTo(b.ID)
	reach := r.cfg.Collector.ReachabilityIn(img, b.ID)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.access[b.ID] == nil {
		r.access[b.ID] = new(reachability)
	}
	r.access[b.ID].observe(b, isCalm, access, reach, now)
}
