package oracle

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// removedChecks has plans that lack a check, by the API whose answers must then differ. Each of these APIs also has
// deliberate differences, whose rules must not hide the defect.
var removedChecks = map[string]harness.Defect{
	"AlterPartition": {
		Name: "restarted-broker-joins-isr",
		File: "controller/plan/partition_isr.go",
		Old:  "return seenEpoch == anyBrokerEpoch || seenEpoch == b.Epoch",
		New:  "return true",
	},
	"BrokerRegistration": {
		Name: "two-processes-share-an-id",
		File: "controller/plan/broker_registration_checks.go",
		Old:  "old != nil && v.blocksRegistration(old, req)",
		New:  "false",
	},
	"AlterPartitionAssignments": {
		Name: "replication-factor-changes-unasked",
		File: "controller/plan/partition_reassignments.go",
		Old:  "!allowFactorChange && len(wanted.Replicas) != factor",
		New:  "false",
	},
	"CreatePartitions": {
		Name: "added-partition-has-another-factor",
		File: "controller/plan/topic_grow.go",
		Old:  "assignment.Replicas, factor)",
		New:  "assignment.Replicas, len(assignment.Replicas))",
	},
}

func TestRemovedChecksFitTheSources(t *testing.T) {
	for _, defect := range removedChecks {
		_, err := defect.Overlay(t.TempDir())
		must(t, err)
	}
}

// TestRemovedChecksAreFound runs TestPlansAgreeWithApache without those checks. One run does for all, because a cluster never
// goes on from YAKt's results.
func TestRemovedChecksAreFound(t *testing.T) {
	tier.Soak(t, "oracles")
	dir := t.TempDir()
	var overlay struct{ Replace map[string]string }
	for _, defect := range removedChecks {
		file, err := defect.Overlay(dir)
		must(t, err)
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, json.Unmarshal(text, &overlay)) // This adds to the map. Each defect is in another source file.
	}

	text, err := json.Marshal(overlay)
	must(t, err)
	file := filepath.Join(dir, "all.json")
	must(t, os.WriteFile(file, text, 0o600))

	out, _ := exec.Command("go", "test", "-vet=off", "-overlay", file, "-run", "^TestPlansAgreeWithApache$", ".",
		"-all", "-seed", "1", "-requests", "2500").CombinedOutput()
	for api, defect := range removedChecks {
		found := regexp.MustCompile(`seed \d+, .* the controllers differ on ` + api + `\n.*`).Find(out)
		if found == nil {
			t.Fatalf("%s: the controllers do not differ on %s:\n%s", defect.Name, api, out)
		}
		t.Logf("%s: %s", defect.Name, found)
	}
}
