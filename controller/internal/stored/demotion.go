package stored

// This file has the demotion by the policy demote.after. An older release ignores it, and lets the broker lead again.

import "yakt/records"

// Sickness is the evidence on which the policy has demoted a broker.
type Sickness string

const (
	// Stalled means that the broker sent heartbeats, but applied no metadata or left requests about its logs unanswered.
	Stalled Sickness = "stalled"
	// Unreachable means that its followers could not replicate from it, although they could from other leaders.
	Unreachable Sickness = "unreachable"
)

// Symptom describes the evidence, as the end of a sentence that has named the broker.
func (s Sickness) Symptom() string {
	if s == Unreachable {
		return "its followers could not replicate from it"
	}
	return "it sent heartbeats but had stopped working"
}

// Demotion is the demotion of a sick broker.
type Demotion struct {
	Broker int32
	Cause  Sickness
	// HandedOver says that each partition of the broker has had its chance to elect another leader. That can take
	// several steps, which the next active controller continues after a failover.
	HandedOver bool
}

// Record returns the record that stores the demotion.
func (d Demotion) Record() records.Record { return SickBroker.Set(d) }
