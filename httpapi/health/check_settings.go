package health

// This file checks whether the nodes' settings agree with each other, and with what the cluster stores. All these checks
// are notes. Each state can be intended, and a rolling change passes through it, so a warning would stop the very script
// that is about to end it.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/configs"
)

// kindSetting is the kind of an object whose name is a key or a flag.
const kindSetting = "setting"

// valuesHidden replaces the values of a setting for a caller that may not see them.
const valuesHidden = "you need DescribeConfigs on the cluster to see the values"

// Override is a setting of a node that has no effect, because the cluster stores something else.
type Override struct {
	// Setting is the key or the flag.
	Setting string `json:"setting"`
	// Given is the value in the node's settings, and Stored the one that applies.
	Given  string `json:"given"`
	Stored string `json:"stored"`
	// Command would store the given value. It is empty if there is no such command, or if it could lose data.
	Command string `json:"command"`
}

// nodesBy groups nodes by something that they have in common, and keeps the order in which the groups have appeared.
type nodesBy[K comparable] struct {
	keys []K
	ids  map[K][]int32
}

// checkSettings runs the checks of whether the cluster does what the settings say.
func (c *cluster) checkSettings(checks *checkList, partitions *scanResult) {
	c.checkAuthorizerMissing(checks)
	c.checkBrokerAuthorizerMissing(checks)
	c.checkMinISRNotApplied(checks)
	c.checkConfigsNotApplied(checks)
	c.checkConfigsUnchecked(checks)
	c.checkSettingsDiffer(checks)
	c.checkSettingsOverridden(checks)
	c.checkSettingsOnBrokers(checks)
	c.checkBrokersWithoutACL(checks)
	c.checkIneffectiveRules(checks)
	c.checkLegacyConfigs(checks)
	c.checkAutomaticTopics(checks)
	c.checkMinISRPending(checks)
	c.checkReplicasPending(checks)
	c.checkGuarantee(checks, &partitions.guarantee)
}

func (g *nodesBy[K]) add(key K, id int32) {
	if g.ids == nil {
		g.ids = map[K][]int32{}
	}
	if g.ids[key] == nil {
		g.keys = append(g.keys, key)
	}
	g.ids[key] = append(g.ids[key], id)
}

var settingsDifferCheck = definition{
	code: "SETTINGS_DIFFER", severity: Note,
	meaning: `The controllers have different values for a setting, so a failover can change behavior, for example enable unclean
		elections. The check covers elections, sessions, topic and group defaults, authorization, delegation tokens and the first
		listener's authentication, among others. It skips controllers that are down or too old to report their settings.`,
	action: `Use the same value everywhere, and restart the changed controllers. {yakt config} shows where a value comes from.`,
}

// checkSettingsDiffer reports the settings that a failover would change. A controller that does not report a key takes no
// part in its comparison: it runs another release, or has the value from a secret.
func (c *cluster) checkSettingsDiffer(checks *checkList) {
	valuesOf := map[string]*nodesBy[string]{}
	for id, node := range c.reports() {
		for key, value := range node.Settings {
			if valuesOf[key] == nil {
				valuesOf[key] = new(nodesBy[string])
			}
			valuesOf[key].add(value, id)
		}
	}

	var found finding
	for _, name := range slices.Sorted(maps.Keys(valuesOf)) {
		if len(valuesOf[name].keys) > 1 {
			key, _, _ := strings.Cut(name, " ") // A revision follows the key if a release has changed its default.
			found.add(kindSetting, key, c.ifValuesVisible(describeValues(valuesOf[name])))
		}
	}

	summary := "The controllers have different values for " + nameSettings(found) + ", so a failover can change how the cluster behaves."
	checks.add(settingsDifferCheck, found, summary, newRemedy(AlignSettings, noNode))
}

// describeValues says which controllers have which value of a setting.
func describeValues(values *nodesBy[string]) string {
	var parts []string
	for _, value := range values.keys {
		controllers := nameAll(kindController, values.ids[value])
		if value == "" {
			value = "not set"
		}
		parts = append(parts, fmt.Sprintf("%.1000s on %s", value, controllers))
	}
	return strings.Join(parts, "; ")
}

var settingOverriddenCheck = definition{
	code: "SETTING_OVERRIDDEN", severity: Note,
	meaning: `A setting has no effect because the cluster stores another value. This includes a higher {min.insync.replicas} in a
		broker's static config, if the controller [can query the broker](operate/security.md#connect-the-controllers-to-the-brokers).`,
	action: `Correct or remove the setting, or change the stored value. A stored value applies to all brokers at once: a shorter
		retention deletes records, and a higher {min.insync.replicas} stops {acks=all} producers on topics with too few in-sync
		replicas.

		| setting | overridden by | change it with |
		| --- | --- | --- |
		| {min.insync.replicas} | the cluster-wide default, which a new cluster with ELR stores at its first start | {yakt brokers alter} |
		| other topic and group defaults, connection limits | a dynamic config | {yakt brokers alter} |
		| {--metadata-version}, {--feature} | the cluster's feature levels | {yakt features set} |
		| {--add-scram} for a user that does not exist | the cluster's users | {yakt users create} |
		| the ids in {controller.quorum.voters} | the quorum's voters | [{yakt quorum}](operate/quorum.md) |`,
}

