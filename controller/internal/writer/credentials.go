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

// changesCredentials looks only at the first record, because a change of credentials has no other records.
func changesCredentials(recs []records.Record) bool {
	if len(recs) == 0 {
		return false
	}
	_, adds := recs[0].(*records.UserScramCredential)
	return adds || removesCredential(recs[0])
}

func removesCredential(r records.Record) bool {
	_, removes := r.(*records.RemoveUserScramCredential)
	return removes
}

// needsOwnDelta reports whether the records of an operation must be a metadata transaction, however small they are.
func needsOwnDelta(before *image.Image, recs []records.Record) bool {
	if !changesCredentials(recs) || !before.MetadataVersion().HasTransactions() {
		return false
	}
	// A removal must not share a delta with the earlier credentials.
	if slices.ContainsFunc(recs, removesCredential) {
		return true
	}
	// Nor must plan.RewriteCredentials share one with a removal: the broker that needs it has no credential left.
	if first, _ := recs[0].(*records.UserScramCredential); before.HasCredential(first) {
		return true
	}
	// EndTransaction ends no delta, so the first credential of a mechanism could share one with the removal of the last.
	return addsToEmptyMechanism(before, recs)
}

// credentialID names the credential of a user for one mechanism.
type credentialID struct {
	user      string
	mechanism int8
}

// addsToEmptyMechanism reports whether some records add a credential of a mechanism that has none, apart from those that the
// records remove.
func addsToEmptyMechanism(before *image.Image, recs []records.Record) bool {
	removed := map[credentialID]bool{}
	mayBeEmpty := map[int8]bool{}
	for _, r := range recs {
		switch r := r.(type) {
		case *records.RemoveUserScramCredential:
			removed[credentialID{r.Name, r.Mechanism}] = true
		case *records.UserScramCredential:
			mayBeEmpty[r.Mechanism] = true
		}
	}

	for stored := range before.ScramCredentials() {
		if !removed[credentialID{stored.User, stored.Mechanism}] {
			delete(mayBeEmpty, stored.Mechanism)
		}
		if len(mayBeEmpty) == 0 {
			break
		}
	}
	return len(mayBeEmpty) > 0
}

// postponeRemovals turns a request that replaces all users of a mechanism with others into two steps, of which the second
// removes the old users. No transaction could separate the records of one step. It returns any other result as it is.
func postponeRemovals(before *image.Image, result plan.Result) plan.Result {
	if !changesCredentials(result.Records) || !before.MetadataVersion().HasTransactions() {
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
	if len(removals) == 0 || splitsUser || !addsToEmptyMechanism(before, result.Records) {
		return result
	}

	removeOldUsers := func(v *plan.View) plan.Result {
		last := plan.Result{Response: result.Response}
		for _, r := range removals {
			// Another request may have removed it between the steps.
			if _, exists := v.Image.ScramCredential(r.Name, r.Mechanism); exists {
				last.Records = append(last.Records, r)
			}
		}
		return last
	}
	return plan.Result{Response: result.Response, Records: additions, Rest: removeOldUsers}
}

// warnOfUnshieldedRemoval logs the removal of a credential that could not be a transaction.
func (w *Writer) warnOfUnshieldedRemoval(op *Operation, recs []records.Record) {
	if changesCredentials(recs) && slices.ContainsFunc(recs, removesCredential) {
		w.cfg.Logger.Warn("a SCRAM credential is deleted, so a restarted broker can forget other users (KAFKA-20774)", "operation", op,
			"advice", "raise metadata.version to 3.6-IV1 or later before the next deletion; if a login fails, set its password again")
	}
}
