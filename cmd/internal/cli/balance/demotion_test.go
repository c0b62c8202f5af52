package balance

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cli"
	"yakt/controller/query"
)

func TestAutomaticDemotionIsShownAndNotCalledUndone(t *testing.T) {
	sick := &query.AutomaticDemotion{Broker: 101, Policy: "demote.after", Reason: "it hangs"}
	undo := func(kind query.GoalKind, broker int32) cli.Result {
		goals := []query.Goal{{Kind: kind, Broker: &broker}}
		return &preview{Preview: query.Preview{AutomaticDemotion: sick}, options: &Options{Undo: true}, goals: goals}
	}
	listed := new(progress)
	listed.State = query.GoalsReached
	listed.AutomaticDemotion = sick

	for want, result := range map[string]cli.Result{
		"demote.after has demoted broker 101": listed,
		"broker 101 is still demoted":         undo(query.GoalDemote, 101),
		"`demote 102` is undone":              undo(query.GoalDemote, 102),
		"`drain 101` is undone":               undo(query.GoalDrain, 101),
	} {
		var text strings.Builder
		if result.Text(&text); !strings.Contains(text.String(), want) {
			t.Errorf("want %q, got:\n%s", want, &text)
		}
	}
}

func TestProgressSaysThatTheBalancerHasReliedOnASteadyISR(t *testing.T) {
	result := &progress{waited: true}
	result.State, result.BySteadyISR = query.GoalsReached, 3
	var text strings.Builder
	if result.Text(&text); !strings.Contains(text.String(), "For 3 partitions the balancer has relied on a steady ISR") {
		t.Errorf("the text is:\n%s", &text)
	}
}
