package status

// This file prints a long cause only once. One wrong password fails each kind of query to each broker, and several checks list those.

import (
	"fmt"
	"strings"

	"yakt/httpapi/health"
)

// minSharedCause is the length from which on a reference to a cause is easier to read than its repetition.
const minSharedCause = 100

// isLongError reports whether a text is long, and a chain of errors. Figures that two nodes happen to share are no common cause.
func isLongError(text string) bool {
	return len(text) >= minSharedCause && strings.Contains(text, ": ")
}

// printedCauses has the long details of nodes that the reader has seen.
type printedCauses []printedCause

type printedCause struct {
	// code is that of the check.
	code   string
	object health.Object
}

// shorten returns the detail of a check's object, with a reference in the place of a cause that was printed before.
func (all *printedCauses) shorten(code string, object health.Object) string {
	if object.Kind != "broker" && object.Kind != "controller" {
		return object.Detail
	}

	for _, earlier := range *all {
		ownStart, isRepeated := cutSharedEnd(object.Detail, earlier.object.Detail)
		if !isRepeated {
			continue
		}
		reference := fmt.Sprintf("the same cause as for %s %s", earlier.object.Kind, earlier.object.Name)
		if earlier.code != code {
			reference += " in " + earlier.code
		}
		return ownStart + reference
	}
	*all = append(*all, printedCause{code, object})
	return object.Detail
}

// cutSharedEnd removes the longest end of a detail that begins after a colon, is a long error, and also ends an earlier detail.
func cutSharedEnd(detail, earlier string) (start string, found bool) {
	for end := detail; isLongError(end); _, end, _ = strings.Cut(end, ": ") {
		if strings.HasSuffix(earlier, end) {
			return strings.TrimSuffix(detail, end), true
		}
	}
	return detail, false
}
