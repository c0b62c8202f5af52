//go:build linux

package hunt

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Reasons to skip a check that apply in several places.
const (
	apacheLacksIt  = "Apache's controllers make no such promise"
	machineStalled = "this machine has stalled"
	noMajority     = "for a part of the round, no majority was sound"
	noBrokers      = "the cluster has no brokers"
	votersForgot   = "a voter may have forgotten changes"
)

// tally counts the rounds in which each check was applied, and those in which it was skipped although
// its situation had come. A round counts as both if it has several such situations.
type tally struct {
	// round counts the rounds so far.
	round int
	// playing is false between rounds, so that the start of a cluster does not count.
	playing bool
	// latest is the last round in which something has happened, and rounds is the number of such rounds.
	latest map[outcome]int
	rounds map[outcome]int
}

// outcome is what has become of a check. The reason is empty if it was applied.
type outcome struct {
	check  check
	reason string
}

func newTally() *tally { return &tally{latest: map[outcome]int{}, rounds: map[outcome]int{}} }

func (t *tally) beginRound() {
	t.round++
	t.playing = true
}

func (t *tally) endRound() { t.playing = false }

func (t *tally) apply(checks ...check) { t.skip("", checks...) }

func (t *tally) skip(reason string, checks ...check) {
	for _, c := range checks {
		o := outcome{c, reason}
		if t.playing && t.latest[o] != t.round {
			t.latest[o] = t.round
			t.rounds[o]++
		}
	}
}

// String has a line for each check, and one for each reason for which it was skipped.
func (t *tally) String() string {
	var b strings.Builder
	for _, c := range allChecks {
		fmt.Fprintf(&b, "%-24s applied in %d rounds\n", c, t.rounds[outcome{check: c}])

		skips := map[string]int{}
		for o, rounds := range t.rounds {
			if o.check == c && o.reason != "" {
				skips[o.reason] = rounds
			}
		}
		for _, reason := range slices.Sorted(maps.Keys(skips)) {
			fmt.Fprintf(&b, "%-24s skipped in %d rounds: %s\n", c, skips[reason], reason)
		}
	}
	return b.String()
}
