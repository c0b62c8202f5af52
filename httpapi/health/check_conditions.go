package health

// This file checks the brokers that are not fenced, and yet are not known to serve. cluster_nodes.go has already decided
// the condition of each, and each condition has a check.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
)

// findUnfenced returns the unfenced brokers that are in one of some conditions. Stalled brokers have a check of their own.
func (c *cluster) findUnfenced(conditions ...report.Condition) finding {
	return c.findBrokers(func(b *image.Broker) bool {
		// Without an active controller all brokers are unheard, which says nothing about any of them.
		condition := c.brokerConditions[b.ID]
		if condition == report.Unheard && !c.hasLeader() {
			return false
		}
		return !b.Fenced && slices.Contains(conditions, condition) && !c.isStalled(b.ID)
	})
}

var brokerCrashedCheck = definition{
	code: "BROKER_CRASHED", severity: Warning, except: exception{Failure, "if it leads a partition"},
	meaning: `A broker process has exited, but is not fenced yet. Usually some of its partitions lack two other live in-sync
		replicas, so it [stays in their ISRs](reference/failures.md#when-a-broker-crashes) until its session expires. Until then they
		acknowledge no write with {acks=all}. Those that it leads are unavailable, but not counted as offline.`,
	action: `Find the cause in the broker or kernel log, and start the broker with its data.`,
}

func (c *cluster) checkCrashedBrokers(checks *checkList) {
	found := c.findUnfenced(report.Crashed)
	leads := slices.ContainsFunc(found.ids, c.isCrashedLeader)
	summary := c.brokersWith(found.ids, "has", "have") + " crashed."
	fix := c.remedyForBrokers(found.ids)
	fix.hint = "A crashed broker is fenced when its session expires, at the latest. Until then, its partitions that lack two other " +
		"live in-sync replicas acknowledge no write with acks=all, so that none rests on a single copy."
	checks.add(brokerCrashedCheck.exceptIf(leads), found, summary, fix)
}

var brokerSilentCheck = definition{
	code: "BROKER_SILENT", severity: Warning, except: exception{Failure, "if no usable broker remains"},
	meaning: `A broker has sent no heartbeat for half a session or five seconds, whichever is shorter. A broker with a long
		heartbeat interval gets more time. It keeps leading its partitions until its session expires, which
		[can be extended](reference/failures.md#when-brokers-cannot-reach-the-active-controller).

		If all brokers are silent after a failover, they may not have found the active controller. They still serve their
		partitions, but cannot forward changes.`,
	action: `Check the machine, the process (for example, long GC pauses) and the network. Make sure that the broker's
		{controller.quorum.bootstrap.servers} lists every controller.`,
}

func (c *cluster) checkSilentBrokers(checks *checkList) {
	found := c.findUnfenced(report.Silent)

	// If no broker is left, either all are dead, or none can pass a change to the controllers.
	noneIsLeft := len(c.unusableBrokers) == c.img.NumBrokers()
	summary := c.brokersWith(found.ids, "has", "have") + " stopped sending heartbeats."
	fix := c.remedyForBrokers(found.ids)
	fix.hint = "Make sure that controller.quorum.bootstrap.servers on the broker lists every controller. " +
		"A silent broker is fenced when its session expires."
	checks.add(brokerSilentCheck.exceptIf(noneIsLeft), found, summary, fix)
}

var brokerUnresponsiveCheck = definition{
	code: "BROKER_UNRESPONSIVE", severity: Failure, except: exception{Warning, "if it leads no partition"},
	meaning: `For 30 seconds, a broker has accepted the controller's connections and answered nothing, while other brokers answer.
		Either it is at {max.connections} and serves only its connected clients, or a hung disk blocks all its request handlers.`,
	action: `If its connected clients work, raise the limit or close idle clients. Otherwise ask {yakt can-stop ID}, and stop
		the broker as for {BROKER_STALLED}.`,
}

func (c *cluster) checkUnresponsiveBrokers(checks *checkList) {
	found := c.findUnfenced(report.Unresponsive)
	leads := slices.ContainsFunc(found.ids, func(id int32) bool { return c.img.NumLed(id) > 0 })
	summary := c.brokersWith(found.ids,
		"accepts connections, but does not answer: its request handlers are blocked, or it is at its connection limit.",
		"accept connections, but do not answer: their request handlers are blocked, or they are at their connection limit.")
	checks.add(brokerUnresponsiveCheck.exceptIf(!leads), found, summary, c.remedyForBrokers(found.ids))
}

var brokerQueriesSuspendedCheck = definition{
	code: "BROKER_QUERIES_SUSPENDED", severity: Warning,
	meaning: `A broker has left two requests unanswered, so the controller has
		[stopped querying it](reference/failures.md#queries-to-brokers). A disk may still hang. {yakt can-stop} and the balancer
		do not rely on the broker, and elections avoid it.

		A network that has dropped large packets can cause this too, often for all brokers. The suspension outlasts its repair.`,
	action: `Check its disks. If one hangs, ask {yakt can-stop ID}, and stop the broker as for {BROKER_STALLED}.
		If all work, run {yakt brokers resume-queries ID}. During a hang, that would block two more request handlers.`,
}

