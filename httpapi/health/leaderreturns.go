package health

// This file reports the leaders that have yet to return to a running broker.

import (
	"cmp"
	"fmt"

	"yakt/controller/report"
)

// checkLeadersAway notes the brokers that wait for automatic preferred leader elections, and warns of those that have waited too long.
func checkLeadersAway(checks *checkList, returns []report.LeaderReturn) {
	var found, overdue finding
	for _, r := range returns {
		state := asClause(cmp.Or(r.Wait, "They are returning now."))
		detail := fmt.Sprintf("other brokers lead %d of its %s; %s", r.Away, counted(r.Preferred, "partition"), state)
		if r.Overdue {
			overdue.addNode(kindBroker, r.Broker, detail)
		} else {
			found.addNode(kindBroker, r.Broker, detail)
		}
	}

	checks.add("LEADERS_OVERDUE", Warning, overdue, overdue.subjectWith("has", "have")+" waited too long for preferred leader elections.",
		remedy{}.withHint("Remove the cause, such as a replica that lags or a broker that keeps pausing; the next periodic election "+
			"then returns the leaders. "+
			fillInFirst("To keep the leaders away from NODES, run `yakt demote ID --yes`.", kindBroker, overdue.ids)))

	summary := found.subjectWith("is", "are") + " waiting for preferred leader elections."
	fix := remedy{}.withHint("The leaders return automatically. To return them now, run `yakt elect`.")
	checks.add("LEADERS_AWAY", Note, found, summary, fix)
}
