package status

import (
	"strings"
	"testing"

	"yakt/httpapi/health"
)

func TestOneCauseIsPrintedOnceAndEachNodeIsListed(t *testing.T) {
	const cause = "its listener INTERNAL: the login has failed: the user name or the password is wrong; " +
		"check yakt.broker.client.listener.name and yakt.broker.client.config"
	other := strings.Replace(cause, "password is wrong", "mechanism is unknown", 1)
	const risk = "without it, 1 partition would have no in-sync replica and 1 partition would be below min.insync.replicas"
	checkOf := func(code string, details ...string) health.Check {
		check := health.Check{Code: code}
		for i, detail := range details {
			check.Objects = append(check.Objects, health.Object{Kind: "broker", Name: "123"[i : i+1], Detail: detail})
		}
		return check
	}

	var out strings.Builder
	printChecks(&out, []health.Check{
		checkOf("LOGS", "controller 1 cannot query it: "+cause, "controller 1 cannot query it: "+cause, "controller 2 cannot query it: "+cause),
		checkOf("DISKS", cause, other, cause),
		checkOf("NEXT_FAILURE", risk, risk),
	})
	for text, want := range map[string]int{
		cause: 1, other: 1, risk: 2,
		"broker 3: controller 2 cannot query it: the same cause as for broker 1\n": 1,
		"broker 3: the same cause as for broker 1 in LOGS\n":                       1,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q is printed %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}
