package health

// This file shows what the policy demote.after has done to a sick broker, or is about to do. Whether clients can write is
// the business of the checks of brokers and partitions, which do not depend on the policy.

import (
	"yakt/controller/report"
)

// checkDemotions warns of the broker that the policy has demoted or is about to demote. It notes the other suspects.
func checkDemotions(checks *checkList, watch *report.Watch) {
	var demoted, blocked, pending finding
	for _, sick := range watch.Sick {
		switch {
		case sick.Demoted:
			demoted.addNode(kindBroker, sick.Broker, sick.Detail)
		case sick.Blocked:
			blocked.addNode(kindBroker, sick.Broker, sick.Detail)
		default:
			pending.addNode(kindBroker, sick.Broker, sick.Detail)
		}
	}

	const checkCause = "If BROKER_STALLED names the broker, follow that remedy first. Check the broker's disks and its network. "
	checks.add("BROKER_DEMOTED", Warning, demoted,
		"The policy demote.after has demoted "+nameAll(kindBroker, demoted.ids)+", so elections choose it last.",
		remedy{hint: checkCause + "If the fault remains, the broker blocks writes again once it leads. " +
			fillInFirst("To keep it demoted during a longer repair, run `yakt demote ID --yes`.", kindBroker, demoted.ids)})
	checks.add("DEMOTION_BLOCKED", Note, blocked, "The policy demote.after does not demote "+nameAll(kindBroker, blocked.ids)+".", remedy{})
	checks.add("DEMOTION_PENDING", Warning, pending,
		"The policy demote.after is about to demote "+nameAll(kindBroker, pending.ids)+", which may be blocking writes.",
		remedy{hint: checkCause + "A maintenance window would prevent the demotion."})
}
