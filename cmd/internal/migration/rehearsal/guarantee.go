package rehearsal

// This file tells an operator before the migration which protection the topics will have after it.

import (
	"yakt/controller/plan"
	"yakt/httpapi/health"
)

// checkGuarantee records how many topics will be outside the guarantee and why, and how many replicas new topics will get.
func (r *Report) checkGuarantee() {
	if r.image == nil {
		return
	}

	var facts health.Facts
	facts.LeaderID = r.quorum.Leader
	var properties map[string]string
	if r.hasUsableSettings() {
		properties = r.settings.applied.Properties
		facts.SuccessorElections = r.settings.applied.Elections()
	}
	if outlook := facts.GuaranteeOutlook(r.image); outlook != "" {
		r.addNote("%s", outlook)
	}
	if outlook := plan.DefaultFactorOutlook(r.image, properties); outlook != "" {
		r.addNote("%s", outlook)
	}
}
