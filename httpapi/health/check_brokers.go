package health

// This file checks the brokers. cluster_nodes.go has already decided for each of them whether it serves, or why not;
// the checks here group the brokers by that condition. A fenced broker is registered, but may neither lead nor join
// an ISR (KIP-631).

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// checkBrokers runs the checks of whether the brokers serve.
func (c *cluster) checkBrokers(checks *checkList, partitions *scanResult) {
	c.checkStalledBrokers(checks, &partitions.blocked[leaderStalled])
	c.checkIsolatedLeaders(checks, &partitions.blocked[leaderIsolated])
	c.checkFencedBrokers(checks)
	c.checkCrashedBrokers(checks)
	c.checkSilentBrokers(checks)
	c.checkUnresponsiveBrokers(checks)
	c.checkQueriesSuspended(checks)
	c.checkLaggingBrokers(checks)
	c.checkSharedAddresses(checks)
	c.checkStoppingBrokers(checks)
	c.checkUnknownBrokers(checks)
	c.checkFailedDisks(checks, &partitions.blocked[leaderOnFailedDisk])
	c.checkSlowBrokers(checks)
	c.checkEarlyFencing(checks)
	c.checkMonitoringOff(checks)
	c.checkELROff(checks)
	c.checkLogsUnchecked(checks)
	c.checkNoBrokers(checks)
}

var brokerFencedCheck = definition{
	code: "BROKER_FENCED", severity: Warning,
	meaning: `A registered broker leads no partitions and is hidden from clients. It has shut down, crashed, lost its session,
		or is still starting. {yakt events --broker ID} shows which.`,
	action: `If it is starting, wait: log recovery after a crash can take long. Otherwise start it with its data, or
		[decommission it](operate/balancing.md#decommission-a-broker). If it is running and makes no progress, check its log and its
		network path to the controllers. If it is running and also listed under {BROKER_KNOWS_LOST_RECORDS}, {BROKER_REFUSED} or
		{BROKER_LOGIN_FAILED}, follow that check instead. If you have drained and stopped it, finish with {yakt unregister ID}.`,
	kafkaHint: "If a broker will not return, move its replicas with `kafka-reassign-partitions.sh`, and then run " +
		"`kafka-cluster.sh unregister`.",
}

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
	checks.add(brokerFencedCheck, found, c.brokersWith(found.ids, "is", "are")+" fenced.", fix)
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

// earlyFencingKey is the controller's setting that turns early fencing on or off.
const earlyFencingKey = "yakt.early.fencing.enable"

var earlyFencingOffCheck = definition{
	code: "EARLY_FENCING_OFF", severity: Note,
	meaning: `A crashed broker would be fenced only when its session expires, because {yakt.early.fencing.enable} is false or the
		active controller cannot reach any of the broker's listeners.`,
	action: `For a [faster failover](reference/failures.md#what-early-fencing-needs), enable the setting, and let the controllers
		connect to one of the broker's {advertised.listeners}.`,
}

// checkEarlyFencing reports that a crashed broker would not be fenced before its session ends. Either the active controller's
// settings turn that off, or it cannot reach the broker's listeners, and so could not tell that the broker has crashed.
func (c *cluster) checkEarlyFencing(checks *checkList) {
	if c.active.Settings[earlyFencingKey] == "false" && c.hasRealBrokers() {
		var found finding
		found.add(kindSetting, earlyFencingKey, "it is false")
		summary := "Early fencing is off, so a crashed broker is fenced only when its session expires."
		checks.add(earlyFencingOffCheck, found, summary, newRemedy(EnableFencing, noNode))
		return
	}

	found := c.findBrokers(func(b *image.Broker) bool { return !b.Fenced && c.active.Brokers[b.ID].Unreachable })

	summary := "The active controller cannot reach any listener of " + nameAll(kindBroker, found.ids) +
		", so it would detect a crash only when the session expires."
	checks.add(earlyFencingOffCheck, found, summary, found.remedyForAll(OpenListener))
}

// monitoringKey is the controller's setting that turns the periodic queries to brokers on or off.
const monitoringKey = "yakt.broker.monitoring.enable"

var brokerMonitoringOffCheck = definition{
	code: "BROKER_MONITORING_OFF", severity: Note,
	meaning: `The controller sends no [periodic queries](reference/failures.md#queries-to-brokers) to the brokers.`,
	action:  `Monitor their disks and certificates in another way, or remove {yakt.broker.monitoring.enable=false}.`,
}

// checkMonitoringOff says what a healthy verdict does not cover without the periodic queries.
func (c *cluster) checkMonitoringOff(checks *checkList) {
	if c.active.Settings[monitoringKey] != "false" || !c.hasRealBrokers() {
		return
	}
	var found finding
	found.add(kindSetting, monitoringKey, "it is false")
	summary := "Broker monitoring is off, so full or hung disks, unresponsive brokers, changed configs and expiring broker certificates " +
		"are not checked. The policies relieve.above and demote.after lack their evidence, and do not act."
	checks.add(brokerMonitoringOffCheck, found, summary, newRemedy(EnableMonitoring, noNode))
}

