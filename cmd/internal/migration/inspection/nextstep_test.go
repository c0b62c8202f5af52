package inspection

import (
	"strings"
	"testing"

	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/takeover"
)

func TestNextStep(t *testing.T) {
	voter := agreement.Controller{Votes: true, Follows: true}
	leader := Controller{NodeID: 1, Runs: takeover.Apache, Votes: true, Leads: true, facts: voter}
	observer := Controller{NodeID: 3, Runs: takeover.Apache, facts: agreement.Controller{Follows: true}}
	formatted := observer
	formatted.Votes = true // under its old directory id
	empty := Controller{NodeID: 3, Runs: takeover.Waiting}
	empty.facts = agreement.Controller{Blocks: true, Reason: agreement.NoLog}
	node := func(id int32, runs takeover.Role) Controller {
		return Controller{NodeID: id, Address: "host:9093", Runs: runs, Votes: id >= 0, facts: voter}
	}
	for want, all := range map[string][]Controller{
		"Wait until Apache's controller at host:9093 has a leader":     {node(-1, takeover.Apache)},
		"stays with Apache's controllers. To migrate: On node 2, stop": {leader, node(2, takeover.Apache)},
		"To migrate: On node 1, stop":                                  {leader},
		"On node 3, stop": {
			leader, node(2, takeover.Waiting), node(3, takeover.Apache),
		},
		"add-controller":                                  {leader, observer},
		"remove-controller":                               {leader, formatted},
		"does not vote or follow":                         {leader, {NodeID: 3, Runs: takeover.Apache}},
		"Only if it is permanently lost: On node 2, stop": {leader, node(2, takeover.Apache), empty},
		"--undo` first":                                   {leader, node(2, agreement.Silent)},
	} {
		r := Report{Controllers: all}
		if all[0].Leads {
			r.Active = takeover.Apache
		}
		if step, complete := r.nextStep(); complete || !strings.Contains(step, want) {
			t.Errorf("got %q, want %q", step, want)
		}
	}
}

// After a rollback, Apache's controllers name no ids until they have a leader.
func TestControllersWithoutIDsAreNotACompleteMigration(t *testing.T) {
	s := &search{found: map[string]*Controller{}}
	for _, addr := range []string{"a:9093", "b:9093"} {
		s.add(-1, addr).Runs = takeover.Apache
	}
	r := Report{Controllers: s.uniqueControllers()}
	if step, complete := r.nextStep(); complete || !strings.Contains(step, "at a:9093 has a leader") {
		t.Errorf("got %q", step)
	}
}

func TestNextStepBesideCombinedNodes(t *testing.T) {
	follows := agreement.Controller{Follows: true}
	idle := Controller{NodeID: 1, Runs: takeover.Apache, Combined: true}
	leading := Controller{NodeID: 1, Runs: takeover.Apache, Combined: true, Votes: true, Leads: true, facts: follows}
	down := Controller{NodeID: -1, Address: "kafka:9093", Runs: agreement.Silent, Combined: true}
	withLog := Controller{NodeID: 11, Runs: takeover.RoleYAKt}
	stopped := Controller{NodeID: 12, Address: "yakt:9094", Runs: agreement.Silent}
	withCopy := Controller{NodeID: 13, Address: "yakt:9094", Runs: takeover.Waiting, facts: agreement.Controller{Epoch: 1}}
	handedBack := Controller{NodeID: 11, Runs: agreement.HandedBack}

	for want, r := range map[string]Report{
		"Start YAKt's node at yakt:9094":        {Controllers: []Controller{down, withLog, stopped}},
		"Start the combined node at kafka:9093": {Controllers: []Controller{down, withLog, withCopy}},
		"Wait until YAKt's nodes have a leader": {Controllers: []Controller{idle, withLog, withCopy}},
		"take-over --server yakt:9094 --yes":    {Controllers: []Controller{idle, withCopy}},
		"YAKt's nodes have rolled back":         {Controllers: []Controller{idle, handedBack}},
		"node 11 has missed the rollback":       {Controllers: []Controller{leading, withLog}, Active: takeover.Apache},
		"the brokers 1 is ahead":                {Controllers: []Controller{idle, withLog}, Active: takeover.RoleYAKt, Lost: []int32{1}},
	} {
		r.hasCombined = true
		r.yaktNodeResponded = true
		if step, complete := r.nextStep(); complete || !strings.Contains(step, want) {
			t.Errorf("got %q, want %q", step, want)
		}
	}
}
