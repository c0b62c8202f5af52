package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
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
		page := awaitSeries(t, addr, "yakt_quorum_spare_controllers 0")
		cmdtest.StopNode(t, n)
		spare, expected := page.one(t, "yakt_quorum_spare_controllers"), page.one(t, "yakt_quorum_expected_voters")
		if spare != 0 || expected != want {
			t.Errorf("%v spare controllers and %v expected voters, want 0 and %v", spare, expected, want)
		}
		s.Voters = []raftlog.Peer{{NodeID: 1, Addr: addr}, {NodeID: 2, Addr: "127.0.0.1:1"},
			{NodeID: 3, Addr: "127.0.0.1:2"}}
	}
}

// awaitSeries returns the first page of a node that has all of some lines.
func awaitSeries(t *testing.T, addr string, lines ...string) (page scraped) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the metrics have the report", func() error {
		page = scrapeNode(t, addr)
		for _, line := range lines {
			if !strings.Contains(page.text, "\n"+line+"\n") {
				return fmt.Errorf("no %s; the checks are %v", line, page.series["yakt_health_check"])
			}
		}
		return nil
	})
	return page
}

func TestMetricsFollowAQuorumToItsLoss(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	nodes, addr := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))

	cmdtest.StopNode(t, nodes[2])
	awaitSeries(t, addr, "yakt_health_verdict 1", "yakt_health_report_stale 0",
		`yakt_health_check{code="CONTROLLER_DOWN",severity="warning"} 1`)

	cmdtest.StopNode(t, nodes[1])
	awaitSeries(t, addr, "yakt_health_verdict 2", "yakt_health_report_stale 1",
		`yakt_health_check{code="NO_QUORUM",severity="failure"} 1`,
		`yakt_health_check_objects{code="NO_QUORUM",severity="failure"} 2`)
}
