package plan

// This file repairs the effect of KAFKA-20774 on a running broker that catches up by a snapshot. It applies the snapshot as one
// delta. If that replaces all users of a mechanism, the broker forgets the new ones, and they cannot log in after its restart.

import (
	"slices"

	"yakt/controller/image"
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
