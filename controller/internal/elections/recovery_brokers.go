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
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/report"
	"yakt/records/collections"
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
	if a := r.access[b.ID]; a != nil && a.isExcused() {
		status.Askable = false
	}
	return status
}

// observeBrokers updates what the term knows about the brokers of an image.
func (r *Recovery) observeBrokers(img *image.Image, now time.Time) {
	for b := range img.Brokers() {
		status := r.cfg.Describe(b, now)
		reach := r.cfg.Collector.ReachabilityIn(img, b.ID)
		r.observeBroker(img, b, status, reach, now)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.access, func(id int32, _ *reachability) bool {
		_, registered := img.Broker(id)
		return !registered
	})
}

func (r *Recovery) observeBroker(img *image.Image, b *image.Broker, status report.BrokerStatus, reach brokerinfo.Reachability, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.access[b.ID] == nil {
		r.access[b.ID] = new(reachability)
	}
	r.access[b.ID].observe(img, b, status, reach, now)
}

// accessErrors says for each broker that cannot be asked in full why that is. Fenced brokers are included, since their logs matter
// most in an outage. The caller holds mu.
func (r *Recovery) accessErrors(img *image.Image) (reasons map[int32]string) {
	if img.NumBrokers() < 2 {
		return nil // No logs will ever be compared.
	}
	for b := range img.Brokers() {
		if replicas, _ := img.NumReplicas(b.ID); replicas == 0 || b.Manual() {
			continue
		}
		if err := r.cfg.CanAsk(b); err != nil {
			collections.Put(&reasons, b.ID, err.Error())
		} else if a := r.access[b.ID]; a != nil && a.reportedErr() != nil {
			collections.Put(&reasons, b.ID, a.reportedErr().Error())
		}
	}
	return reasons
}
