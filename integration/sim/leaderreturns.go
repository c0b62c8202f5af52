package sim

// This file checks that the automatic elections return all leaders in the end.

import (
	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

// awaitPreferredLeaders waits until the preferred replica leads each partition, if the automatic elections are on.
// All brokers must be healthy.
func (w *world) awaitPreferredLeaders() {
	if w.settings.LeaderImbalanceInterval == 0 {
		return
	}
	limit := w.settings.LeaderImbalanceInterval + 20*w.pace.session
	missing := w.within(limit, func() string {
		return w.firstPartitionThat("lacks its preferred leader", func(_ partitionKey, p *image.Partition) bool {
			return p.Leader != p.Preferred()
		})
	})
	if missing != "" {
		violate(invariant.LeadersReturn, "after %v, %s", limit, missing)
	}
}
