package sim

import (
	"testing"

	"yakt/integration/harness/tier"
)

// TestApplies lets two owners apply and prune during the faults of TestSeeds.
func TestApplies(t *testing.T) {
	tier.Gate(t)
	withApplies := func(seed uint64) Options {
		o := options(Chaos, seed)
		o.Applies = true
		return o
	}
	runAll(t, withApplies, []string{
		"applies acknowledged", "applies cut off by a failover", "applies without a result", "applies refused with POLICY_VIOLATION",
	})
}
