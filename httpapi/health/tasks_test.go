package health

import (
	"strings"
	"testing"
)

func TestFailingTaskOfAStandbyOrAShadowIsAWarning(t *testing.T) {
	failing := map[string]string{"take a snapshot": "since noon: permission denied"}
	standby, shadow := newWorld(true), newWorld(true)
	standby.Members[2].Node.FailingTasks = failing
	shadow.Shadow, shadow.ShadowTasks = true, failing

	for w, wantSteps := range map[*world]string{standby: "[{fix-task controller [3]}]", shadow: "[]"} {
		r := w.Status(w.img)
		if r.Verdict != Warning || !strings.Contains(r.Summary, "take a snapshot") || firstSteps(r.Checks) != wantSteps ||
			!strings.Contains(r.Checks[0].Objects[0].Detail, "permission denied") {
			t.Errorf("want a warning with the steps %s, got %+v", wantSteps, r.Checks)
		}
	}
}
