package plan

// This file checks changes of the dynamic configs of brokers and controllers (KIP-226). The name of such a config
// resource is the id of a node, or empty for the defaults of all brokers. The functions here call that name node.
//
// A broker checks a change before it forwards the request. But a client can also send it straight to the controller,
// and one value that a broker cannot apply makes it drop all its later changes. So the controller checks what it can,
// and refuses a direct request that only a broker could check.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
)

// These are the names of the broker configs that have rules of their own in this file.
const (
	cordonedLogDirs      = goals.CordonConfig
	connectionsPerIP     = "max.connections.per.ip"
	connectionsOverrides = "max.connections.per.ip.overrides"
)

// OnlyBrokerCanCheck begins the refusal of a change that must go through a broker. `yakt brokers alter` recognizes it, also in the
// responses of other releases, so its wording must stay.
const OnlyBrokerCanCheck = "Only a broker can check this change"

// checkNodeConfigs refuses changes that a broker or controller would not apply. before has the node's configs
// without the changes.
func (v *View) checkNodeConfigs(node string, changes []configChange, before map[string]string) *Refusal {
	if refused := v.checkConfigNode(node); refused != nil {
		return refused
	}

	id, _ := strconv.Atoi(node) // It is a number by now, or empty.
	_, isBroker := v.Image.Broker(int32(id))
	forController := node != "" && !isBroker
	// A name such as "01" is a valid number, but the node reads only the configs that are stored under "1".
	oddSpelling := node != "" && node != strconv.Itoa(id)

	for _, change := range changes {
		if oddSpelling && change.value != nil {
			return refuse(kerr.InvalidRequest, "Node %[1]d would ignore configs that are stored under the name %[2]s; "+
				"write its id as %[1]d.", id, configs.Quote(node))
		}

		var refused *Refusal
		if forController {
			refused = checkControllerConfigChange(node, change)
		} else {
			refused = v.checkBrokerConfigChange(node, change, before)
		}
		if refused != nil {
			return refused
		}
	}
	return nil
}

// checkConfigNode refuses a name that is neither empty nor the id of a broker or controller.
func (v *View) checkConfigNode(node string) *Refusal {
	if node == "" {
		return nil
	}

	id, err := strconv.ParseInt(node, 10, 32)
	if err != nil {
		return refuse(kerr.InvalidRequest, "%s is not a broker id; use a whole number, or no name for all brokers.",
			configs.Quote(node))
	}
	if id < 0 {
		return refuse(kerr.InvalidRequest, "%d is not a broker id; use 0 or more.", id)
	}

	_, isBroker := v.Image.Broker(int32(id))
	if !isBroker && !v.isController(int32(id)) {
		return refuse(kerr.BrokerIDNotRegistered, "Node %d is not registered; check the id.", id)
	}
	return nil
}

// checkControllerConfigChange refuses a value that is invalid, or that a controller would ignore although the caller
// expects an effect. Any config can be deleted.
func checkControllerConfigChange(node string, change configChange) *Refusal {
	if change.value == nil {
		return nil
	}

	switch {
	case isTLSStoreConfig(change.key):
		return refuse(kerr.InvalidConfig, "Node %s is a controller and does not apply %s at run time; "+
			"replace the keystore or truststore file that its properties name, which the controller reloads without a restart.",
			node, configs.Quote(change.key))
	case isThreadCount(change.key):
		// A node has no pools of threads to size, so it ignores these keys in its file too. A refusal would only make
		// automation restart it for nothing.
		count := configs.Def{Name: change.key, Type: configs.BrokerType(change.key)}
		if problem := count.Check(*change.value); problem != "" {
			return refuse(kerr.InvalidConfig, "%s", problem)
		}
	case !configs.ControllerApplies(change.key):
		return refuse(kerr.InvalidConfig, "Node %s is a controller and does not apply %s at run time; "+
			"set it for a broker or for all brokers, or change the controller's properties file and restart it.",
			node, configs.Quote(change.key))
	case change.key == connectionsPerIP && isZeroConfigValue(*change.value):
		return refuse(kerr.InvalidConfig, "%s=0 would lock all clients out of controller %s; use 1 or more.",
			change.key, node)
	}

	const allBrokers = false
	if problem := configs.CheckDynamic(change.key, *change.value, allBrokers); problem != "" {
		return refuse(kerr.InvalidConfig, "%s", problem)
	}
	return nil
}

