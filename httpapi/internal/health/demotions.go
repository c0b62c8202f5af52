package health

// This file shows what the policy demote.after has done to a sick broker, or is about to do. Whether clients can write is
// the business of the checks of brokers and partitions, which do not depend on the policy.

import "yakt/controller/query"

// checkDemotions warns of the broker that the policy has demoted, and notes the others against which it has evidence.
func checkDemotions(checks *checkList, watch *query.Watch) {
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

	checks.add("BROKER_DEMOTED", Warning, demoted,
		"The policy demote.after has demoted "+nameAll(kindBroker, demoted.ids)+", which now leads only where no other broker can.",
		remedy{hint: "Check the broker's disks and its network. If the fault remains, the broker blocks writes again once it leads."})
	checks.add("DEMOTION_BLOCKED", Note, blocked, "The policy demote.after does not demote "+nameAll(kindBroker, blocked.ids)+".", remedy{})
	checks.add("DEMOTION_PENDING", Note, pending,
		"The policy demote.after is about to demote "+nameAll(kindBroker, pending.ids)+".", remedy{})
}
