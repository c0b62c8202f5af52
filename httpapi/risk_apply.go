package httpapi

// This file judges an apply. Each change has the risks that it would have as a request of its own.

import (
	"slices"

	"yakt/controller"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records"
)

// judgeApply adds the risks to the diff of a preview, and returns all of them.
func (s *Server) judgeApply(r *changeRequest, preview controller.ApplyPreview, diff *api.Diff) (all []risks.Risk) {
	security := securityPlan{Preview: preview.Preview, before: s.viewerBefore(r, preview.Preview)}
	var changesACLs, changesFactors bool
	var created, deleted int
	for i, change := range preview.Diff.Changes {
		found := s.objectRisks(r, security, change)
		if change.AdoptsDifferent {
			found = append(found, risks.OfAdoption())
		}
		if len(found) > 0 {
			diff.Changes[i].Risks = risks.Distinct(found)
			all = append(all, found...)
		}

		changesACLs = changesACLs || len(change.AddedACLs)+len(change.RemovedACLs) > 0
		switch {
		case change.Kind != plan.TopicKind:
		case change.Action == plan.Create:
			created++
		case change.Action == plan.Delete:
			deleted++
		case change.Factor != 0:
			changesFactors = true
		}
	}

	whole := slices.Concat(risks.OfPrune(preview.Diff.OwnedTopics, deleted, created), security.before.hiddenLeftovers(preview.Operation))
	if changesACLs {
		security.Records = aclRecordsOf(preview.Diff)
		whole = append(whole, s.aclRisks(r.ctx, security, nil)...)
	}
	if changesFactors {
		whole = append(whole, risks.OfFactorGoals(preview.Moves)...)
	}
	diff.Risks = risks.Distinct(whole)
	return append(all, whole...)
}

// objectRisks judges the change of one object, apart from ACLs, which affect each other.
func (s *Server) objectRisks(r *changeRequest, security securityPlan, change plan.ObjectChange) []risks.Risk {
	switch {
	case change.Kind == plan.UserKind && len(change.User.Set)+len(change.User.Delete) > 0:
		return s.userRisks(security, change.User)
	case change.Kind == plan.QuotaKind:
		return quotaChangeRisks(security.before, change.Entity, change.Quotas)
	case change.Kind != plan.TopicKind:
		return nil
	case change.Action == plan.Delete:
		return risks.OfTopicDeletion(change.Name)
	case change.Action == plan.Create:
		topic := createTopicBody{Name: change.Name, Configs: configsOfNewTopic(change.Topic.Configs)}
		return s.newTopicRisks(r, topic, int16(change.Factor))
	case len(change.Topic.Configs) > 0 || change.Topic.NumPartitions != nil:
		return s.topicChangeRisks(r, change.Topic)
	}
	return nil
}

// aclRecordsOf returns the records of the ACLs that change. The preview of a mere comparison has none.
func aclRecordsOf(diff *plan.Diff) (recs []records.Record) {
	for _, change := range diff.Changes {
		for _, acl := range change.AddedACLs {
			recs = append(recs, acl)
		}
		for _, acl := range change.RemovedACLs {
			recs = append(recs, &records.RemoveAccessControlEntry{ID: acl.ID})
		}
	}
	return recs
}

// hiddenLeftovers says that an apply keeps what the caller may not describe. It does not tell whether there is any such object.
func (v viewer) hiddenLeftovers(op plan.Apply) []risks.Risk {
	hidesFromPrune := op.Prune && !(v.seesAllGuarantees() && v.seesClusterConditions())
	hidesQuotas := op.Owner != "" && len(op.Quotas) > 0 && !v.seesQuotas()
	if !hidesFromPrune && !hidesQuotas {
		return nil
	}
	return []risks.Risk{risks.Unchecked("whether this owner has further objects to remove", "you may not describe all objects")}
}
