package elections

// This file keeps the time of the marks on brokers that have left an ISR (plan/elr_recentisr.go). Like the other timers, it lives
// in memory, so a new active controller starts it again. The time in which all controllers are down does not count.

import (
	"yakt/controller/internal/stored"
	"yakt/controller/plan"
)

// departureSessions is the number of session timeouts for which a departure is recent. Brokers that die together are fenced
// within one session of each other, and the second session is a margin.
const departureSessions = 2

// observeDepartures notes since when the term knows each departure.
func (r *Recovery) observeDepartures(v *plan.View) {
	seenAt := map[stored.Departure]uptime{}
	for _, d := range stored.Departures(v.Image) {
		since, isKnown := r.departures[d]
		if !isKnown {
			since = r.uptime
		}
		seenAt[d] = since
	}
	r.departures = seenAt
}

// expiredDepartures returns those that are no longer recent.
func (r *Recovery) expiredDepartures(v *plan.View) (expired []stored.Departure) {
	for d, since := range r.departures {
		if r.uptime-since >= departureSessions*v.Settings.SessionTimeout {
			expired = append(expired, d)
		}
	}
	if len(expired) > 0 && r.mayHaveDeadLeader(v) {
		return nil
	}
	return expired
}

// mayHaveDeadLeader reports whether an active broker sends no heartbeats. Its partitions may have lost their leader already,
// which the metadata shows only after its fencing. The controller can postpone that for longer than a session.
func (r *Recovery) mayHaveDeadLeader(v *plan.View) bool {
	for b := range v.Image.Brokers() {
		if b.Active() && !b.Manual() && !r.cfg.Describe(b, v.Now).SendsHeartbeats() {
			return true
		}
	}
	return false
}
