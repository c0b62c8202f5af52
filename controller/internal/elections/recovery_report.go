package elections

// This file tells operators what the elections wait for.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// maxListed limits the partitions in a Report, which travels between controllers.
const maxListed = 500

// undecidedElections has the elections that one round has left without a leader. It does not change after that round.
type undecidedElections struct {
	total int
	// listed has the first of them.
	listed []undecidedElection
	// required counts for each broker the elections that wait for its return.
	required map[int32]int
	restored restoredElections
}

type undecidedElection struct {
	at       image.PartitionKey
	election *bestlog.Election
	outcome  bestlog.Outcome
	// deadline is zero if no timer ends the wait.
	deadline time.Time
}

func (all *undecidedElections) add(p bestlog.PendingElection, outcome bestlog.Outcome, deadline time.Time) {
	all.total++
	for _, broker := range p.Election.Indispensable(outcome) {
		collections.Put(&all.required, broker, all.required[broker]+1)
	}
	if len(all.listed) < maxListed {
		all.listed = append(all.listed, undecidedElection{at: p.At, election: p.Election.Clone(), outcome: outcome, deadline: deadline})
	}
}

// Report returns what the elections wait for.
// The caller must not change the lists of awaited brokers, nor the counts of the required ones.
func (r *Recovery) Report() *report.Recoveries {
	r.mu.Lock()
	undecided := r.undecided
	r.mu.Unlock()

	report := &report.Recoveries{Total: undecided.total, Required: undecided.required, Limited: r.cfg.Limit > 0}
	report.Restored = undecided.restored.report
	for _, u := range undecided.listed {
		report.Partitions = append(report.Partitions, u.describe())
	}
	return report
}

// describe says what an election waits for.
func (u undecidedElection) describe() report.Recovery {
	described := report.Recovery{
		TopicID:    u.at.Topic,
		Partition:  u.at.ID,
		Awaited:    u.outcome.Awaited,
		Required:   u.election.Indispensable(u.outcome),
		Until:      u.deadline,
		ForStartup: u.outcome.EndsAt == bestlog.LimitReached && !u.deadline.IsZero(),
		Logs:       u.election.DescribeLogs(),
	}
	obstacle := restoreObstacleOf(u.election, u.outcome)
	described.MayHaveMoved, described.Purged = obstacle == emptyLog, obstacle == purgedLog
	if best := u.election.LeaderWithoutWait(); best != records.NoLeader {
		described.Best = &best
	}
	for _, replica := range u.election.Replicas {
		if replica.Log == nil && !replica.Expected {
			described.Skipped = append(described.Skipped, replica.Broker)
		}
	}
	return described
}
