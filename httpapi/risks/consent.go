package risks

// This file has the risks of an apply as a whole, and says which risks a request for one accepts.

import (
	"slices"

	"yakt/controller/report"
	"yakt/records/text/printed"
)

const (
	// AdoptedObjectDiffers says that an owner changes an object that it did not have before, so somebody else may rely on it.
	AdoptedObjectDiffers Code = "ADOPTED_OBJECT_DIFFERS"
	// ReplicasMove says that the balancer copies or drops replicas, for new replication factors.
	ReplicasMove Code = "REPLICAS_MOVE"
	// ManyTopicsPruned says that a prune looks like a missing file or a renamed topic.
	ManyTopicsPruned Code = "MANY_TOPICS_PRUNED"
)

// Lockouts returns the codes that an apply must name to accept them. A pipeline that accepts everything could otherwise cut off
// the cluster, or its own way to repair it.
func Lockouts() []Code { return []Code{CallerLockedOut, BrokersLockedOut, ControllersLockedOut} }

// OfAdoption returns the risk of a change to an object that the owner has not listed before.
func OfAdoption() Risk {
	return danger(AdoptedObjectDiffers, "it exists with other values, and this owner has not listed it before, so somebody else may rely on those")
}

// OfPrune judges a prune by the numbers of topics that the owner has, and that the apply deletes and creates.
func OfPrune(owned, deleted, created int) []Risk {
	switch {
	case deleted*2 > owned:
		return []Risk{danger(ManyTopicsPruned, "this deletes %d of the owner's %d topics; check that no file is missing", deleted, owned)}
	case deleted > 0 && created > 0:
		return []Risk{danger(ManyTopicsPruned, "this deletes topics and creates others; a topic that is renamed loses all its records")}
	}
	return nil
}

// OfFactorGoals judges the new replication factors of an apply, by the balancer's preview. That is nil if the caller may not have one.
func OfFactorGoals(preview *report.Preview) []Risk {
	if preview == nil {
		return []Risk{
			danger(ReplicasMove, "the balancer copies or drops replicas for the new replication factors"),
			Unchecked("whether the brokers can reach those factors", "that needs ALTER and ALTER_CONFIGS"),
		}
	}

	var found []Risk
	if preview.Moves+preview.Drops > 0 {
		found = append(found, danger(ReplicasMove, "with the new replication factors, the balancer copies %s and drops %d",
			printed.Amount(preview.Moves, "replica"), preview.Drops))
	}
	for _, note := range preview.Notes {
		found = append(found, warning(ReplicasMove, "%s", note))
	}
	return found
}

// Consent is what the author of an apply has agreed to.
type Consent struct {
	// Codes are the risks that are accepted by name.
	Codes []Code
	// Yes accepts the ordinary risks.
	Yes bool
	// SawPrunedTopics says that the request names each topic that it deletes, or is tied to a diff that does.
	SawPrunedTopics bool
}

// Lacks returns the sorted codes of those risks that need more consent. The result is never nil.
func (c Consent) Lacks(all []Risk) []Code {
	lacking := []Code{}
	for _, risk := range all {
		if !c.covers(risk) {
			lacking = append(lacking, risk.Code)
		}
	}
	slices.Sort(lacking)
	return slices.Compact(lacking)
}

func (c Consent) covers(risk Risk) bool {
	switch {
	case risk.Code == ManyTopicsPruned:
		return c.SawPrunedTopics // A code that stands in a pipeline for good would accept each later accident too.
	case slices.Contains(c.Codes, risk.Code):
		return true
	case slices.Contains(Lockouts(), risk.Code):
		return false
	}
	return c.Yes || !risk.NeedsConsent
}
