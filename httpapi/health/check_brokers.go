package health

// This file checks the brokers. cluster_nodes.go has already decided for each of them whether it serves, or why not;
// the checks here group the brokers by that condition. A fenced broker is registered, but may neither lead nor join
// an ISR (KIP-631).

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// checkFencedBrokers warns of fenced brokers, and says since when they are fenced.
func (c *cluster) checkFencedBrokers(checks *checkList) {
	found := c.findBrokers(func(b *image.Broker) bool { return b.Fenced })
	c.addFencingTimes(&found)

	fix := c.remedyForBrokers(found.ids)
	absent := filter(found.ids, func(id int32) bool { return !c.isStarting(id) })
	fix.hint = c.howToDecommission(absent)
	if len(absent) == 0 {
		fix.hint = "Log recovery after a crash can take long. If a broker makes no progress, check its log and its network path " +
			"to the controllers."
	}
	if len(c.logins.ofUnknownBrokers)+len(c.logins.suspected) > 0 {
		fix.hint = strings.TrimSpace("If the broker is running, see BROKER_LOGIN_FAILED first. " + fix.hint)
	}
	checks.add("BROKER_FENCED", Warning, found, c.brokersWith(found.ids, "is", "are")+" fenced.", fix)
}

// howToDecommission says what is left to do for fenced brokers that will not return. The emptied ones have a step of their own.
func (c *cluster) howToDecommission(brokers []int32) string {
	brokers = filter(brokers, func(id int32) bool { return !c.isEmptied(id) })
	hasDrain := report.Drained(c.img)
	draining := filter(brokers, func(id int32) bool { return hasDrain[id] })

	var sentences []string
	if len(draining) > 0 {
		sentences = append(sentences, fillInFirst(
			"If NODES will not return, let its drain finish with `yakt goals --wait`, and then run `yakt unregister ID`.", kindBroker, draining))
	}
	if others := without(brokers, draining...); len(others) > 0 {
		sentences = append(sentences, fillInFirst(
			"If NODES will not return, decommission it with `yakt drain ID --yes --wait` and, once that has succeeded, `yakt unregister ID`.", kindBroker, others),
			"The drain needs enough other brokers for all replicas.")
	}
	if slices.ContainsFunc(brokers, func(id int32) bool { return c.img.NumLeaderlessOfBroker(id) > 0 }) {
		sentences = append(sentences, "A drain cannot move an offline partition, so recover those first.")
	}
	return strings.Join(sentences, " ")
}

// addFencingTimes adds to each listed broker the time of its last fencing, if the history has that.
func (c *cluster) addFencingTimes(found *finding) {
	if c.facts.History == nil || found.total == 0 {
		return
	}

	// Each broker was found once, so the ids are in the same order as the objects.
	listed := found.ids[:len(found.objects)]
	fencings := c.facts.History.LastFencings(listed)
	for i, id := range listed {
		if fencing, ok := fencings.Events[id]; ok {
			found.objects[i].Detail += ", since " + timeText(fencing.Time)
		}
	}
}

