package apache

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestThreeBrokersOutliveChangesOfTheQuorum changes the quorum while three brokers run:
//   - The quorum grows from one controller to five, then shrinks to three without the first one.
//   - One controller loses its disk.
//   - All controllers are killed and restarted. Then each one is restarted alone.
//
// After each step every broker must learn of the newest topic. At the end nothing may be lost, as
// in TestThreeBrokersOutliveTheirControllers.
func TestThreeBrokersOutliveChangesOfTheQuorum(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	needJava(t)
	q := &harness.Quorum{Nodes: []*harness.Yakt{harness.StartYakt(t, "-i", "1")}}
	first := q.Nodes[0]
	for i := 2; i <= 5; i++ {
		q.Nodes = append(q.Nodes, harness.StartWaiting(t, "-i", strconv.Itoa(i), "-e", "1/"+first.Addr, "--wait"))
	}
	g := startDeployment(t, q, func(i int) string {
		if i == 1 {
			return ByVoters(q.Nodes...)
		}
		return ByBootstrapServers(q.Nodes...)
	})
	g.creator = startCreator(t, g.addrs(), "created-")
	change := func(args ...string) {
		t.Helper()
		command := append([]string{"quorum"}, args...)
		out, err := harness.RunYakt(t, append(command, "--server", first.Addr)...)
		if err != nil {
			t.Fatalf("yakt quorum %v: %v: %s", args, err, out)
		}
	}
	waitProgress := func(voters int) {
		t.Helper()
		g.q.WaitVoters(t, voters)
		g.waitWorking(t)
	}

	for i := 1; i < 5; i++ {
		change("add", fmt.Sprintf("%d/%s", i+1, q.Nodes[i].Addr))
		waitProgress(i + 1)
	}
	change("remove", "5")
	waitProgress(4)
	change("remove", "1")
	g.q = &harness.Quorum{Nodes: q.Nodes[1:4]}
	waitProgress(3)
	for _, i := range []int{0, 4} {
		q.Nodes[i].Stop(t)
	}

	emptied := g.q.Nodes[(g.q.Leader(t)+1)%3]
	emptied.Kill()
	if err := os.RemoveAll(emptied.Dir); err != nil {
		t.Fatal(err)
	}
	for i, y := range g.q.Nodes { // the first controller is gone, so -e must name another member
		other := (i + 1) % 3
		y.Args = []string{"-i", strconv.Itoa(i + 2), "-e", fmt.Sprintf("%d/%s", other+2, g.q.Nodes[other].Addr)}
	}
	emptied.Start(t)
	waitProgress(3)

	for _, y := range g.q.Nodes {
		y.Kill()
	}
	g.q.StartAll(t)
	waitProgress(3)
	for _, y := range g.q.Nodes {
		y.Stop(t)
		y.Start(t)
		waitProgress(3)
	}
	g.checkNothingLost(t)
}
