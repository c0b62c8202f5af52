package election

import (
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const here = "cmd/internal/migration/combined/election/"

// defects lists deliberate mistakes in the decisions, each with the property that it breaks.
var defects = []struct {
	harness.Defect
	property string
}{
	{harness.Defect{
		Name: "votes-are-enough", File: here + "term.go",
		Old: "return confirmed &&", New: "return t.retires || confirmed &&",
	}, nothingIsLost},
	{harness.Defect{
		Name: "a-majority-is-enough", File: here + "term.go",
		Old: "return confirmed &&", New: "return t.retires && t.Stored() || confirmed &&",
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
		Old: "!t.retires || beforeLog", New: "true || beforeLog",
	}, noDeadEnd},
	{harness.Defect{
		Name: "cross-a-jump", File: here + "election.go",
		Old: "highest-logEpoch >= records.RestoredGap", New: "false",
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
	tier.Soak(t, "models")
	for _, d := range defects {
		t.Run(d.Name, func(t *testing.T) { d.Breaks(t, d.property, "TestNoElectionLosesARecord", 100_000) })
	}
}
