package status

// This file has --ignore, with which a script accepts a known warning. It never hides a failure: some checks turn into
// one when requests begin to fail, and a rolling restart must not go on then.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/httpapi/health"
)

// codePattern matches the code of any check. The cluster may run a later release, which has more of them.
var codePattern = regexp.MustCompile(`^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$`)

// parseCodes returns the codes in the values of --ignore, in upper case.
func parseCodes(values []string) ([]string, error) {
	var codes []string
	for _, text := range cli.Entries(values...) {
		code := strings.ToUpper(text)
		if !codePattern.MatchString(code) {
			return nil, fmt.Errorf("--ignore: %q is not a health check code, such as DISK_LOW; see docs/health.md", text)
		}
		codes = append(codes, code)
	}
	return codes, nil
}

// ignore takes the warnings with some codes out of the verdict and the summary. They stay among the checks.
func (r *outcome) ignore(codes []string) {
	var counting []health.Check
	for _, check := range r.Checks {
		switch {
		case check.Severity == "warning" && slices.Contains(codes, check.Code):
			r.Ignored = append(r.Ignored, check.Code)
		case check.Severity != "note":
			counting = append(counting, check)
		}
	}
	worstIsIgnored := r.Verdict == "warning" && len(r.Ignored) > 0 && r.Ignored[0] == r.Checks[0].Code
	if !worstIsIgnored {
		return
	}

	// The lines that say what is down stay, below the new summary. So does a caution about lost records, which ends the old one.
	ignored := r.Checks[0].Summary
	outage := slices.DeleteFunc(r.Overview.Headline, func(line string) bool { return line == ignored })
	caution := r.caution()
	if len(counting) == 0 {
		r.Verdict = "ok"
		r.Summary = "The cluster has only ignored warnings."
	} else {
		r.Summary = counting[0].Summary
	}
	r.Overview.Headline = append([]string{r.Summary}, outage...)
	r.Summary += caution
}
