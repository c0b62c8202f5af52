package quorum

import (
	"os"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestWipedFirstNodeLeadsNoSecondCluster repeats the command of the README's first node on an empty
// disk. The node stops once the real leader dials it, and does not start again until it may join.
func TestWipedFirstNodeLeadsNoSecondCluster(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartQuorum(t)
	first := q.Nodes[0]
	usual := first.Args
	for _, args := range [][]string{usual, append([]string{"--cluster-id", first.ClusterID}, usual...)} {
		first.Kill()
		if err := os.RemoveAll(first.Dir); err != nil {
			t.Fatal(err)
		}
		first.Args = args
		for start := range 2 {
			first.Launch()
			err, out := first.Process().Wait(time.Minute), first.Process().Output().String()
			if err == nil || !strings.Contains(out, "belongs to an older one") || !strings.Contains(out, "-e ID/HOST:PORT") {
				t.Fatalf("start %d with %q: %v\n%s", start+1, args, err, out)
			}
			if start > 0 && strings.Contains(out, "is up") {
				t.Errorf("the second start has served:\n%s", out)
			}
		}
	}
	if err := os.RemoveAll(first.Dir); err != nil {
		t.Fatal(err)
	}
	first.Args = append([]string{"-e", "2/" + q.Nodes[1].Addr}, usual...)
	first.Start(t) // checks the cluster id
	q.WaitVoters(t, 3)
}

// TestClusterInUseIgnoresAnOlderOne lets the members of a quorum dial a node of another cluster,
// which has a broker.
func TestClusterInUseIgnoresAnOlderOne(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartQuorum(t)
	other := harness.StartYakt(t)
	register(t, &harness.Quorum{Nodes: []*harness.Yakt{other}}, 0, 101)
	other.Stop(t)
	q.Nodes[0].Kill()
	other.Addr = q.Nodes[0].Addr
	other.Start(t)
	seen := other.Process().Output().Len()
	dialed := func(out string) bool { return strings.Count(out[seen:], "refused a connection") >= 3 }
	if err := other.Process().Output().WaitFor(t.Context(), dialed); err != nil {
		t.Fatal(err)
	}
	if err := other.Ready(); err != nil {
		t.Error(err)
	}
}
