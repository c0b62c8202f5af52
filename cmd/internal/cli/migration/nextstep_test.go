package migration

import (
	"strings"
	"testing"

	"yakt/cmd/internal/migration/takeover"
)

func TestNextStep(t *testing.T) {
	leader := controllerState{NodeID: 1, Runs: takeover.Apache, Votes: true, Leads: true}
	node := func(id int32, runs takeover.Role) controllerState {
		return controllerState{NodeID: id, Address: "host:9093", Runs: runs, Votes: id >= 0}
	}
	for want, all := range map[string][]controllerState{
		"Wait until Apache's controller at host:9093 has a leader":     {node(-1, takeover.Apache)},
		"stays with Apache's controllers. To migrate: On node 2, stop": {leader, node(2, takeover.Apache)},
		"To migrate: On node 1, stop":                                  {leader},
		"On node 3, stop": {
			leader, node(2, takeover.Waiting), node(3, takeover.Apache),
		},
		"Node 3 runs Apache's controller, but does not vote": {leader, {NodeID: 3, Runs: takeover.Apache}},
		"--undo` first": {leader, node(2, silent)},
	} {
		r := progressReport{Controllers: all}
		if all[0].Leads {
			r.Active = takeover.Apache
		}
		if step, complete := r.next(); complete || !strings.Contains(step, want) {
			t.Errorf("got %q, want %q", step, want)
		}
	}
}
