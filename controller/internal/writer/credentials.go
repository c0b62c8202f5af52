package writer

// This file shields the brokers from KAFKA-20774. A broker applies all records that it has fetched together as one delta.
// If a delta removes the last SCRAM credential of a mechanism, the broker can also lose the credentials that this delta adds,
// and those users cannot log in after its restart. A broker begins a new delta at each BeginTransaction.

import (
	"errors"
	"slices"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// errNeedsOwnDelta keeps the records for which needsOwnDelta holds out of a round's batch.
var errNeedsOwnDelta = errors.New("the change needs a metadata transaction")

// changesCredentials looks only at the first record, because a plan puts credentials before any other records.
func changesCredentials(recs []records.Record) bool {
	if len(recs) == 0 {
		return false
	}
	_, adds := recs[0].(*records.UserScramCredential)
	return adds || plan.RemovesCredential(recs[0])
}

// needsOwnDelta reports whether the records of an operation must be a metadata transaction, however small they are.
func needsOwnDelta(before *image.Image, recs []records.Record) bool {
	if !changesCredentials(recs) || !before.MetadataVersion().HasTransactions() {
		return false
	}
	// A removal must not share a delta with the earlier credentials.
	if slices.ContainsFunc(recs, plan.RemovesCredential) {
		return true
	}
	// Nor must plan.RewriteCredentials share one with a removal: the broker that needs it has no credential left.
	if first, _ := recs[0].(*records.UserScramCredential); before.HasCredential(first) {
		return true
	}
	// EndTransaction ends no delta, so the first credential of a mechanism could share one with the removal of the last.
	return plan.AddsToEmptyMechanism(before, recs)
}

// postponeRemovals turns a request that replaces all users of a mechanism with others into two steps, of which the second
// removes the old users. No transaction could separate the records of one step. It returns any other result as it is.
func postponeRemovals(before *image.Image, result plan.Result) plan.Result {
	if result.Indivisible || !changesCredentials(result.Records) || !before.MetadataVersion().HasTransactions() {
		return result
	}

	var additions []records.Record
	var removals []*records.RemoveUserScramCredential
	getsCredential := map[string]bool{}
	for _, r := range result.Records {
		switch r := r.(type) {
		case *records.RemoveUserScramCredential:
			removals = append(removals, r)
		case *records.UserScramCredential:
			additions = append(additions, r)
			getsCredential[r.Name] = true
		}
	}
	// The change of one user stays atomic, or a failover could leave an old password valid.
	splitsUser := slices.ContainsFunc(removals, func(r *records.RemoveUserScramCredential) bool { return getsCredential[r.Name] })
	if len(removals) == 0 || splitsUser || !plan.AddsToEmptyMechanism(before, result.Records) {
		return result
	}

	response := result.Response // If the closure captured result, each operation would allocate one.
	removeOldUsers := func(v *plan.View) plan.Result {
		last := plan.Result{Response: response}
		for _, r := range removals {
			// Another request may have removed it between the steps.
			if _, exists := v.Image.ScramCredential(r.Name, r.Mechanism); exists {
				last.Records = append(last.Records, r)
			}
		}
		last.Records = v.WithEndedClaims(last.Records)
		return last
	}
	return plan.Result{Response: response, Records: additions, Rest: removeOldUsers}
}

// warnOfUnshieldedRemoval logs the removal of a credential that could not be a transaction.
func (w *Writer) warnOfUnshieldedRemoval(op *Operation, recs []records.Record) {
	if changesCredentials(recs) && slices.ContainsFunc(recs, plan.RemovesCredential) {
		w.cfg.Logger.Warn("a SCRAM credential is deleted, so a restarted broker can forget other users (KAFKA-20774)", "operation", op,
			"advice", "raise metadata.version to 3.6-IV1 or later before the next deletion; if a login fails, set its password again")
	}
}
