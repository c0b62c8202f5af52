package quorum

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// awaitSetAside waits until /readyz of a node says that it is set aside.
func awaitSetAside(t *testing.T, y *harness.Yakt) {
	t.Helper()
	harness.Eventually(t, stepTimeout, "a verdict on "+y.Addr, func() error {
		err := y.Ready()
		if err == nil {
			return errors.New("it is ready")
		}
		if !strings.Contains(err.Error(), "CONTROLLER_SET_ASIDE") {
			return err
		}
		return nil
	})
}

// restoreQuorumFrom follows "Recover from quorum loss" in docs/recover/disasters.md. All nodes must be stopped.
func restoreQuorumFrom(t *testing.T, q *harness.Quorum, chosen *harness.Yakt) {
	t.Helper()
	dry := succeed(t, "quorum", "recover", chosen.Dir)
	if !strings.Contains(dry, "is quarantined") || !strings.Contains(dry, "Nothing has changed") {
		t.Errorf("the dry run says:\n%s", dry)
	}
	succeed(t, "quorum", "recover", chosen.Dir, "--yes")
	chosen.Start(t)

	for _, y := range q.Nodes {
		if y != chosen {
			y.Dir = filepath.Join(harness.TempDir(t), "empty")
			y.Start(t)
		}
	}
	q.WaitVoters(t, 3)
}

// mustKnow waits until all nodes are ready and know a broker.
func mustKnow(t *testing.T, q *harness.Quorum, broker int32) {
	t.Helper()
	for _, y := range q.Nodes {
		y.WaitReady(t)
		harness.Eventually(t, stepTimeout, fmt.Sprintf("broker %d on %s", broker, y.Addr), func() error {
			m, err := y.Metadata()
			if err == nil && !m.Unfenced(broker) {
				return fmt.Errorf("it has %+v", m.Brokers)
			}
			return err
		})
	}
}

// TestSurvivorOfARewindGivesItsChangesBack puts old copies of two volumes back while the third node is down.
func TestSurvivorOfARewindGivesItsChangesBack(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	rewound := &harness.Quorum{Nodes: q.Nodes[:2]}
	survivor := q.Nodes[2]

	var copies []string
	for _, y := range q.Nodes {
		y.Kill()
	}
	for _, y := range rewound.Nodes {
		dir := filepath.Join(harness.TempDir(t), "copy")
		if err := os.CopyFS(dir, os.DirFS(y.Dir)); err != nil {
			t.Fatal(err)
		}
		copies = append(copies, dir)
	}

	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	mustKnow(t, q, 101)
	survivor.Stop(t)
	lastEpoch := epochOf(t, rewound)

	// The two must pass the survivor's epoch, or they might elect it.
	for i, y := range rewound.Nodes {
		y.Kill()
		y.Dir = copies[i]
	}
	for epoch := int32(0); epoch <= lastEpoch; epoch = epochOf(t, rewound) {
		for _, y := range rewound.Nodes {
			y.Kill()
		}
		for _, y := range rewound.Nodes {
			y.Launch()
		}
		for _, y := range rewound.Nodes {
			y.WaitReady(t)
		}
	}

	survivor.Launch()
	awaitSetAside(t, survivor)
	out, status := yakt(t, "status", "--server", q.Nodes[0].Addr)
	if status == 0 || !strings.Contains(out, "CONTROLLER_SET_ASIDE") {
		t.Errorf("status %d:\n%s", status, out)
	}

	for _, y := range q.Nodes {
		y.Kill()
	}
	restoreQuorumFrom(t, q, survivor)
	mustKnow(t, q, 101)
}

// epochOf waits for a leader, and returns its epoch.
func epochOf(t *testing.T, q *harness.Quorum) (epoch int32) {
	t.Helper()
	harness.Eventually(t, stepTimeout, "a leader", func() error {
		p, err := q.Describe(t.Context())
		epoch = p.LeaderEpoch
		return err
	})
	return epoch
}

// TestRestoreThatHasGivenWayCanBeRecovered decides for a restored node that has lost against another one.
func TestRestoreThatHasGivenWayCanBeRecovered(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q, file := backedUp(t)
	for i, y := range q.Nodes {
		y.Kill()
		y.Dir = filepath.Join(harness.TempDir(t), "restored")
		succeed(t, "restore", file, "-d", y.Dir, "-i", strconv.Itoa(i+1), "-a", y.Addr, "--yes")
	}
	winner := q.Nodes[0]
	loser := q.Nodes[1]

	// A broker would keep it from giving way, so its own change is a topic.
	loser.Start(t)
	post(t, q, 1, "/v1/topics", `{"name": "only-here"}`)
	loser.Stop(t)
	winner.Start(t)
	loser.Launch()
	awaitSetAside(t, loser)

	winner.Stop(t)
	loser.Stop(t)
	restoreQuorumFrom(t, q, loser)
	(&creator{names: []string{"only-here"}}).check(t, q)
}
