package liveness

import "testing"

// TestOnlyConnectionsThatKeepTakingTurnsCountAsTwoProcesses prevents a duplicate node.id that hides crashes unnoticed, and an
// alarm about a broker that only reconnects.
func TestOnlyConnectionsThatKeepTakingTurnsCountAsTwoProcesses(t *testing.T) {
	for name, test := range map[string]struct {
		turn     func(first, second *broker)
		warnings int
	}{
		"two processes":    {func(first, second *broker) { first.fetch(); second.fetch() }, 1},
		"new connections":  {func(first, _ *broker) { first.connect(); first.fetch() }, 0},
		"occasional turns": {func(first, second *broker) { second.fetch(); first.pass(ownFetchHeartbeats*tick, first) }, 0},
	} {
		c := newCluster(t, 1)
		first := c.processes[1]
		second := &broker{cluster: c, id: first.id}
		second.connect()
		for range 2 * secondProcessTurns {
			test.turn(first, second)
		}
		if got := c.logged("two processes seem to fetch"); got != test.warnings {
			t.Errorf("%s: %d warnings, expected %d", name, got, test.warnings)
		}
	}
}

// TestEndedConnectionsAreForgottenWithoutATick prevents a client that fills the memory by reconnecting.
func TestEndedConnectionsAreForgottenWithoutATick(t *testing.T) {
	c := newCluster(t, 1)
	b := c.processes[1]
	for range 10 {
		b.connect()
		b.fetch()
		b.disconnect()
	}
	if n := len(c.brokers[b.id].process.connections); n > 1 {
		t.Errorf("%d connections are remembered", n)
	}
}
