package sim

import (
	"os/exec"
	"regexp"
	"testing"

	"yakt/integration/harness"
)

// defects lists deliberate mistakes, each with the invariant that it breaks.
var defects = []struct {
	harness.Defect
	invariant string
}{
	{harness.PublishBeforeCommit, "published-is-committed"},
	{harness.Defect{
		Name: "skip-offset-check", // a batch counts at any offset
		File: "records/sequence.go",
		Old:  "case b.BaseOffset() != s.End:",
		New:  "case false:",
	}, "offsets-dense"},
	{harness.Defect{
		Name: "count-cut-off", // the batches of an unfinished transaction count
		File: "records/sequence.go",
		Old:  "if b.leavesOpen(",
		New:  "if false && b.leavesOpen(",
	}, "transactions-are-whole"},
	{harness.Defect{
		Name: "adopt-without-identity", // a leader takes any batch for the one that it proposed
		File: "controller/commit.go",
		Old:  "if !ours {",
		New:  "if false && !ours {",
	}, "adopt-equals-replay"},
	{harness.Defect{
		Name: "keep-sessions", // a new leader uses the broker sessions of its earlier term
		File: "controller/leadership.go",
		Old:  "w.sessions.restart(unfenced, now)\n",
		New:  "\n",
	}, "fenced-only-when-silent"},
	{harness.Defect{
		Name: "answer-unconfirmed", // a leader answers heartbeats however long ago a majority confirmed it
		File: "controller/heartbeats.go",
		Old:  "!c.log.Confirmed(",
		New:  "false && !c.log.Confirmed(",
	}, "deposed-leaders-fall-silent"},
	{harness.Defect{
		Name: "forget-elr", // a fenced broker does not stay eligible
		File: "controller/plan/elections.go",
		Old:  "elr = without(elr, c.moving.lost)\n",
		New:  "elr = without(without(elr, c.moving.lost), c.moving.leaving)\n",
	}, "elr-keeps-leaving-replicas"},
	{harness.Defect{
		Name: "keep-partition-epoch", // a change leaves the partition epoch as it was
		File: "controller/image/partition.go",
		Old:  "}\n\tp.partitionEpoch++\n",
		New:  "}\n",
	}, "partition-epoch-plus-one"},
	{harness.Defect{
		Name: "erased-votes", // in the model of raft, a voter with an erased directory still votes
		File: "integration/sim/membership.go",
		Old:  "const erasedVotes = false",
		New:  "const erasedVotes = true",
	}, "acknowledged-survives"},
}

// TestDefectsMatchTheSources fails when a source has changed so that a defect can no longer be
// built.
func TestDefectsMatchTheSources(t *testing.T) {
	for _, d := range defects {
		if _, err := d.Overlay(t.TempDir()); err != nil {
			t.Error(err)
		}
	}
}

// TestDefectsAreCaught builds the simulator with one defect at a time. Each run must fail and name
// the invariant.
func TestDefectsAreCaught(t *testing.T) {
	harness.Long(t)
	named := regexp.MustCompile(`seed \d+, step \d+: invariant ([a-z-]+) is broken`)
	for _, d := range defects {
		t.Run(d.Name, func(t *testing.T) {
			overlay, err := d.Overlay(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			out, err := exec.Command("go", "test", "-overlay", overlay, "-run", "^TestSeeds$", ".").CombinedOutput()
			if err == nil {
				t.Fatalf("the simulator does not notice the defect:\n%s", out)
			}
			m := named.FindSubmatch(out)
			if m == nil {
				t.Fatalf("the run fails without the name of an invariant:\n%s", out)
			}
			if string(m[1]) != d.invariant {
				t.Fatalf("the defect breaks %s, expected %s:\n%s", m[1], d.invariant, m[0])
			}
		})
	}
}