// unfencedBrokerChecks has the checks for brokers that are not fenced, and yet are not known to serve.
var unfencedBrokerChecks = []struct {
	code string
	// conditions has the conditions of the brokers that the check finds.
	conditions []report.Condition
	// singular and plural follow the names of those brokers in the summary.
	singular, plural string
	// hint ends the remedy.
	hint string
}{
	{
		code:       "BROKER_CRASHED",
		conditions: []report.Condition{report.Crashed},
		singular:   "has crashed",
		plural:     "have crashed",
		hint: "A crashed broker is fenced when its session expires, at the latest. Until then, its partitions that lack two other " +
			"live in-sync replicas acknowledge no write with acks=all, so that none rests on a single copy.",
	},
	{
		code:       "BROKER_SILENT",
		conditions: []report.Condition{report.Silent},
		singular:   "has stopped sending heartbeats",
		plural:     "have stopped sending heartbeats",
		hint: "Make sure that controller.quorum.bootstrap.servers on the broker lists every controller. " +
			"A silent broker is fenced when its session expires.",
	},
	{
		code:       "BROKER_UNRESPONSIVE",
		conditions: []report.Condition{report.Unresponsive},
		singular:   "accepts connections, but does not answer: its request handlers are blocked, or it is at its connection limit",
		plural:     "accept connections, but do not answer: their request handlers are blocked, or they are at their connection limit",
	},
	{
		code:       "BROKER_QUERIES_SUSPENDED",
		conditions: []report.Condition{report.QueriesSuspended},
		singular:   "has left two requests unanswered and is no longer queried, so it is unknown whether a disk still hangs",
		plural:     "have left two requests unanswered and are no longer queried, so it is unknown whether a disk still hangs",
		hint:       "Writes to the partitions that the broker leads may hang meanwhile.",
	},
	{
		code:       "BROKER_LAGGING",
		conditions: []report.Condition{report.Lagging},
		singular:   "is behind on metadata",
		plural:     "are behind on metadata",
		hint: "Heartbeats still arrive, so look for a network path that drops large packets (MTU), a slow disk or an " +
			"overloaded process.",
	},
	{
		code:       "BROKER_ADDRESS_SHARED",
		conditions: []report.Condition{sharedAddress},
		singular:   "advertises the address of another node",
		plural:     "advertise the address of another node",
	},
	{
		code:       "BROKER_STOPPING",
		conditions: []report.Condition{report.Stopping},
		singular:   "is shutting down",
		plural:     "are shutting down",
		hint:       "Let the shutdown finish first. A controlled shutdown waits until all other brokers have fetched the new leaders.",
	},
	{
		code:       "BROKER_UNKNOWN",
		conditions: []report.Condition{report.Unheard, report.Disconnected, report.QueryPending},
		singular:   "is in an unknown state",
		plural:     "are in an unknown state",
		hint:       "After a controller failover, this clears within seconds. If it lasts, check the network in both directions.",
	},
}

// checkUnfencedBrokers runs the unfencedBrokerChecks. Each is a warning, unless requests fail because of a broker that it
// finds.
func (c *cluster) checkUnfencedBrokers(checks *checkList) {
	for _, check := range unfencedBrokerChecks {
		found := c.findBrokers(func(b *image.Broker) bool {
			// Without an active controller all brokers are unheard, which says nothing about any of them.
			condition := c.brokerConditions[b.ID]
			if condition == report.Unheard && !c.hasLeader() {
				return false
			}
			return !b.Fenced && slices.Contains(check.conditions, condition) && !c.isStalled(b.ID)
		})

		severity := Warning
		if slices.ContainsFunc(found.ids, c.makesRequestsFail) {
			severity = Failure
		}
		summary := c.brokersWith(found.ids, check.singular, check.plural) + "."
		checks.add(check.code, severity, found, summary, c.remedyForBrokers(found.ids).withHint(check.hint))
	}
}

