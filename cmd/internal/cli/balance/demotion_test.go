package balance

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cli"
	"yakt/controller/report"
)

func TestAutomaticDemotionIsShownAndNotCalledUndone(t *testing.T) {
	sick := &report.AutomaticDemotion{Broker: 101, Policy: "demote.after", Reason: "it hangs"}
	undo := func(kind report.GoalKind, broker int32) cli.Result {
		goals := []report.Goal{{Kind: kind, Broker: &broker}}
		return &preview{Preview: report.Preview{AutomaticDemotion: sick}, options: &Options{Undo: true}, goals: goals}
	}
	listed := new(progress)
	listed.State = report.GoalsReached
	listed.AutomaticDemotion = sick

	for want, result := range map[string]cli.Result{
		"demote.after has demoted broker 101": listed,
		"broker 101 is still demoted":         undo(report.GoalDemote, 101),
		"`demote 102` is undone":              undo(report.GoalDemote, 102),
		"`drain 101` is undone":               undo(report.GoalDrain, 101),
	} {
		var text strings.Builder
		if result.Text(&text); !strings.Contains(text.String(), want) {
			t.Errorf("want %q, got:\n%s", want, &text)
		}
	}
}

func TestProgressSaysThatTheBalancerHasReliedOnASteadyISR(t *testing.T) {
	result := &progress{waited: true}
	result.State, result.BySteadyISR = report.GoalsReached, 3
	var text strings.Builder
	if result.Text(&text); !strings.Contains(text.String(), "For 3 partitions the balancer has relied on a steady ISR") {
		t.Errorf("the text is:\n%s", &text)
	}
}