var noBrokersCheck = definition{
	code: "NO_BROKERS", severity: Note,
	meaning: `No broker has registered, as in a new cluster.`,
	action: `Format a broker with the cluster id from {yakt status}, and list the controllers in its
		{controller.quorum.bootstrap.servers}.`,
}

// checkNoBrokers reports that no broker has registered. A node without any metadata cannot know that. After a loss
// of the metadata, a new broker would only put the wrong cluster into use.
func (c *cluster) checkNoBrokers(checks *checkList) {
	hasMetadata := c.facts.Offset > 0
	if hasMetadata && c.img.NumBrokers() == 0 && len(c.lostMetadata) == 0 {
		checks.addAlways(noBrokersCheck, finding{}, "No broker is registered.", newRemedy(AddBroker, noNode))
	}
}

var brokerRefusedCheck = definition{
	code: "BROKER_REFUSED", severity: Warning,
	meaning: `A controller rejected a broker's registration within the last minute, or keeps rejecting its requests. The warning
		clears when the broker registers or the rejections stop.`,
	action: `| reason | what to do |
		| --- | --- |
		| different cluster id, or {INCONSISTENT_CLUSTER_ID} in the broker's log | The id is in each log directory's {meta.properties}. If the broker has data, point it to its own cluster. Only if it has none, empty and reformat its directories. |
		| Kafka release too old | Upgrade the broker. If the cluster is new and empty, you can instead [create it again](migrate/kafka-3.9.md#start-a-new-cluster) with a lower {--metadata-version}. |
		| duplicate broker id ({DUPLICATE_BROKER_REGISTRATION}) | Stop one of the two processes. After a crash, this clears when the previous session expires. |
		| {STALE_BROKER_EPOCH} | The id was unregistered or taken by another process, or a restore has lost the registration. Restart the broker, or stop it permanently. |
		| {CLUSTER_AUTHORIZATION_FAILED} | [Grant](reference/access-control.md#authorization) its principal {ClusterAction}. |
		| {PRINCIPAL_DESERIALIZATION_FAILURE} | The broker cannot forward requests. Its {principal.builder.class} must serialize principals as Kafka's default builder does. |`,
}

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
	checks.add(brokerRefusedCheck, found, summary, fix)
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

var shutdownDelayedCheck = definition{
	code: "SHUTDOWN_DELAYED", severity: Note,
	meaning: `A broker has asked to shut down, but its partitions would be left with too few in-sync replicas. The policy
		{max.shutdown.delay} [keeps it serving](reference/policy-rules.md#delayed-shutdowns) while other replicas catch up.`,
	action: `Wait, and do not kill the broker. {yakt policy set max.shutdown.delay=off} lets it stop now, but writes may then fail.`,
}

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
	checks.add(shutdownDelayedCheck, found, summary, fix)
}

// The next part reports the brokers that answer the controller late. Unlike hung ones, they still serve their clients.

var brokerSlowCheck = definition{
	code: "BROKER_SLOW", severity: Note,
	meaning: `A broker takes half a second or more for each request of the controller. Its leader changes take longer, and may
		[rely on a steady ISR](reference/balancer.md#no-leader-loses-records).`,
	action: `Check the broker's request queue, CPU and garbage collection, and the network from the controllers.`,
}

var brokerThrottlesControllerCheck = definition{
	code: "BROKER_THROTTLES_CONTROLLER", severity: Note,
	meaning: `The controller's user exceeds its quota {request_percentage} or {consumer_byte_rate} on a broker, usually because clients
		share that user. The broker is then slow for the controller, and may keep unclean recovery from learning the leader epochs of its logs.`,
	action: `Give the controller a user of its own in {yakt.broker.client.config}, or raise the quota.`,
}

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
	checks.add(brokerSlowCheck, slow, summary, fix)

	summary = throttling.subjectWith("throttles", "throttle") + " the controller, whose user exceeds a quota." + consequence
	fix = remedy{}.withHint("`yakt quotas` lists the quotas. Give the controller a user of its own in yakt.broker.client.config, " +
		"or raise request_percentage and consumer_byte_rate for the user that it shares with clients.")
	checks.add(brokerThrottlesControllerCheck, throttling, summary, fix)
}

// roundMillis returns a measured time with no more digits than matter, so that the check's text does not change all the time.
func roundMillis(millis int64) time.Duration {
	d := time.Duration(millis) * time.Millisecond
	if d < 100*time.Millisecond {
		return d
	}
	return d.Round(100 * time.Millisecond)
}
