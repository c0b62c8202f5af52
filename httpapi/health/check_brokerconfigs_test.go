package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestBrokerThatDoesNotApplyAConfigIsAWarning(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.ConfigsNotApplied = map[int32][]string{102: {"log.retention.ms"}}
	report := w.Status(w.img)
	if report.Verdict != Warning || codes(report.Checks) != "BROKER_CONFIGS_NOT_APPLIED" {
		t.Fatalf("want a warning, got %+v", report.Checks)
	}
	if broker := report.Checks[0].Objects[0]; broker.Name != "102" || !strings.Contains(broker.Detail, "log.retention.ms") {
		t.Errorf("want broker 102 with its config, got %+v", broker)
	}

	restricted := Status(w.img, w.Facts, Sight{Topic: seesAll.Topic})
	if restricted.Verdict != Warning || !strings.Contains(fmt.Sprint(restricted.Checks), valuesHidden) {
		t.Errorf("want the warning without the config, got %+v", restricted.Checks)
	}
}
