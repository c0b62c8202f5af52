package node_test

import (
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/raftlog"
)

func TestMetadataErrorsCountLoggedErrors(t *testing.T) {
	t.Parallel()
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	const name = "kafka_controller_kafkacontroller_metadataerrorcount"
	before, logger := scrapeNode(t, addr).one(t, name), n.Logger()
	logger.With("node", 1).Error("a snapshot is damaged")
	logger.Warn("a client misbehaves")
	if added := scrapeNode(t, addr).one(t, name) - before; added != 1 {
		t.Errorf("one error and one warning count as %v errors", added)
	}
}

// The node leads alone, as after `yakt quorum recover`. Only its settings tell of the others.
func TestSingleVoterKnowsHowManyWereMeant(t *testing.T) {
	t.Parallel()
	s := cmdtest.SettingsIn(t.TempDir())
	for _, want := range []float64{1, 3} {
		n, addr := cmdtest.RunNode(t, s)
		page := scrapeNode(t, addr)
		cmdtest.StopNode(t, n)
		spare, expected := page.one(t, "yakt_quorum_spare_controllers"), page.one(t, "yakt_quorum_expected_voters")
		if spare != 0 || expected != want {
			t.Errorf("%v spare controllers and %v expected voters, want 0 and %v", spare, expected, want)
		}
		s.Voters = []raftlog.Peer{{NodeID: 1, Addr: addr}, {NodeID: 2, Addr: "127.0.0.1:1"},
			{NodeID: 3, Addr: "127.0.0.1:2"}}
	}
}