// makesRequestsFail reports whether clients suffer from an unfenced broker, although no partition counts as offline yet.
// The partitions of a crashed leader serve nobody. A silent broker counts if all others are out of service too. Then
// either all are dead, or none can pass a change to the controllers.
func (c *cluster) makesRequestsFail(broker int32) bool {
	noneIsLeft := c.brokerConditions[broker] == report.Silent && len(c.unusableBrokers) == c.img.NumBrokers()
	turnsAwayClients := c.brokerConditions[broker] == report.Unresponsive && c.img.NumLed(broker) > 0
	return noneIsLeft || turnsAwayClients || c.isCrashedLeader(broker) || c.leadsAtAddressOfOtherLeader(broker)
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

// earlyFencingKey is the controller's setting that turns early fencing on or off.
const earlyFencingKey = "yakt.early.fencing.enable"

// checkEarlyFencing reports that a crashed broker would not be fenced before its session ends. Either the active controller's
// settings turn that off, or it cannot reach the broker's listeners, and so could not tell that the broker has crashed.
func (c *cluster) checkEarlyFencing(checks *checkList) {
	if c.active.Settings[earlyFencingKey] == "false" && c.hasRealBrokers() {
		var found finding
		found.add(kindSetting, earlyFencingKey, "it is false")
		summary := "Early fencing is off, so a crashed broker is fenced only when its session expires."
		checks.add("EARLY_FENCING_OFF", Note, found, summary, newRemedy(EnableFencing, noNode))
		return
	}

	found := c.findBrokers(func(b *image.Broker) bool { return !b.Fenced && c.active.Brokers[b.ID].Unreachable })

	summary := "The active controller cannot reach any listener of " + nameAll(kindBroker, found.ids) +
		", so it would detect a crash only when the session expires."
	checks.add("EARLY_FENCING_OFF", Note, found, summary, found.remedyForAll(OpenListener))
}

// monitoringKey is the controller's setting that turns the periodic queries to brokers on or off.
const monitoringKey = "yakt.broker.monitoring.enable"

// checkMonitoringOff says what a healthy verdict does not cover without the periodic queries.
func (c *cluster) checkMonitoringOff(checks *checkList) {
	if c.active.Settings[monitoringKey] != "false" || !c.hasRealBrokers() {
		return
	}
	var found finding
	found.add(kindSetting, monitoringKey, "it is false")
	summary := "Broker monitoring is off, so full or hung disks, unresponsive brokers, changed configs and expiring broker certificates " +
		"are not checked. The policies relieve.above and demote.after lack their evidence, and do not act."
	checks.add("BROKER_MONITORING_OFF", Note, found, summary, newRemedy(EnableMonitoring, noNode))
}

// checkNoBrokers reports that no broker has registered. A node without any metadata cannot know that. After a loss
// of the metadata, a new broker would only put the wrong cluster into use.
func (c *cluster) checkNoBrokers(checks *checkList) {
	hasMetadata := c.facts.Offset > 0
	if hasMetadata && c.img.NumBrokers() == 0 && len(c.lostMetadata) == 0 {
		checks.addAlways("NO_BROKERS", Note, finding{}, "No broker is registered.", newRemedy(AddBroker, noNode))
	}
}

// checkRefusedBrokers warns of brokers that a controller has lately refused.
func (c *cluster) checkRefusedBrokers(checks *checkList) {
	var refusals []report.RefusedBroker
	for _, node := range c.reports() {
		refusals = append(refusals, node.Refused...)
	}

	// For a broker that knows lost records, a refusal is only a symptom, and its reason may advise a restart.
	refusals = slices.DeleteFunc(refusals, func(r report.RefusedBroker) bool { return c.knowsLostRecords(r.ID) })

	// A broker tries all controllers, so several may report it. Only the latest refusal of each id and host stays.
	slices.SortFunc(refusals, func(a, b report.RefusedBroker) int {
		latestFirst := b.Time.Compare(a.Time)
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Host, b.Host), latestFirst)
	})
	refusals = slices.CompactFunc(refusals, func(a, b report.RefusedBroker) bool {
		return a.ID == b.ID && a.Host == b.Host
	})

	var found finding
	var fix remedy
	for _, refusal := range refusals {
		detail := fmt.Sprintf("from %s, last rejected at %s with %s", refusal.Host, timeText(refusal.Time), refusal.Reason)
		found.addNode(kindBroker, refusal.ID, detail)

		action := FixBroker
		if refusal.NeedsRestart {
			action = RestartBroker
		}
		fix.add(action, kindBroker, refusal.ID)
	}

	summary := found.subjectWith("is", "are") + " being rejected by the controllers."
	checks.add("BROKER_REFUSED", Warning, found, summary, fix)
}

// needsRestart reports whether a broker runs, but cannot register without a restart.
func (c *cluster) needsRestart(broker int32) bool {
	return slices.ContainsFunc(c.active.Refused, func(r report.RefusedBroker) bool { return r.ID == broker && r.NeedsRestart })
}

// findBrokers returns the registered brokers that a function selects, in the order of their ids.
func (c *cluster) findBrokers(selects func(*image.Broker) bool) finding {
	var found finding
	for b := range c.img.Brokers() {
		if selects(b) {
			found.addNode(kindBroker, b.ID, c.describeBroker(b))
		}
	}
	return found
}

// remedyForBrokers returns what ends the condition of each of some brokers.
func (c *cluster) remedyForBrokers(ids []int32) remedy {
	var fix remedy
	for _, id := range ids {
		c.addBrokerStep(&fix, c.hosts.at(id).action, id)
	}
	return fix
}

