package balance

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/report"
)

// may has the operator's permissions.
func (w *world) may(_ access.Operation, on access.Resource) bool {
	return on != access.Topic(w.hiddenTopic)
}

func TestRefusalsAndNotesNameNoHiddenTopic(t *testing.T) {
	scoped := report.Goal{Kind: report.GoalRebalance, Topics: "secret"}
	for name, test := range map[string]struct {
		prepare func(*world)
		change  report.GoalChange
	}{
		"an impossible drain": {
			func(w *world) { w.topic("secret", mib, []int32{1, 2, 3}) },
			add(drain(3)),
		},
		"a move that stalls": {
			func(w *world) {
				w.setMinISRInFiles(2)
				w.topic("secret", mib, []int32{3})
			},
			report.GoalChange{Add: []report.Goal{drain(3)}, Store: true},
		},
		"a list of moves": {
			func(w *world) { w.topic("secret", mib, []int32{1, 3}) },
			report.GoalChange{Add: []report.Goal{drain(3)}, ListMoves: true},
		},
		"a replaced rebalance": {
			func(w *world) {
				w.topic("secret", mib, []int32{1}, []int32{1})
				w.store(add(scoped))
			},
			report.GoalChange{Add: []report.Goal{rebalance}},
		},
	} {
		w := newWorld(t, brokers(3)...)
		test.prepare(w)
		for _, hidden := range []string{"", "secret"} {
			w.hiddenTopic = hidden
			preview, refusal := w.ask(test.change)
			told := fmt.Sprint(preview.Notes, preview.Assignments, refusal)
			if strings.Contains(told, "secret") != (hidden == "") {
				t.Errorf("%s, with %q hidden: %s", name, hidden, told)
			}
		}
	}
}

func TestPatternsFindNoHiddenTopic(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("secret", mib, []int32{1})
	for _, pattern := range []string{"secret", "s*"} {
		for _, hidden := range []string{"", "secret"} {
			w.hiddenTopic = hidden
			_, refusal := w.ask(report.GoalChange{Add: []report.Goal{{Kind: report.GoalRebalance, Except: pattern}}})
			if (refusal != nil) != (hidden != "") {
				t.Errorf("%s, with %q hidden: %v", pattern, hidden, refusal)
			}
		}
	}
}

func TestNotesOnThrottlesListNoHiddenTopic(t *testing.T) {
	may := Permissions((&world{hiddenTopic: "secret"}).may)
	if got := may.listByConfig([]string{"orders", "secret"}); got != "orders, topics that you may not describe" {
		t.Error(got)
	}
}
