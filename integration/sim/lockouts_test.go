package sim

import (
	"testing"

	"yakt/integration/harness/tier"
)

// TestLockouts takes all replicas down in clusters whose controllers cannot read the logs of random brokers.
func TestLockouts(t *testing.T) {
	tier.Gate(t)
	withLockouts := func(seed uint64) Options {
		o := options(Elections, seed)
		o.Lockouts = true
		return o
	}
	runAll(t, withLockouts, []string{
		"outages that outlast a lockout", "elections by the logs", "leaders displaced by better logs", "ListOffsets denied",
	})
}
