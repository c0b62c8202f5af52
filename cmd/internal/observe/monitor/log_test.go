package monitor

import (
	"encoding/json"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/httpapi/health"
)

func TestStartingBrokerIsNoWarningUntilItFails(t *testing.T) {
	var text strings.Builder
	log := newCheckLog(slog.New(slog.NewTextHandler(&text, nil)))
	for _, action := range []string{"wait", "wait", "start", "start", "wait"} {
		var check health.Check
		fenced := `{"code": "BROKER_FENCED", "severity": "warning", "steps": [{"action": "` + action + `"}]}`
		if err := json.Unmarshal([]byte(fenced), &check); err != nil {
			t.Fatal(err)
		}
		log.update([]health.Check{check}, false)
	}

	levels := regexp.MustCompile(`level=\w+`).FindAllString(text.String(), -1)
	if !slices.Equal(levels, []string{"level=INFO", "level=WARN"}) {
		t.Errorf("got:\n%s", &text)
	}
}
