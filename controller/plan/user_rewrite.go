package plan

// If one delta replaces all users of a mechanism, a broker forgets the new ones, and they cannot log in after its restart (KAFKA-20774).
// This file recognizes such records. It also repairs a running broker that has caught up by a snapshot, which is one delta.

import (
	"slices"

	"yakt/controller/image"
	"yakt/records"
)

// credentialsPerStep keeps a step of RewriteCredentials short.
const credentialsPerStep = 1000

// RewriteCredentials writes each SCRAM credential again, unchanged. Only the controller calls it.
func RewriteCredentials(v *View) Result {
	return rewriteCredentials(v, slices.Collect(v.Image.ScramCredentials()))
}

func rewriteCredentials(v *View, pending []*image.ScramCredential) Result {
	var result Result
	step := min(len(pending), credentialsPerStep)
	for _, earlier := range pending[:step] {
		// A request between the steps may have changed or deleted it, and must not be undone.
		if current, exists := v.Image.ScramCredential(earlier.User, earlier.Mechanism); exists {
			result.Records = append(result.Records, current.Record())
		}
	}
	if step < len(pending) {
		result.Rest = func(v *View) Result { return rewriteCredentials(v, pending[step:]) }
	}
	return result
}

// RemovesCredential reports whether a record removes a SCRAM credential.
func RemovesCredential(r records.Record) bool {
	_, removes := r.(*records.RemoveUserScramCredential)
	return removes
}

// credentialID names the credential of a user for one mechanism.
type credentialID struct {
	user      string
	mechanism int8
}

// AddsToEmptyMechanism reports whether some records add a credential of a mechanism that has none, apart from those that the
// records remove.
func AddsToEmptyMechanism(before *image.Image, recs []records.Record) bool {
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
