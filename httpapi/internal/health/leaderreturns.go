package health

// This file reports the leaders that have yet to return to a running broker.

import (
	"cmp"
	"fmt"

	"yakt/controller/query"
)

// checkLeadersAway notes the brokers that wait for automatic preferred leader elections.
func checkLeadersAway(checks *checkList, returns []query.LeaderReturn) {
	var found finding
	for _, r := range returns {
		state := asClause(cmp.Or(r.Wait, "They are returning now."))
		found.addNode(kindBroker, r.Broker, fmt.Sprintf("other brokers lead %d of its %s; %s", r.Away, counted(r.Preferred, "partition"), state))
	}

	summary := found.subjectWith("is", "are") + " waiting for preferred leader elections."
	fix := remedy{}.withHint("The leaders return automatically. To return them now, run `yakt elect`.")
	checks.add("LEADERS_AWAY", Note, found, summary, fix)
}