func (c *cluster) checkSettingsOverridden(checks *checkList) {
	var controllers, brokers nodesBy[Override]
	for id, node := range c.reports() {
		for _, override := range node.Overridden {
			controllers.add(override, id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.active.BrokerOverrides)) {
		brokers.add(c.active.BrokerOverrides[id], id)
	}

	var found finding
	c.addOverrides(&found, kindController, controllers)
	c.addOverrides(&found, kindBroker, brokers)

	summary := "Values stored in the cluster override " + nameSettings(found) + " in the static config of some nodes."
	checks.add(settingOverriddenCheck, found, summary, newRemedy(StoreSetting, noNode))
}

// addOverrides adds each override to a finding once, with all nodes of a kind that have it.
func (c *cluster) addOverrides(found *finding, kind string, nodes nodesBy[Override]) {
	for _, override := range nodes.keys {
		detail := fmt.Sprintf("%.1000s on %s, but the cluster stores %.1000s",
			override.Given, nameAll(kind, nodes.ids[override]), override.Stored)
		if advice := c.adviceBeforeELR(); advice != "" && override.enablesELR() {
			detail += ". " + advice + " Then `" + override.Command + "` changes the stored value"
		} else if override.Command != "" {
			detail += "; `" + override.Command + "` changes the stored value"
		}
		found.add(kindSetting, override.Setting, c.ifValuesVisible(detail))
	}
}

var settingOnBrokersCheck = definition{
	code: "SETTING_ON_BROKERS", severity: Note,
	meaning: `A broker's properties file sets a key that counts on the controllers, and the active controller has another value. With
		{delete.topic.enable=false} only on the brokers, for example, topics can still be deleted. The check covers that key,
		{unclean.leader.election.enable}, {auto.leader.rebalance.enable} and its interval, {broker.session.timeout.ms},
		{metadata.max.idle.interval.ms}, the windows of the mutation quota, and the lifetimes of delegation tokens. It also covers
		{num.partitions} and {default.replication.factor}, which a broker uses only for the topics that it creates automatically.`,
	action: `If the brokers' value is the intended one, set it on all controllers, and restart them one at a time. Otherwise remove it
		from the brokers' files; the note clears at their next start.`,
}

func (c *cluster) checkSettingsOnBrokers(checks *checkList) {
	var brokers nodesBy[Override]
	for _, id := range slices.Sorted(maps.Keys(c.active.IgnoredBrokerKeys)) {
		for _, key := range c.active.IgnoredBrokerKeys[id] {
			brokers.add(key, id)
		}
	}

	var found finding
	for _, key := range brokers.keys {
		detail := fmt.Sprintf("%.100s on %s, but the active controller applies %.100s",
			key.Given, nameAll(kindBroker, brokers.ids[key]), key.Stored)
		if configs.AppliesToAutoTopics(key.Setting) {
			detail += "; a broker's value counts only for the topics that it creates automatically"
		}
		found.add(kindSetting, key.Setting, c.ifValuesVisible(detail))
	}
	summary := "Brokers set " + nameSettings(found) + ", but the controllers' different value applies."
	checks.add(settingOnBrokersCheck, found, summary, newRemedy(MoveSetting, noNode))
}

// ifValuesVisible returns a text with the values of settings only if the caller may see those.
func (c *cluster) ifValuesVisible(text string) string {
	if !c.sight.ClusterConfigs {
		return valuesHidden
	}
	return text
}

// nameSettings lists the settings of a finding for a summary, each once.
func nameSettings(found finding) string {
	var names []string
	for _, object := range found.objects {
		if !slices.Contains(names, object.Name) {
			names = append(names, object.Name)
		}
	}
	return series(names, "and")
}

var brokersWithoutACLCheck = definition{
	code: "BROKERS_WITHOUT_ACL", severity: Note,
	meaning: `Brokers are authorized only by {allow.everyone.if.no.acl.found=true}. The first ACL on the cluster resource, even
		{IdempotentWrite} for an application, would halt every broker without its own permission.`,
	action: `Add the brokers' principals to {super.users} on all controllers and brokers. Alternatively, list all brokers and
		administrators in the first cluster ACL:

		    yakt acls create --cluster --operation all --allow-principal User:broker --allow-principal User:admin --yes`,
}

// checkBrokersWithoutACL reports the brokers that the first ACL on the cluster would lock out. That ACL ends the default for
// everybody, whomever it names, and a broker halts when its Fetch is denied.
func (c *cluster) checkBrokersWithoutACL(checks *checkList) {
	var found finding
	for id, principal := range byNode(c.active.BrokersWithoutACL) {
		found.addNode(kindBroker, id, fmt.Sprintf("it connects as %.200s, which is not a super user", principal))
	}

	summary := found.subjectWith("is", "are") + " authorized only by allow.everyone.if.no.acl.found. " +
		"Once the cluster resource has any ACL, each broker that no ACL allows is denied and shuts down."
	checks.add(brokersWithoutACLCheck, found, summary, found.remedyForAll(AuthorizeBrokers))
}
