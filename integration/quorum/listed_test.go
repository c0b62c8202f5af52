package quorum

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestListedNodesBootstrap starts three nodes of one list together. Later the node that
// bootstrapped the quorum loses its disk.
func TestListedNodesBootstrap(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	c := &creator{client: newClient(t, q)}
	c.create(t)
	for _, y := range q.Nodes {
		y.Kill()
	}
	q.StartAll(t)
	c.create(t)
	q.Nodes[0].Kill()
	if err := os.RemoveAll(q.Nodes[0].Dir); err != nil {
		t.Fatal(err)
	}
	q.Nodes[0].Start(t) // which checks the cluster id
	q.WaitVoters(t, 3)
	c.create(t)
	c.check(t, q)
}

// TestBootstrapWaitsForAllListedNodes starts two of three nodes. Neither may serve requests, or say
// that it does.
func TestBootstrapWaitsForAllListedNodes(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	for _, i := range []int{2, 0} {
		q.Nodes[i].Launch()
		waitForOutput(t, q.Nodes[i], "not in the quorum yet")
	}
	waitForOutput(t, q.Nodes[2], "node 2/"+q.Nodes[1].Addr)
	for _, i := range []int{2, 0} {
		if out := q.Nodes[i].Process().Output().String(); strings.Contains(out, "is up") {
			t.Fatalf("node %d is up without the others:\n%s", i+1, out)
		}
	}
	q.Nodes[1].Launch()
	for _, y := range q.Nodes {
		y.WaitReady(t)
	}
	q.WaitVoters(t, 3)
}

// TestBootstrapSurvivesKills kills all nodes at each step that one of them logs, and starts them
// again.
func TestBootstrapSurvivesKills(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	for step, at := range map[string]int{
		"all voters agree; starting the quorum":      0,
		"elected":                                    0,
		"joined the quorum":                          1,
		"adding a non-voter":                         0,
		"member caught up and is now a voter":        0,
		"a majority of the listed voters has joined": 0,
		"is up": 2,
	} {
		t.Run(step, func(t *testing.T) {
			q := harness.ListedQuorum(t)
			for _, y := range q.Nodes {
				y.Launch()
			}
			waitForOutput(t, q.Nodes[at], step)
			for _, y := range q.Nodes {
				y.Kill()
			}
			q.StartAll(t)
		})
	}
}

// waitForOutput waits until a node has printed or logged a text.
func waitForOutput(t *testing.T, y *harness.Yakt, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	found := func(output string) bool { return strings.Contains(output, text) }
	if err := y.Process().Output().WaitFor(ctx, found); err != nil {
		t.Fatalf("%q is missing: %v\n%s", text, err, y.Process().Output())
	}
}

// TestNodesMoveOneAtATime restarts each node at another port, under load, until none has the
// address of the list.
func TestNodesMoveOneAtATime(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t)}
	c := &creator{client: newClient(t, q, addrs...)}
	for i, y := range q.Nodes {
		c.create(t)
		y.Stop(t)
		relocate(q, i, addrs[i])
		y.Launch()
		launched, longest := time.Now(), c.create(t)
		harness.Eventually(t, stepTimeout, "the new address "+y.Addr, func() error {
			p, err := q.Voters(t.Context())
			if err == nil && p[int32(i+1)] != y.Addr {
				err = fmt.Errorf("voters %v", p)
			}
			longest = max(longest, c.create(t))
			return err
		})
		t.Logf("node %d: its new address was known after %v; the slowest create took %v", i+1,
			time.Since(launched).Round(time.Millisecond), longest.Round(time.Millisecond))
		y.WaitReady(t)
		q.WaitVoters(t, 3)
		c.create(t)
	}
	c.check(t, q)
}
