// Package risks judges what a change would do to a cluster. Its rules are pure functions of the state before and after.
//
// The active controller applies them to each request with validateOnly, and the commands print the result.
//
// A risk never refuses a request. It is the commands that ask for --yes.
package risks

import (
	"fmt"
	"slices"

	"yakt/records/text/printed"
)

// A Code names a kind of risk. Programs may rely on it, but must expect new ones.
type Code string

// NotChecked says that a check lacked its facts, or that the caller may not see them.
const NotChecked Code = "NOT_CHECKED"

// A Risk is a consequence of a change that its author should know beforehand.
type Risk struct {
	Code    Code   `json:"code" doc:"A stable name for the kind of risk. Later releases may add codes."`
	Message string `json:"message" doc:"The consequence, for people. Its wording may change."`
	// NeedsConsent must not become true for further changes: scripts that lack --yes would stop working.
	NeedsConsent bool `json:"needsConsent" doc:"True if the commands need --yes for this risk. Otherwise it is a warning."`
}

// danger returns a risk that needs consent.
func danger(code Code, format string, args ...any) Risk {
	return Risk{Code: code, Message: fmt.Sprintf(format, args...), NeedsConsent: true}
}

// warning returns a risk that needs no consent.
func warning(code Code, format string, args ...any) Risk {
	return Risk{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Unchecked returns the warning that a check was left out, so that a short list is not taken for a safe change.
func Unchecked(subject, reason string) Risk {
	return warning(NotChecked, "%s could not be checked, because %s", subject, reason)
}

// Distinct returns the risks in their order, without repetitions. The result is never nil.
func Distinct(lists ...[]Risk) []Risk {
	distinct := []Risk{}
	seen := map[Risk]bool{}
	for _, risk := range slices.Concat(lists...) {
		if !seen[risk] {
			seen[risk] = true
			distinct = append(distinct, risk)
		}
	}
	return distinct
}

// firstOfEachCode keeps a limited number of distinct risks with each code. The last of them counts the rest.
func firstOfEachCode(all []Risk, limit int) (kept []Risk) {
	counts := map[Code]int{}
	lastKept := map[Code]int{}
	for _, risk := range Distinct(all) {
		counts[risk.Code]++
		if counts[risk.Code] <= limit {
			lastKept[risk.Code] = len(kept)
			kept = append(kept, risk)
		}
	}

	for code, count := range counts {
		if count > limit {
			kept[lastKept[code]].Message += " (" + printed.AndMore(count-limit) + " of this kind)"
		}
	}
	return kept
}
