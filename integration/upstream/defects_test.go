package upstream

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// defects has deliberate mistakes, each with a test of Apache's that must notice it.
var defects = map[string]harness.Defect{
	"org.apache.kafka.server.UncleanLeaderElectionTest#testUncleanLeaderElectionDisabledClassic": {
		Name: "unclean-election-without-permission",
		File: "controller/plan/election.go",
		// The test looks for only seconds, so the defect also skips the wait for the replicas' logs.
		Old: "leader = c.defaultCandidate()",
		New: "if leader = c.uncleanLeader(); leader != records.NoLeader { return leader, true }",
	},
	"kafka.api.AuthorizerIntegrationTest#testUnauthorizedDeleteTopicsWithDescribe": {
		Name: "any-acl-allows-everything",
		File: "controller/access/authorizer.go",
		Old:  "allowing == nil && granted.includes(op)",
		New:  "allowing == nil",
	},
	// This test has known failures, behind which the defect must not hide.
	"kafka.api.PlaintextAdminIntegrationTest#testValidIncrementalAlterConfigs": {
		Name: "subtract-keeps-the-element",
		File: "controller/plan/config_alter.go",
		Old:  "case !add && i >= 0:",
		New:  "case !add && i >= len(list):",
	},
}

// overlayOfDefects returns the file with which `go build -overlay` plants all defects.
func overlayOfDefects(t *testing.T) string {
	t.Helper()
	var overlay struct{ Replace map[string]string }
	for _, defect := range defects {
		file, err := defect.Overlay(t.TempDir())
		if err == nil {
			err = json.Unmarshal([]byte(read(t, file)), &overlay) // adds to the map
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "overlay.json")
	text, err := json.Marshal(overlay)
	if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

// A change that rewrites the line of a defect fails here, long before the soak builds it.
func TestDeliberateDefectsFitTheSource(t *testing.T) {
	for _, defect := range defects {
		if _, err := defect.Overlay(t.TempDir()); err != nil {
			t.Error(err)
		}
	}
}

// One build has all defects. Each test must pass without them, and reaches only its own.
func TestDeliberateDefectsFailTheSuite(t *testing.T) {
	tier.Soak(t, "defects")
	dir := harness.TempDir(t)
	s, tests := newSuite(t, dir, 1), slices.Sorted(maps.Keys(defects))
	binary := filepath.Join(dir, "defective")
	tool(t, "go", "build", "-overlay", overlayOfDefects(t), "-o", binary, "yakt/cmd/yakt")

	fails := func(r result) bool { return s.known.judge(r) == unexpected }
	results := s.run(t, "defects", binary, tests)
	for test, defect := range defects {
		i := slices.IndexFunc(results, func(r result) bool { return related(r.Name, test) && r.Controllers > 0 && fails(r) })
		if i < 0 {
			t.Errorf("%s does not notice the defect %s", test, defect.Name)
			continue
		}
		t.Logf("%s is noticed: %.300s", defect.Name, s.known.unexplained(results[i])[0])
	}
	if results := s.runYAKt(t, harness.Binary(t), tests); slices.ContainsFunc(results, fails) {
		t.Errorf("a test fails without the defects too: %+v", results)
	}
}
