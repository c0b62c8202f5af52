package agreement

import (
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const here = "cmd/internal/migration/agreement/"

// defects lists deliberate mistakes in the decisions, each with the property that it breaks.
var defects = []struct {
	harness.Defect
	property string
}{
	// A log has an identity.
	{harness.Defect{
		Name: "add-any-log", // the leader adds a node that has missed a rollback and a take-over
		File: "records/restored.go",
		Old:  "other.Empty || o == other",
		New:  "true",
	}, logsNeverMix},
	{harness.Defect{
		Name: "all-logs-are-related", // the cluster id proves a common history
		File: here + "evidence.go",
		Old:  "return slices.ContainsFunc(members(a), ",
		New:  "return true || slices.ContainsFunc(members(a), ",
	}, logsNeverMix},

	// Evidence has a veto.
	{harness.Defect{
		Name: "no-veto", // an old copy wins against a high watermark
		File: here + "evidence.go",
		Old:  "if v.AcceptLoss {",
		New:  "if true {",
	}, evidenceHolds},
	{harness.Defect{
		Name: "trust-a-single-voter", // a directory that was formatted with --standalone wins alone
		File: here + "evidence.go",
		Old:  "if len(own.Voters) != 1 {",
		New:  "if true {",
	}, logsNeverMix},

	// No majority without the whole log.
	{harness.Defect{
		Name: "hand-back-an-empty-log", // a node that was down votes for a controller that was never replaced
		File: "records/rollback.go",
		Old:  "return own, false",
		New:  "return func(func(Batch, error) bool) {}, false",
	}, noOldMajority},
	{harness.Defect{
		Name: "release-the-winners-votes", // a record of YAKt's quorum frees a seal that it depends on
		File: here + "agreement.go",
		Old:  " && !migratedBetween(own.Epoch, evidence.Epoch)",
		New:  "",
	}, noOldMajority},
	{harness.Defect{
		Name: "half-is-a-majority", // a log wins with too few votes
		File: here + "agreement.go",
		Old:  "return counted > len(log.Voters)/2",
		New:  "return counted >= len(log.Voters)/2",
	}, nothingIsLost},

	// The status leads on.
	{harness.Defect{
		Name: "await-apaches-leader", // a node that was down waits for a leader that needs its vote
		File: here + "rollback.go",
		Old:  "case peer.RunsOnHandedBack():",
		New:  "case false:",
	}, lossIsLastResort},
	{harness.Defect{
		Name: "overlook-observers", // after the way back from the middle, Apache has too few voters
		File: here + "nextstep.go",
		Old:  "c.Runs == Apache && !c.Votes",
		New:  "false",
	}, quorumIsWhole},
	{harness.Defect{
		Name: "await-a-lost-volume", // a node without a log stops the migration for ever
		File: here + "nextstep.go",
		Old:  "c.Blocks && !c.needsOthers()",
		New:  "c.Blocks",
	}, statusLeadsOn},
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
		t.Run(d.Name, func(t *testing.T) { d.Breaks(t, d.property, "TestNoMigrationLosesARecord", 10_000) })
	}
}