func (c *cluster) checkQueriesSuspended(checks *checkList) {
	found := c.findUnfenced(report.QueriesSuspended)
	summary := c.brokersWith(found.ids, "has left two requests unanswered and is", "have left two requests unanswered and are") +
		" no longer queried, so it is unknown whether a disk still hangs."
	fix := c.remedyForBrokers(found.ids).withHint("Writes to the partitions that the broker leads may hang meanwhile.")
	checks.add(brokerQueriesSuspendedCheck, found, summary, fix)
}

var brokerLaggingCheck = definition{
	code: "BROKER_LAGGING", severity: Warning,
	meaning: `A broker does not fetch or apply the metadata log, so its new partitions accept no messages and other brokers
		cannot finish a controlled shutdown. It still sends heartbeats, so it is not fenced for its metadata lag.
		A broker that stops altogether is reported as {BROKER_STALLED} instead.`,
	action:    `Read its log. Look for a wrong MTU that drops large packets, a slow disk or an overloaded process.`,
	kafkaHint: "Check the broker's disk, load and connection to the active controller.",
}

func (c *cluster) checkLaggingBrokers(checks *checkList) {
	found := c.findUnfenced(report.Lagging)
	summary := c.brokersWith(found.ids, "is", "are") + " behind on metadata."
	fix := c.remedyForBrokers(found.ids)
	fix.hint = "Heartbeats still arrive, so look for a network path that drops large packets (MTU), a slow disk or an overloaded process."
	checks.add(brokerLaggingCheck, found, summary, fix)
}

var brokerAddressSharedCheck = definition{
	code: "BROKER_ADDRESS_SHARED", severity: Warning, except: exception{Failure, "if two leaders share their only address"},
	meaning: `A broker advertises the same host and port as another node, often because of a copied properties file. Clients and
		followers reach only one of the two.`,
	action: `Give each broker its own {advertised.listeners}, and restart the changed brokers.`,
}

func (c *cluster) checkSharedAddresses(checks *checkList) {
	found := c.findUnfenced(sharedAddress)
	hidesLeader := slices.ContainsFunc(found.ids, c.leadsAtAddressOfOtherLeader)
	summary := c.brokersWith(found.ids, "advertises", "advertise") + " the address of another node."
	checks.add(brokerAddressSharedCheck.exceptIf(hidesLeader), found, summary, c.remedyForBrokers(found.ids))
}

// leadsAtAddressOfOtherLeader reports whether two leaders share their only address, so that clients miss one of them. With
// several listeners, the shared one may be unused.
func (c *cluster) leadsAtAddressOfOtherLeader(broker int32) bool {
	leadsAtSameAddress := func(id int32) bool {
		sameAddress := normalizeAddress(c.sharedAddresses[id]) == normalizeAddress(c.sharedAddresses[broker])
		return c.brokerConditions[id] == sharedAddress && sameAddress && c.img.NumLed(id) > 0 &&
			len(c.hosts.at(id).registration.EndPoints) == 1 && !c.hosts.at(id).registration.Manual()
	}
	return leadsAtSameAddress(broker) && len(filter(slices.Collect(maps.Keys(c.sharedAddresses)), leadsAtSameAddress)) > 1
}

var brokerStoppingCheck = definition{
	code: "BROKER_STOPPING", severity: Warning,
	meaning: `A broker is in controlled shutdown, which finishes once all other brokers know the new leaders.`,
	action:  `Wait, then start it again. If the shutdown hangs, look for {BROKER_LAGGING}.`,
}

func (c *cluster) checkStoppingBrokers(checks *checkList) {
	found := c.findUnfenced(report.Stopping)
	summary := c.brokersWith(found.ids, "is", "are") + " shutting down."
	fix := c.remedyForBrokers(found.ids)
	fix.hint = "Let the shutdown finish first. A controlled shutdown waits until all other brokers have fetched the new leaders."
	checks.add(brokerStoppingCheck, found, summary, fix)
}

var brokerUnknownCheck = definition{
	code: "BROKER_UNKNOWN", severity: Warning,
	meaning: `A broker's state is unknown: the active controller has not heard enough from it yet or awaits its answer to a query,
		or it has closed its connections. After a failover, this clears within seconds.`,
	action: `If the warning persists, check the process, and the network between it and the controllers in both directions.`,
	kafkaHint: "A broker's state is unknown if it has stopped fetching metadata, or may have just restarted. " +
		"If this persists, check its process.",
}

func (c *cluster) checkUnknownBrokers(checks *checkList) {
	found := c.findUnfenced(report.Unheard, report.Disconnected, report.QueryPending)
	summary := c.brokersWith(found.ids, "is", "are") + " in an unknown state."
	fix := c.remedyForBrokers(found.ids)
	fix.hint = "After a controller failover, this clears within seconds. If it lasts, check the network in both directions."
	checks.add(brokerUnknownCheck, found, summary, fix)
}
