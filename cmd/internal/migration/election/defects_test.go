package election

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"yakt/integration/harness"
)

const here = "cmd/internal/migration/election/"

// defects lists deliberate mistakes in the decisions, each with the property that it breaks.
var defects = []struct {
	harness.Defect
	property string
}{
	{harness.Defect{
		Name: "votes-are-enough", File: here + "term.go",
		Old: "return t.margins > 0 &&", New: "return t.retires || t.margins > 0 &&",
	}, nothingIsLost},
	{harness.Defect{
		Name: "a-majority-is-enough", File: here + "term.go",
		Old: "return t.margins > 0 &&", New: "return t.retires && t.Stored() || t.margins > 0 &&",
	}, nothingIsLost},
	{harness.Defect{
		Name: "no-margin", File: here + "term.go",
		Old: "t.End()+Margin)", New: "t.End())",
	}, nothingIsLost},
	{harness.Defect{
		Name: "no-calls", File: here + "term.go",
		Old: "len(t.Silent()) == 0", New: "true",
	}, nothingIsLost},
	{harness.Defect{
		Name: "truncate-nobody", File: here + "term.go",
		Old: "!t.retires || at.Epoch", New: "true || at.Epoch",
	}, noDeadEnd},
	{harness.Defect{
		Name: "cross-a-jump", File: here + "election.go",
		Old: "highest-from >= records.RestoredGap", New: "false",
	}, brokersFollow},
}

// TestDefectsMatchTheSources fails when a source has changed so that a defect can no longer be built.
func TestDefectsMatchTheSources(t *testing.T) {
	for _, d := range defects {
		if _, err := d.Overlay(t.TempDir()); err != nil {
			t.Error(err)
		}
	}
}

// TestModelFindsEachDefect builds the model with one defect at a time.
func TestModelFindsEachDefect(t *testing.T) {
	harness.Long(t)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(name string) bool { return name == "defects_test.go" }) // its imports are large
	for _, d := range defects {
		t.Run(d.Name, func(t *testing.T) {
			overlay, err := d.Overlay(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			out, _ := exec.Command("go", slices.Concat(
				[]string{"test", "-vet=off", "-overlay", overlay, "-run", "^TestNoElectionLosesARecord$"},
				files, []string{"-seeds", "100000", "-find", d.property})...).CombinedOutput()
			found := regexp.MustCompile(`seed \d+: ` + d.property + ` is broken.*`).Find(out)
			if found == nil {
				t.Fatalf("no seed breaks %s:\n%s", d.property, out)
			}
			t.Logf("%s", found)
		})
	}
}
