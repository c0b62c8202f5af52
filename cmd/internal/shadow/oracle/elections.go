package oracle

// This file has the rules for elections of offline partitions that no single request shows. YAKt holds some without a
// request, and it withholds others because of an earlier request.

import (
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	ruleUncleanAtOnce = "unclean elections"
	ruleElectsAtOnce  = "an offline partition that can have a leader"
)

// Election is what both controllers have made of an offline partition.
type Election struct {
	Settings *plan.Settings
	Place    image.Place
	// Offline is the partition before YAKt's election.
	Offline image.Partition
	// Apache and YAKt are the resulting states.
	Apache, YAKt *image.Image
	// OnNewDisk says that Apache's leader had moved to a new log directory while the partition was offline.
	OnNewDisk bool
	// UncleanRequested says that an operator has asked for an unclean election.
	UncleanRequested bool
}

// CompareLeaders returns the difference between the leaders of an election, or nil if they are the same.
func CompareLeaders(e Election) []Difference {
	apache := partitionAt(e.Apache, e.Place)
	yakt := partitionAt(e.YAKt, e.Place)
	if apache.Leader == yakt.Leader {
		return nil
	}

	d := Difference{Subject: placeSubject(e.Place), Place: e.Place, Apache: describeLeader(apache), YAKt: describeLeader(yakt)}
	switch {
	case !e.isRight(yakt):
	case e.OnNewDisk:
		d.Rules = []string{ruleNewDisk}
	case apache.HasLeader():
	case slices.Contains(eligibleReplicas(e.Offline), yakt.Leader):
		d.Rules = []string{ruleElectsAtOnce}
	default:
		d.Rules = []string{ruleUncleanAtOnce}
	}
	return []Difference{d}
}

// isRight reports whether YAKt's leader comes from the best group of replicas that has one which can lead.
func (e Election) isRight(result image.Partition) bool {
	canLead := func(broker int32) bool { return canLeadIn(e.YAKt, result, broker) }
	// The election also accepts the directories of new replicas, which were no candidates until then.
	wasCandidate := func(broker int32) bool { return canLead(broker) && !LacksDirectory(e.YAKt, e.Offline, broker) }

	if eligible := eligibleReplicas(e.Offline); slices.ContainsFunc(eligible, wasCandidate) {
		return slices.Contains(eligible, result.Leader) && wasCandidate(result.Leader)
	}
	if !e.UncleanRequested && !AllowsUnclean(e.YAKt, e.Settings, e.Place.Topic) {
		return result.Leader == records.NoLeader
	}
	if slices.ContainsFunc(result.Replicas, wasCandidate) {
		return wasCandidate(result.Leader)
	}
	return result.Leader == records.NoLeader || canLead(result.Leader)
}

func describeLeader(p image.Partition) string {
	if !p.HasLeader() {
		return "no leader"
	}
	return fmt.Sprint("leader ", p.Leader)
}