// describeBroker returns the detail that a check shows beside a broker: where it runs, or the address that it shares.
// For a fenced broker, it adds whatever else is known, such as that it is starting.
func (c *cluster) describeBroker(b *image.Broker) string {
	condition := c.brokerConditions[b.ID]
	switch {
	case condition == sharedAddress:
		return c.sharedAddresses[b.ID]
	case b.Fenced && condition != report.Fenced:
		return describeLocation(b) + ", it " + brokerMeanings[condition].words
	}
	return describeLocation(b)
}

// describeLocation returns the first listener and the rack of a broker. The broker has chosen these texts, so their
// length is limited.
func describeLocation(b *image.Broker) string {
	text := "no listener"
	if len(b.EndPoints) > 0 {
		text = fmt.Sprintf("%.255s, port %d", b.EndPoints[0].Host, b.EndPoints[0].Port)
	}
	if b.Rack != nil {
		text += fmt.Sprintf(", rack %.100s", *b.Rack)
	}
	return text
}

// The next part reports the controlled shutdowns that the policy max.shutdown.delay holds back.

// checkShutdownsDelayed reports the brokers that keep serving although they have asked to shut down.
func (c *cluster) checkShutdownsDelayed(checks *checkList) {
	var found finding
	for b := range c.img.Brokers() {
		if account := c.active.Brokers[b.ID]; account.ShutdownDelaySeconds > 0 && b.Active() {
			found.addNode(kindBroker, b.ID, fmt.Sprintf("it keeps serving until broker %d has caught up, for at most %s more",
				account.ShutdownAwaits, printed.Roughly(account.ShutdownDelaySeconds)))
		}
	}

	summary := "The policy max.shutdown.delay delays the shutdown of " + nameAll(kindBroker, found.ids) +
		", because partitions would be left with too few in-sync replicas."
	fix := remedy{}.withHint("Wait, and do not kill the process. The shutdown continues by itself. " +
		"To let it continue now, although writes may fail, run `yakt policy set max.shutdown.delay=off`.")
	checks.add("SHUTDOWN_DELAYED", Note, found, summary, fix)
}

// The next part reports the brokers that answer the controller late. Unlike hung ones, they still serve their clients.

// checkSlowBrokers reports the brokers that are overloaded, and those that throttle the controller.
func (c *cluster) checkSlowBrokers(checks *checkList) {
	var slow, throttling finding
	for b := range c.img.Brokers() {
		account := c.active.Brokers[b.ID]
		switch {
		case account.Hangs():
			// Its last answers are old, and another check reports it.
		case account.ThrottleMillis > 0:
			throttling.addNode(kindBroker, b.ID, fmt.Sprintf("it delays each request by %v", roundMillis(account.ThrottleMillis)))
		case account.ResponseMillis > 0:
			slow.addNode(kindBroker, b.ID, fmt.Sprintf("it takes %v for a request", roundMillis(account.ResponseMillis)))
		}
	}

	const consequence = " Leader changes there take longer, and may rely on a steady ISR."
	summary := slow.subjectWith("answers", "answer") + " the controller slowly." + consequence
	fix := remedy{}.withHint("Check the broker's request queue, CPU and garbage collection, and the network from the controllers.")
	checks.add("BROKER_SLOW", Note, slow, summary, fix)

	summary = throttling.subjectWith("throttles", "throttle") + " the controller, whose user exceeds a quota." + consequence
	fix = remedy{}.withHint("`yakt quotas` lists the quotas. Give the controller a user of its own in yakt.broker.client.config, " +
		"or raise request_percentage and consumer_byte_rate for the user that it shares with clients.")
	checks.add("BROKER_THROTTLES_CONTROLLER", Note, throttling, summary, fix)
}

// roundMillis returns a measured time with no more digits than matter, so that the check's text does not change all the time.
func roundMillis(millis int64) time.Duration {
	d := time.Duration(millis) * time.Millisecond
	if d < 100*time.Millisecond {
		return d
	}
	return d.Round(100 * time.Millisecond)
}
