package rehearsal

// This file tells an operator before the migration which protection the topics will have after it.

import "yakt/httpapi"

// checkGuarantee notes how many topics will be outside the guarantee, and why.
func (r *Report) checkGuarantee() {
	if r.image == nil {
		return
	}

	var facts httpapi.Facts
	facts.LeaderID = r.quorum.Leader
	if r.hasUsableSettings() {
		facts.SuccessorElections = r.settings.applied.Elections()
	}
	if outlook := facts.GuaranteeOutlook(r.image); outlook != "" {
		r.addNote("%s", outlook)
	}
}