// isThreadCount reports whether a config sizes one of the pools of threads in Apache Kafka.
func isThreadCount(key string) bool {
	if configs.BrokerType(key) != kmsg.ConfigTypeInt {
		return false
	}
	endings := []string{".threads", ".thread.pool.size", ".threads.per.data.dir", "num.replica.fetchers"}
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

// isTLSStoreConfig reports whether a config describes a key store or a trust store, of all listeners or of one.
func isTLSStoreConfig(key string) bool {
	return strings.Contains(key, "ssl.keystore.") ||
		strings.Contains(key, "ssl.truststore.") ||
		strings.HasSuffix(key, "ssl.key.password")
}

// checkBrokerConfigChange refuses a change that is invalid, or that a broker must check and has not seen.
func (v *View) checkBrokerConfigChange(node string, change configChange, before map[string]string) *Refusal {
	setsCordon := change.key == cordonedLogDirs && change.value != nil
	if setsCordon && !v.level().HasCordonedDirectories() {
		return refuse(kerr.InvalidConfig, "%s needs metadata.version 4.3-IV0; upgrade it with `yakt features set`.",
			change.key)
	}

	checkedByBroker := v.Caller.Forwarder != "" && !v.Caller.ForwardedOverHTTP
	if checkedByBroker {
		return nil
	}

	allBrokers := node == ""
	if change.value == nil {
		if v.isHarmlessConfigDeletion(node, change.key, before) {
			return nil
		}
	} else {
		if problem := v.checkDynamicConfig(change.key, *change.value, allBrokers); problem != "" {
			return refuse(kerr.InvalidConfig, "%s", problem)
		}
		if isHarmlessConfigValue(change.key, *change.value, before) {
			return nil
		}
	}
	if allBrokers && v.isSafeThreadCountChange(change, before) {
		return nil
	}
	if !v.onlyBrokerCanCheck(node, change) {
		return nil
	}

	brokerToAsk := "a broker"
	if !allBrokers {
		brokerToAsk = "broker " + node
	}
	return refuse(kerr.InvalidConfig, OnlyBrokerCanCheck+" of %s, and the request went straight to a controller; "+
		"send it to %s, as `yakt brokers alter` does.", configs.Quote(change.key), brokerToAsk)
}

// checkDynamicConfig is configs.CheckDynamic with the limits of the release that the brokers run.
func (v *View) checkDynamicConfig(key, value string, allBrokers bool) (problem string) {
	problem = configs.CheckDynamic(key, value, allBrokers)
	if problem == "" {
		return ""
	}
	if def, isWider := v.widerConfigDef(key); isWider {
		return def.Check(value)
	}
	return problem
}

// isHarmlessConfigDeletion reports whether a broker config can be deleted without a check by a broker. Otherwise a
// running broker has to fall back to the value from a lower layer, such as its properties file, and may fail to.
func (v *View) isHarmlessConfigDeletion(node, key string, before map[string]string) bool {
	old, isSet := before[key]
	if !isSet {
		return true
	}

	allBrokers := node == ""
	neverApplied := v.checkDynamicConfig(key, old, allBrokers) != ""
	if neverApplied {
		return true
	}
	if key == cordonedLogDirs {
		return true // Only additions to that list need a broker.
	}

	// A stopped broker starts afresh, and may need the deletion to start at all.
	return !v.configsReachRunningBroker(node)
}

// isHarmlessConfigValue reports whether a broker config can get a value without a check by a broker, because the value
// is the old one, or only removes directories from those that are cordoned.
func isHarmlessConfigValue(key, value string, before map[string]string) bool {
	old, isSet := before[key]
	unchanged := isSet && old == value
	// A broker reloads a key store or trust store when its location is written, even with the same value.
	reloadsStore := strings.HasSuffix(key, "store.location")
	if unchanged && !reloadsStore {
		return true
	}
	return key == cordonedLogDirs && isConfigSublist(value, old)
}

// onlyBrokerCanCheck reports whether the validity of a change depends on the state of a broker.
func (v *View) onlyBrokerCanCheck(node string, change configChange) bool {
	switch change.key {
	case "log.retention.ms", "log.retention.bytes":
		unit := strings.TrimPrefix(change.key, "log.retention.")
		return v.mayHaveLocalRetention(node, unit)

	case connectionsPerIP:
		// The value 0 is valid only together with overrides.
		return change.value != nil && isZeroConfigValue(*change.value)

	case connectionsOverrides:
		// For the same reason, the overrides must not vanish while that limit is 0.
		removesOverrides := change.value == nil || configs.Trim(*change.value) == ""
		if !removesOverrides {
			return false
		}
		limits := v.brokerConfigValues(node, connectionsPerIP)
		return slices.ContainsFunc(limits, isZeroConfigValue)
	}
	return configs.NeedsBroker(change.key)
}

// mayHaveLocalRetention reports whether a broker may have limits for its local data under tiered storage, in the unit
// "ms" or "bytes". The retention of all data must not fall below those.
func (v *View) mayHaveLocalRetention(node, unit string) bool {
	tieredStorage, _ := configs.ParseBool(v.Settings.Properties[configs.PropertyRemoteStorage])
	if tieredStorage {
		return true // The broker's properties file may set such limits, and the controller cannot see it.
	}
	return len(v.brokerConfigValues(node, "log.local.retention."+unit)) > 0 ||
		len(v.brokerConfigValues(node, "log.remote.copy.lag."+unit)) > 0
}

// brokerConfigValues returns the stored values of a config that concern a broker: its own, and the default for all.
// If node is empty, it returns the values of every broker.
func (v *View) brokerConfigValues(node, key string) []string {
	var values []string
	for resource := range v.Image.ConfigResources(image.ConfigBroker) {
		concernsNode := node == "" || resource == "" || resource == node
		value, isSet := v.Image.Config(image.ConfigBroker, resource, key)
		if concernsNode && isSet {
			values = append(values, value)
		}
	}
	return values
}

// configsReachRunningBroker reports whether the broker is unfenced, or any broker if node is empty.
func (v *View) configsReachRunningBroker(node string) bool {
	for broker := range v.Image.Brokers() {
		if broker.Fenced {
			continue
		}
		if node == "" || node == strconv.Itoa(int(broker.ID)) {
			return true
		}
	}
	return false
}

// isZeroConfigValue reports whether a value is the number 0, in any spelling.
func isZeroConfigValue(value string) bool {
	n, err := strconv.Atoi(configs.Trim(value))
	return err == nil && n == 0
}

// isConfigSublist reports whether all elements of a list with commas are in another such list. That holds for a blank
// list, but not for one with an empty element.
func isConfigSublist(list, superset string) bool {
	if configs.Trim(list) == "" {
		return true
	}

	allowed := strings.Split(superset, ",")
	for i := range allowed {
		allowed[i] = configs.Trim(allowed[i])
	}

	for element := range strings.SplitSeq(list, ",") {
		element = configs.Trim(element)
		if element == "" || !slices.Contains(allowed, element) {
			return false
		}
	}
	return true
}

// Strimzi sends a change of the cluster's thread counts to whichever node it rolls first, and restarts a controller that
// refuses it. A running broker can only halve or double a pool, and drops all later changes of its configs after a larger
// step. The next part makes that check in the broker's place, as Kafka's DynamicThreadPool does.

// isSafeThreadCountChange reports whether the brokers are known to accept a change of a default for all of them. before
// has those defaults without the change.
func (v *View) isSafeThreadCountChange(change configChange, before map[string]string) bool {
	kafkaDefault, isPool := configs.ThreadPools()[change.key]
	if !isPool {
		return false
	}

	var static string // It stays empty, and so no number, if the brokers' file is not known.
	if v.BrokerFile != nil {
		static = cmp.Or(v.BrokerFile[change.key], kafkaDefault)
	}
	oldText := cmp.Or(before[change.key], static)
	newText := static
	if change.value != nil {
		newText = *change.value
	}

	oldCount, oldErr := strconv.ParseInt(configs.Trim(oldText), 10, 32)
	newCount, newErr := strconv.ParseInt(configs.Trim(newText), 10, 32)
	return oldErr == nil && newErr == nil && newCount >= oldCount/2 && newCount <= oldCount*2
}
