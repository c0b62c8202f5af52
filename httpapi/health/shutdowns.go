package health

// This file reports the controlled shutdowns that the policy max.shutdown.delay holds back.

import (
	"fmt"

	"yakt/records/text/printed"
)

// checkShutdownsDelayed notes the brokers that keep serving although they have asked to shut down.
func (c *cluster) checkShutdownsDelayed(checks *checkList) {
	var found finding
	for b := range c.img.Brokers() {
		if account := c.active.Brokers[b.ID]; account.ShutdownDelaySeconds > 0 && b.Active() {
			found.addNode(kindBroker, b.ID, fmt.Sprintf("it keeps serving until broker %d has caught up, for at most %s more",
				account.ShutdownAwaits, printed.Roughly(account.ShutdownDelaySeconds)))
		}
	}

	summary := "The policy max.shutdown.delay delays the shutdown of " + nameAll(kindBroker, found.ids) +
		", because partitions would be left with too few in-sync replicas."
	fix := remedy{}.withHint("Wait, and do not kill the process. The shutdown continues by itself. " +
		"To let it continue now, although writes may fail, run `yakt policy set max.shutdown.delay=off`.")
	checks.add("SHUTDOWN_DELAYED", Note, found, summary, fix)
}
