package apache

import (
	"fmt"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// silenceTimeout is the timeout of a CreateTopics request. A frozen controller never responds.
const silenceTimeout = time.Second

// TestThreeBrokersOutliveSilentControllers disturbs the active one of three controllers in four
// ways:
//   - Frozen: its process is suspended.
//   - CutOff: no packets pass between it and the other controllers.
//   - NotHeard: its packets to the other controllers are lost.
//   - Deaf: the packets of the other controllers to it are lost.
//
// In the last three cases the brokers and clients still reach it. One client stays with each
// controller and creates topics there, so that a second leader would receive requests.
//
// No broker may exit or log a fault. Each acknowledged record must exist, and each acknowledged
// topic with its acknowledged ID. No epoch may have two leaders.
func TestThreeBrokersOutliveSilentControllers(t *testing.T) {
	tier.Soak(t, "failovers")
	silences := size(30, 1) // of each kind
	needJava(t)
	var q *harness.Quorum
	network, failed := harness.StartNetwork(t, 3)
	if failed == nil {
		q = network.StartQuorum(t)
	} else {
		q = harness.StartQuorum(t)
	}
	g := startDeployment(t, q, func(i int) string {
		if i == 1 {
			return ByBootstrapServers(q.Nodes...)
		}
		return ByVoters(q.Nodes...)
	})
	g.creator = startShortTimeoutCreator(t, g.addrs(), "created-", creatorPace)
	for i, y := range q.Nodes {
		prefix := fmt.Sprintf("created-by-%d-", i+1)
		g.pinned = append(g.pinned, startShortTimeoutCreator(t, []string{y.Addr}, prefix, 4*creatorPace))
	}
	cut := func(sent, received bool) func(int) (func() error, error) {
		return func(leader int) (func() error, error) { return network.Heal, network.Cut(leader, sent, received) }
	}
	for _, kind := range []struct {
		name    string
		network bool
		harm    func(leader int) (heal func() error, err error)
	}{
		{"Frozen", false, func(leader int) (func() error, error) { return q.Nodes[leader].Process().Freeze() }},
		{"CutOff", true, cut(true, true)},
		{"NotHeard", true, cut(true, false)},
		{"Deaf", true, cut(false, true)},
	} {
		t.Run(kind.name, func(t *testing.T) {
			if kind.network && failed != nil {
				tier.Lacks(t, tier.Namespaces, "cannot isolate a controller: %v", failed)
			}
			for range silences {
				g.disruptLeader(t, func(leader int) (func(), error) {
					heal, err := kind.harm(leader)
					return func() {
						if err := heal(); err != nil {
							t.Fatal(err)
						}
					}, err
				})
			}
			median, longest := g.pause()
			t.Logf("%d times; longest time without an acknowledged create: median %v, at most %v",
				silences, median.Round(time.Millisecond), longest.Round(time.Millisecond))
		})
	}
	g.checkNothingLost(t)
	var outputs []string
	for _, y := range q.Nodes {
		outputs = append(outputs, y.Process().Output().String())
	}
	if err := harness.OneLeaderPerEpoch(outputs...); err != nil {
		t.Error(err)
	}
}
