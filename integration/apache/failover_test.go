package apache

import (
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestThreeBrokersOutliveTheirControllers repeatedly kills the active one of three controllers.
// Meanwhile three brokers serve a producer, and another client creates topics. No broker may end or
// log a fault. No acknowledged record or topic may be lost, and each topic must keep its id.
func TestThreeBrokersOutliveTheirControllers(t *testing.T) {
	tier.Soak(t, "failovers")
	kills := size(30, 3)
	needJava(t)
	q := harness.StartQuorum(t)
	d := startDeployment(t, q, func(i int) string {
		if i == 1 {
			return ByVoters(q.Nodes...) // test this kind of configuration too
		}
		return ByBootstrapServers(q.Nodes...)
	})
	d.creator = startCreator(t, d.addrs(), "created-")
	for range kills {
		d.disruptLeader(t, func(leader int) (func(), error) {
			q.Nodes[leader].Kill()
			return func() { q.Nodes[leader].Start(t) }, nil
		})
	}
	median, longest := d.pause()
	t.Logf("%d kills; from a kill to the next acknowledged create: median %v, longest %v",
		kills, median.Round(time.Millisecond), longest.Round(time.Millisecond))
	d.checkNothingLost(t)
}
