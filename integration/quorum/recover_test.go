package quorum

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// yakt runs a command of the program to its end.
func yakt(t *testing.T, args ...string) (output string, status int) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), harness.Binary(t), args...).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	if exit != nil {
		return string(out), exit.ExitCode()
	}
	return string(out), 0
}

// checkOutput runs a command, and checks whether it succeeds, and that it prints a text.
func checkOutput(t *testing.T, succeeds bool, text string, args ...string) {
	t.Helper()
	if out, status := yakt(t, args...); (status == 0) != succeeds || !strings.Contains(out, text) {
		t.Errorf("yakt %s ends with %d, and should print %q:\n%s", strings.Join(args, " "), status, text, out)
	}
}

// TestLastNodeRecoversTheQuorum deletes the directories of two nodes. The dry run of `yakt quorum
// recover` changes nothing. With --yes the third node leads alone, with all acknowledged changes,
// and two new nodes join it.
func TestLastNodeRecoversTheQuorum(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartQuorum(t)
	waitRegistered(t, q) // the topics must be the last records
	register(t, q, 0, 101)
	c := &creator{client: newClient(t, q)}
	for range 3 {
		c.create(t)
	}
	q.WaitVoters(t, 3) // and all have the whole log
	before, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	left := q.Nodes[2]
	out, status := yakt(t, "quorum", "recover", left.Dir, "--yes")
	if status != 2 || !strings.Contains(out, "stop the node first") || !strings.Contains(out, left.Dir) {
		t.Fatalf("recovery of a running node ended with status %d:\n%s", status, out)
	}
	left.Kill() // first, so that no other leader adds to its log
	for _, y := range q.Nodes[:2] {
		y.Kill()
		if err := os.RemoveAll(y.Dir); err != nil {
			t.Fatal(err)
		}
	}

	dry, status := yakt(t, "quorum", "recover", left.Dir)
	for _, s := range []string{
		"node 3, cluster " + left.ClusterID, "node 1 at " + q.Nodes[0].Addr, "voter, this node",
		"The recovery commits these", "3 topics", "1 broker: 101", "the creation of topic topic-0002", "Nothing has changed",
	} {
		if status != 0 || !strings.Contains(dry, s) {
			t.Fatalf("the dry run ended with status %d, and %q is missing:\n%s", status, s, dry)
		}
	}
	if again, _ := yakt(t, "quorum", "recover", left.Dir); again != dry {
		t.Fatalf("the dry run changed the directory:\n%s\nbefore:\n%s", again, dry)
	}
	out, status = yakt(t, "quorum", "recover", left.Dir, "--yes")
	if status != 0 || !strings.Contains(out, "Node 3 is now the only voter") {
		t.Fatalf("status %d:\n%s", status, out)
	}

	left.Start(t)
	q.WaitVoters(t, 1)
	after, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if after.LeaderID != 3 || after.LeaderEpoch <= before.LeaderEpoch+10_000 {
		t.Errorf("node %d leads epoch %d; the epoch before was %d",
			after.LeaderID, after.LeaderEpoch, before.LeaderEpoch)
	}
	c.create(t)
	m := left.MustMetadata(t)
	for _, name := range c.names {
		if _, ok := m.Topic(name); !ok {
			t.Errorf("%s is lost", name)
		}
	}
	if !m.Unfenced(101) {
		t.Error("broker 101 is lost")
	}

	for i := range 2 {
		joiner := harness.StartYakt(t, "-i", fmt.Sprint(i+1), "-e", "3/"+left.Addr)
		q.Nodes[i] = joiner
	}
	q.WaitVoters(t, 3)
	c.client = newClient(t, q)
	left.Kill()
	c.create(t) // needs the two new nodes
	left.Start(t)
	q.WaitVoters(t, 3)
	c.check(t, q)
}
