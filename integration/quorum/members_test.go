package quorum

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// command runs `yakt quorum` against a node.
func quorumCommand(t *testing.T, at *harness.Yakt, args ...string) (string, error) {
	out, err := harness.RunYakt(t, append(append([]string{"quorum"}, args...), "--server", at.Addr)...)
	if err != nil {
		err = fmt.Errorf("yakt quorum %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return out, err
}

// status is the output of `yakt quorum status --json`, as far as tests read it.
type status struct {
	LeaderID int `json:"leaderId"`
	Members  []struct {
		ID      int
		Votes   bool
		MayStop bool

		AcceptsPlaintext *bool
	}
}

func quorumStatus(t *testing.T, at *harness.Yakt) (s status) {
	t.Helper()
	out, err := quorumCommand(t, at, "status", "--json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestMembersAreAddedAndRemoved takes a quorum from one node to five and back to three, under load.
// It also removes the leader. A removed node stays out after a restart, until a command adds it
// again.
func TestMembersAreAddedAndRemoved(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	q := &harness.Quorum{Nodes: []*harness.Yakt{harness.StartYakt(t, "-i", "1")}}
	first := q.Nodes[0]
	register(t, q, 0, 101)
	for i := 2; i <= 5; i++ {
		q.Nodes = append(q.Nodes, harness.StartWaiting(t, "-i", strconv.Itoa(i), "-e", "1/"+first.Addr, "--wait"))
	}
	if s := quorumStatus(t, first); len(s.Members) != 1 || s.Members[0].MayStop {
		t.Fatalf("a single node has the status %+v", s)
	}
	c := &creator{client: newClient(t, q)}
	var longest time.Duration
	at := first
	change := func(args ...string) {
		t.Helper()
		took := c.during(t, strings.Join(args, " "), func() error {
			_, err := quorumCommand(t, at, args...)
			return err
		})
		longest = max(longest, took)
	}
	for i := 1; i < 5; i++ {
		change("add", fmt.Sprintf("%d/%s", i+1, q.Nodes[i].Addr))
		q.WaitVoters(t, i+1)
	}
	c.check(t, q)
	s := quorumStatus(t, q.Nodes[4])
	for _, m := range s.Members {
		if !m.Votes || !m.MayStop {
			t.Errorf("one of five nodes has the status %+v", m)
		}
	}
	if s.LeaderID != 1 {
		change("transfer", "1")
	}
	change("remove", "5")
	change("remove", "1") // the leader
	q.WaitVoters(t, 3)
	t.Logf("%d topics, the slowest took %v", len(c.names), longest.Round(time.Millisecond))

	gone, in := q.Nodes[0], q.Nodes[1:4]
	at = in[0]
	c.checkOn(t, in...)
	waitForOutput(t, gone, "removed from the quorum")
	if err := gone.Ready(); err == nil || !strings.Contains(err.Error(), "not in the quorum") {
		t.Errorf("/readyz of the removed node returned %v", err)
	}
	for _, i := range []int{0, 4} {
		q.Nodes[i].Stop(t)
		peers := fmt.Sprintf("2/%s,3/%s", q.Nodes[1].Addr, q.Nodes[2].Addr)
		q.Nodes[i].Args = []string{"-i", strconv.Itoa(i + 1), "-e", peers}
		q.Nodes[i].Launch()
		q.Nodes[i].WaitUp(t)
	}
	for start := time.Now(); time.Since(start) < 5*time.Second; { // long enough for a removed node to try to join
		c.create(t)
	}
	after, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(after.CurrentVoters) != 3 || len(after.Observers) != 0 {
		t.Errorf("the quorum after a restart of the removed nodes: %+v", after)
	}
	change("add", "1/"+gone.Addr)
	q.WaitVoters(t, 4)
	gone.WaitReady(t)
	c.checkOn(t, slices.Concat(in, []*harness.Yakt{gone})...)
	out, err := quorumCommand(t, at, "transfer", "1")
	if err != nil || !strings.Contains(out, "node 1 is now the leader") {
		t.Error(out, err)
	}
	c.create(t)
}
