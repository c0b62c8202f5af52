package health

// This file checks what the registrations of the brokers show that clients will trip over: dummy brokers, listeners that
// differ, addresses that lead elsewhere, cordons, and features that are off. All but the first can be intended, and are notes.

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
	"yakt/records/text/printed"
)

// securityProtocols has the names of Kafka's security protocols, by their numbers.
var securityProtocols = map[int16]string{0: "PLAINTEXT", 1: "SSL", 2: "SASL_PLAINTEXT", 3: "SASL_SSL"}

// listenerGroup has the brokers' listeners with one name. A client that bootstraps at one of them gets the others.
type listenerGroup struct {
	// name is cut to a length that fits into a sentence.
	name string
	// ofBroker has the listener of each broker that has one with this name.
	ofBroker map[int32]records.Endpoint
}

// checkRegistrations runs the checks of whether clients will trip over something that the brokers have registered.
func (c *cluster) checkRegistrations(checks *checkList) {
	c.checkDummies(checks)
	c.checkListenersDiffer(checks)
	c.checkLocalAddresses(checks)
	c.checkReusedAddresses(checks)
	c.checkCordons(checks)
	c.checkFeaturesBehind(checks)
}

// brokersWhere returns the ids of the brokers whose listener meets a condition, in ascending order.
func (g listenerGroup) brokersWhere(condition func(records.Endpoint) bool) []int32 {
	var ids []int32
	for id, endpoint := range g.ofBroker {
		if condition(endpoint) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// commonProtocol returns the security protocol that most of the listeners have. Among equals it is the lowest.
func (g listenerGroup) commonProtocol() int16 {
	counts := map[int16]int{}
	for _, endpoint := range g.ofBroker {
		counts[endpoint.SecurityProtocol]++
	}
	protocols := slices.Sorted(maps.Keys(counts))
	return slices.MaxFunc(protocols, func(a, b int16) int { return counts[a] - counts[b] })
}

// advertisedBrokers returns the brokers that clients are told of, without those that have no process.
func (c *cluster) advertisedBrokers() []*image.Broker {
	var brokers []*image.Broker
	for b := range c.img.Brokers() {
		if !b.Fenced && !b.Manual() {
			brokers = append(brokers, b)
		}
	}
	return brokers
}

// groupListeners returns the listeners of some brokers, in the order of their names.
func groupListeners(brokers []*image.Broker) []listenerGroup {
	byName := map[string]map[int32]records.Endpoint{}
	for _, b := range brokers {
		for _, endpoint := range b.EndPoints {
			if byName[endpoint.Name] == nil {
				byName[endpoint.Name] = map[int32]records.Endpoint{}
			}
			byName[endpoint.Name][b.ID] = endpoint
		}
	}

	var groups []listenerGroup
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		groups = append(groups, listenerGroup{name: fmt.Sprintf("%.100s", name), ofBroker: byName[name]})
	}
	return groups
}

var brokersMixedCheck = definition{
	code: "BROKERS_MIXED", severity: Warning,
	meaning: `The cluster has both real brokers and dummies from [{--dummy-brokers}](start/test-cluster.md) or {POST /register_broker}. An
		unfenced dummy counts as healthy, but accepts no writes and stores no messages. Dummies registered over HTTP even get
		replicas of new topics.`,
	action: `Run {yakt unregister ID} for each dummy. If a partition has only dummies in sync, the command fails. Delete
		that topic, unless you need its other partitions, and retry.`,
}

// checkDummies warns of brokers without a process in a cluster that also has real ones. The other checks count a dummy as a
// broker that serves, although nobody can write to its partitions, and its replicas hold nothing.
func (c *cluster) checkDummies(checks *checkList) {
	var found finding
	hasReal := false
	for b := range c.img.Brokers() {
		if !b.Manual() {
			hasReal = true
			continue
		}
		replicas, _ := c.img.NumReplicas(b.ID)
		found.addNode(kindBroker, b.ID, "it exists only in the metadata, and is assigned "+printed.Amount(replicas, "replica"))
	}
	if !hasReal {
		return
	}

	summary := found.subjectWith("is a dummy", "are dummies") + " in a cluster with real brokers. " +
		"A dummy broker is only a registration for tests, and stores no messages."
	checks.add(brokersMixedCheck, found, summary, found.remedyForAll(RemoveDummies))
}

var listenersDifferCheck = definition{
	code: "LISTENERS_DIFFER", severity: Note,
	meaning: `A broker is missing a listener that other brokers have, or uses another security protocol for it. Clients of that
		listener cannot use the partitions that the broker leads. This is normal while you roll out a new listener.`,
	action: `Correct {listeners}, {advertised.listeners} and {listener.security.protocol.map}, and restart the broker.`,
}

func (c *cluster) checkListenersDiffer(checks *checkList) {
	var found finding
	brokers := c.advertisedBrokers()
	for _, group := range groupListeners(brokers) {
		protocol := group.commonProtocol()
		models := group.brokersWhere(func(e records.Endpoint) bool { return e.SecurityProtocol == protocol })
		others := nameAll(kindBroker, models)

		for _, b := range brokers {
			endpoint, hasListener := group.ofBroker[b.ID]
			switch {
			case !hasListener:
				found.addNode(kindBroker, b.ID, fmt.Sprintf("it is missing the listener %s, which is present on %s", group.name, others))
			case endpoint.SecurityProtocol != protocol:
				found.addNode(kindBroker, b.ID, fmt.Sprintf("its listener %s uses %s, but on %s it uses %s",
					group.name, securityProtocols[endpoint.SecurityProtocol], others, securityProtocols[protocol]))
			}
		}
	}

	summary := "The brokers' listeners differ. Clients of an affected listener cannot use the partitions that " +
		nameAny(kindBroker, found.ids) + " leads."
	checks.add(listenersDifferCheck, found, summary, found.remedyForAll(AlignListeners))
}

var brokerAddressLocalCheck = definition{
	code: "BROKER_ADDRESS_LOCAL", severity: Note,
	meaning: `A broker advertises a loopback or wildcard address on a listener where other brokers have real addresses. Remote
		clients and followers connect to themselves instead.`,
	action: `Correct its {advertised.listeners}, and restart it.`,
}

// checkLocalAddresses reports the brokers that advertise the local host on a listener where others have a real address.
// If all brokers do so, the listener is meant for clients on the same machine.
func (c *cluster) checkLocalAddresses(checks *checkList) {
	var found finding
	for _, group := range groupListeners(c.advertisedBrokers()) {
		local := group.brokersWhere(func(e records.Endpoint) bool { return isLocalHost(e.Host) })
		if len(local) == len(group.ofBroker) {
			continue
		}
		for _, id := range local {
			found.addNode(kindBroker, id, fmt.Sprintf("its listener %s advertises %s", group.name, addressOf(group.ofBroker[id])))
		}
	}

	summary := found.subjectWith("advertises", "advertise") + " an address that clients on other machines cannot reach."
	checks.add(brokerAddressLocalCheck, found, summary, found.remedyForAll(FixAddress))
}

// isLocalHost reports whether each client would take a host for its own machine.
func isLocalHost(host string) bool {
	if query.IsLoopback(host) {
		return true
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && ip.IsUnspecified()
}

// addressOf returns the host and port of a listener. The broker has chosen the host, so its length is limited.
func addressOf(endpoint records.Endpoint) string {
	return fmt.Sprintf("%.255s:%d", endpoint.Host, endpoint.Port)
}

var brokerAddressReusedCheck = definition{
	code: "BROKER_ADDRESS_REUSED", severity: Note,
	meaning: `A broker with a new {node.id} runs at the address of a fenced broker, for example after a machine was rebuilt. It
		does not inherit the replicas.`,
	action: `[Decommission the old id](operate/balancing.md#decommission-a-broker) to move them.`,
}

// checkReusedAddresses reports the fenced brokers at whose address a broker with another id runs. That happens when a
// machine is set up again under a new id. The old id keeps its replicas, and the new broker does not take them over.
func (c *cluster) checkReusedAddresses(checks *checkList) {
	runningAt := map[string]int32{}
	for _, b := range c.advertisedBrokers() {
		for _, endpoint := range b.EndPoints {
			runningAt[normalizeAddress(addressOf(endpoint))] = b.ID
		}
	}

	var found finding
	for b := range c.img.Brokers() {
		if !b.Fenced {
			continue
		}
		for _, endpoint := range b.EndPoints {
			address := addressOf(endpoint)
			if successor, taken := runningAt[normalizeAddress(address)]; taken {
				found.addNode(kindBroker, b.ID, fmt.Sprintf("broker %d now uses this broker's address, %s", successor, address))
				break
			}
		}
	}

	summary := found.subjectWith("seems", "seem") + " to have been replaced by a broker with a new id, which does not inherit the replicas."
	emptied := filter(found.ids, c.isEmptied)
	fix := newRemedy(RemoveBroker, kindBroker, without(found.ids, emptied...)...)
	fix.add(Unregister, kindBroker, emptied...)
	checks.add(brokerAddressReusedCheck, found, summary, fix)
}

var brokersCordonedCheck = definition{
	code: "BROKERS_CORDONED", severity: Note,
	meaning: `A broker is *cordoned*: all its log directories are in {cordoned.log.dirs}, so it gets no new replicas. A topic that
		needs more brokers than remain cannot be created. If all running brokers are cordoned, the first line of the status says so.`,
	action: `Remove the key from the static config and restart the broker, or delete the dynamic config with {yakt brokers alter ID --delete KEY}.`,
}

// checkCordons reports the brokers that get no new replicas, because all their log directories are cordoned (KIP-1066).
func (c *cluster) checkCordons(checks *checkList) {
	found := c.findBrokers((*image.Broker).Cordoned)

	summary := found.subjectWith("is cordoned and gets", "are cordoned and get") + " no new replicas."
	if c.allAreCordoned() {
		summary = allCordonedSummary
	}
	checks.add(brokersCordonedCheck, found, summary, found.remedyForAll(Uncordon))
}

// allCordonedSummary describes a cluster for which allAreCordoned holds.
const allCordonedSummary = "No topic can be created, because all running brokers are cordoned (closed to new replicas)."

// allAreCordoned reports whether there are unfenced brokers, and each of them is cordoned.
func (c *cluster) allAreCordoned() bool {
	anyRuns := false
	for b := range c.img.Brokers() {
		if b.Fenced {
			continue
		}
		if !b.Cordoned() {
			return false
		}
		anyRuns = true
	}
	return anyRuns
}

var featuresBehindCheck = definition{
	code: "FEATURES_BEHIND", severity: Note,
	meaning: `A feature is below the default level for this {metadata.version}, although all brokers support that level. This
		happens when an upgrade raises only {metadata.version}. For example, consumers with {group.protocol=consumer} are rejected
		without {group.version}.`,
	action: `Unless that is intended, run the command in the remedy.`,
}

// checkFeaturesBehind reports the features that are below the level of a new cluster with this metadata.version. An
// upgrade of metadata.version alone leaves them there, and clients that need one are refused.
func (c *cluster) checkFeaturesBehind(checks *checkList) {
	var found finding
	var levels []string
	for _, feature := range records.FeatureDefaults(c.img.MetadataVersion()) {
		level := c.img.FeatureLevel(feature.Name)
		if level >= feature.Level || !c.allBrokersSupport(feature) {
			continue
		}
		found.add("feature", feature.Name, fmt.Sprintf("its level is %d, and the default is %d", level, feature.Level))
		levels = append(levels, fmt.Sprintf("%s=%d", feature.Name, feature.Level))
	}

	summary := fmt.Sprintf("%s %s behind metadata.version %v.",
		printed.Amount(found.total, "feature"), english.PluralWord(found.total, "lags", "lag"), c.img.MetadataVersion())
	fix := newRemedy(UpgradeFeatures, noNode)
	fix.hint = "To raise all of them, run " + c.raiseFeaturesCommand(levels...) + "."
	checks.add(featuresBehindCheck, found, summary, fix)
}

// raiseFeaturesCommand returns the command that raises features to levels such as group.version=1, in backquotes.
func (c *cluster) raiseFeaturesCommand(levels ...string) string {
	if c.facts.Shadow {
		return "`kafka-features.sh --bootstrap-server BROKER upgrade --feature " + strings.Join(levels, " --feature ") + "`"
	}
	return fmt.Sprintf("`yakt features set %s`", strings.Join(levels, " "))
}

// allBrokersSupport reports whether there are brokers, and each has registered a feature with this level.
func (c *cluster) allBrokersSupport(feature *records.FeatureLevel) bool {
	hasLevel := func(r records.FeatureRange) bool { return r.Name == feature.Name && r.Max >= feature.Level }
	for b := range c.img.Brokers() {
		if !slices.ContainsFunc(b.Features, hasLevel) {
			return false
		}
	}
	return c.img.NumBrokers() > 0
}
