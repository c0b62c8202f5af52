package report

// This file has the type in which the active controller reports on its automatic preferred leader elections.

// LeaderReturn describes a running broker that lacks some of its leaders. Controllers exchange it as JSON.
type LeaderReturn struct {
	Broker int32 `json:"broker"`
	// Preferred counts the partitions whose preferred leader it is, and Away those of them that another broker leads.
	Preferred int `json:"preferred"`
	Away      int `json:"away"`
	// Wait says in whole sentences what they wait for, and names no topic. It is empty while they return.
	Wait string `json:"wait,omitempty"`
	// Overdue says that the timer has asked for some of them long ago, although the broker was in their ISRs.
	Overdue bool `json:"overdue,omitempty"`
}
