//go:build linux

package hunt

import (
	"strings"
	"testing"
)

func TestTallyCountsRoundsAndNamesEachSkip(t *testing.T) {
	counts := newTally()
	counts.apply(recovers) // The start of a cluster is no round.
	for round := range 3 {
		counts.beginRound()
		counts.apply(recovers)
		counts.apply(recovers)
		if round == 1 {
			counts.skip(machineStalled, calmLogsNoError)
		}
		counts.endRound()
	}

	summary := oneLine(counts.String())
	for _, want := range []string{
		"recovers applied in 3 rounds",
		"calm-logs-no-error applied in 0 rounds",
		"calm-logs-no-error skipped in 1 rounds: this machine has stalled",
	} {
		if !strings.Contains(summary, want) {
			t.Errorf("the summary lacks %q: %s", want, summary)
		}
	}
}
