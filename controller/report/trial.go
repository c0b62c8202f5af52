package report

// This file has the types of a trial, in which an operator sees what the policies would do without anything being changed.
// HTTP serves them as they are, and the tags "doc" describe their fields in its OpenAPI document.

import "slices"

// TrialAssumptions says how the cluster of a trial differs from the real one.
type TrialAssumptions struct {
	// Set has other values of policies by name, as people write them. A policy for moves that is off, and is not named
	// here, counts as on.
	Set map[string]string
	// Dead has the brokers that count as dead.
	Dead []int32
}

// PolicyTrial is what the policies would do now, if the countdown of each dead broker had ended.
type PolicyTrial struct {
	Goals   []Goal          `json:"goals" doc:"The drains, disk balancing and demotions that the policies would run, including running ones."`
	Moves   int             `json:"moves" doc:"Replicas that would begin to move."`
	Bytes   int64           `json:"bytes" doc:"The bytes that the moves would copy."`
	Rate    int64           `json:"rate" doc:"The replication throttle per receiving broker, in bytes/s."`
	First   []PlannedMove   `json:"first" doc:"The first 1,000 moves, in the order in which they would start."`
	Blocked NamedPartitions `json:"blocked" doc:"The partitions that a repair could not move."`
	Waits   []Intent        `json:"waits" doc:"The repairs, disk balancing and demotions that would wait, each with the reason."`
	Brokers []BrokerLoad    `json:"brokers" doc:"Each broker's replicas, leaders and bytes, now and after the moves."`
	Notes   []string        `json:"notes" doc:"Remarks on the dry run, such as that partitions would go offline."`
	Offset  int64           `json:"offset" doc:"The dry run used the metadata up to this offset."`
}

// PlannedMove is a replica that would move.
type PlannedMove struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int32  `json:"from" doc:"The broker that would give up the replica."`
	To        int32  `json:"to" doc:"The broker that would get it."`
	Bytes     int64  `json:"bytes" doc:"The bytes to copy, or 0 if that is unknown."`
}

// Visible returns a copy that names only the topics that isVisible accepts. Its totals still count all.
func (t PolicyTrial) Visible(isVisible func(topic string) bool) PolicyTrial {
	moves := append([]PlannedMove{}, t.First...)
	t.First = slices.DeleteFunc(moves, func(move PlannedMove) bool { return !isVisible(move.Topic) })
	t.Blocked = t.Blocked.Visible(isVisible)
	return t
}
