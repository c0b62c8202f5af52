package configs

// A dynamic config is one that can change while a broker runs (KIP-226). It is set for one broker, or as the default
// for all of them.
//
// A broker checks a change of its configs before it forwards the request (Kafka's DynamicBrokerConfig). A request that
// reaches the controller directly has had no such check, and one value that a broker cannot apply makes it
// drop all its later changes. This file has the part of that check that needs no broker.

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// selfContainedConfigs defines the dynamic broker configs whose validity follows from the value alone. It omits
// those that are the default of a topic config and have its rule, because [CheckProperty] checks them.
// The definitions lack their Name, which is the key.
var selfContainedConfigs = map[string]Def{
	"errors.deadletterqueue.auto.create.topics.enable": {Type: boolean},
	"errors.deadletterqueue.topic.name.prefix":         {Type: text},
	"follower.fetch.last.tiered.offset.enable":         {Type: boolean},
	"follower.replication.throttled.rate":              {Type: long, rule: atLeast(0)},
	"group.consumer.assignor.offload.enable":           {Type: boolean},
	"group.coordinator.cached.buffer.max.bytes":        {Type: integer, rule: atLeast(512 << 10)},
	"group.share.assignor.offload.enable":              {Type: boolean},
	"group.streams.assignor.offload.enable":            {Type: boolean},
	"leader.replication.throttled.rate":                {Type: long, rule: atLeast(0)},
	"log.cleaner.backoff.ms":                           {Type: long, rule: atLeast(0)},
	"log.cleaner.io.buffer.load.factor":                {Type: double},
	"log.cleaner.io.buffer.size":                       {Type: integer, rule: atLeast(0)},
	"log.cleaner.io.max.bytes.per.second":              {Type: double},
	"log.cleanup.policy":                               {Type: list, rule: defaultCleanupPolicy},
	"log.retention.ms":                                 {Type: long, rule: retentionTime},
	"max.connection.creation.rate":                     {Type: integer, rule: atLeast(1)},
	"max.connections":                                  {Type: integer, rule: atLeast(1)},
	"max.connections.per.ip":                           {Type: integer, rule: atLeast(0)},
	"max.connections.per.ip.overrides":                 {Type: text, rule: hostLimits},
	"producer.id.expiration.ms":                        {Type: integer, rule: atLeast(1)},
	"remote.fetch.max.wait.ms":                         {Type: integer, rule: atLeast(1)},
	"remote.list.offsets.request.timeout.ms":           {Type: long, rule: atLeast(1)},
	"remote.log.index.file.cache.total.size.bytes":     {Type: long, rule: atLeast(1)},
	"remote.log.manager.copy.max.bytes.per.second":     {Type: long, rule: atLeast(1)},
	"remote.log.manager.fetch.max.bytes.per.second":    {Type: long, rule: atLeast(1)},
	"replica.alter.log.dirs.io.max.bytes.per.second":   {Type: long, rule: atLeast(0)},
	"share.coordinator.cached.buffer.max.bytes":        {Type: integer, rule: atLeast(512 << 10)},
	"transaction.partition.verification.enable":        {Type: boolean},
}

// defaultCleanupPolicy is stricter than the rule of the topic config, which may repeat a policy.
var defaultCleanupPolicy = rule{
	description: "a list of any of compact, delete, without repeated elements",
	test: func(value any) bool {
		return subsetOf("compact", "delete").allows(value) && distinct.allows(value)
	},
}

// retentionTime is stricter than the rule of the topic config, which also allows 0.
var retentionTime = rule{
	description: "1 or more, or -1 for no limit",
	test: func(value any) bool {
		millis := value.(int64)
		return millis >= 1 || millis == -1
	},
}

// hostLimit matches one entry host:count, and captures the count. The host may be an IPv6 address with a zone.
var hostLimit = regexp.MustCompile(`^\s*[0-9a-zA-Z%._:-]+\s*:\s*([0-9]+)\s*$`)

// hostLimits allows a text that is empty, or lists hosts with the number of connections that each may open.
var hostLimits = rule{
	description: "a list of host:count",
	test: func(value any) bool {
		entries := value.(string)
		if entries == "" {
			return true
		}

		for entry := range strings.SplitSeq(entries, ",") {
			match := hostLimit.FindStringSubmatch(entry)
			if match == nil {
				return false
			}
			count := match[1]
			if _, err := strconv.ParseInt(count, 10, 32); err != nil {
				return false
			}
		}
		return true
	},
}

// nameSet returns the set of the names in a text, which are separated by white space.
func nameSet(names string) map[string]bool {
	set := map[string]bool{}
	for _, name := range strings.Fields(names) {
		set[name] = true
	}
	return set
}

// dependsOnBrokerState has the configs that can be a default for all brokers, but that each one compares with its
// current thread counts, its properties file or its class path.
var dependsOnBrokerState = nameSet(`
		background.threads config.providers group.consumer.assignment.interval.ms group.share.assignment.interval.ms
		group.streams.assignment.interval.ms log.cleaner.dedupe.buffer.size log.cleaner.threads
		log.local.retention.bytes log.local.retention.ms log.remote.copy.lag.bytes log.remote.copy.lag.ms
		metric.reporters num.io.threads num.network.threads num.recovery.threads.per.data.dir num.replica.fetchers
		remote.log.manager.copier.thread.pool.size remote.log.manager.expiration.thread.pool.size
		remote.log.manager.follower.thread.pool.size remote.log.reader.threads`)

// ThreadPools returns the configs for the pools of threads that both brokers and Apache's controllers have, each with
// Kafka's default.
func ThreadPools() map[string]string {
	return map[string]string{"background.threads": "10", "num.io.threads": "8", "num.network.threads": "3"}
}

// clusterWideListenerConfigs has the configs of a single listener that can be a default for all brokers.
var clusterWideListenerConfigs = nameSet("max.connection.creation.rate max.connections num.network.threads")

// isPerBroker reports whether a config can only be set for one broker, and not as a default for all. Such are
// most configs of a single listener, and the dynamic ones about listeners, security and cordoned directories.
func isPerBroker(name string) bool {
	generalName := withoutListener(name)
	ofSingleListener := generalName != name
	if ofSingleListener {
		return !clusterWideListenerConfigs[generalName]
	}

	firstWord, _, _ := strings.Cut(name, ".")
	switch firstWord {
	case "cordoned", "listener", "listeners", "principal", "sasl", "ssl":
		return dynamic[name]
	}
	return false
}

// NeedsBroker reports whether only a broker can tell if a change of a dynamic config is valid.
func NeedsBroker(name string) bool {
	return isPerBroker(name) ||
		dependsOnBrokerState[withoutListener(name)] ||
		strings.HasPrefix(name, "config.providers.")
}

// CheckDynamic checks the name, type and range of a dynamic config of one broker, or of the default
// for all. It returns a sentence that explains why no broker would apply it, or "". Like a broker,
// it accepts unknown names, which can belong to a plug-in.
func CheckDynamic(name, value string, allBrokers bool) string {
	known := brokerTypes[name] != 0
	switch {
	case known && !dynamic[name]:
		return fmt.Sprintf("%s cannot change at run time; %s", name, whereToSetStatic(name))
	case kafkaLogger.MatchString(name) && logLevels[strings.ToUpper(Trim(value))]:
		return fmt.Sprintf("%s is a logger, and not a config; %s", Quote(name), howToSetLogger)
	}

	if isPerBroker(name) {
		if allBrokers {
			return fmt.Sprintf("%s cannot be a default for all brokers; set it for each broker by its id.", Quote(name))
		}
		return "" // Only the broker can check the value, as NeedsBroker tells the caller.
	}

	generalName := withoutListener(name)
	if def, ok := selfContainedConfigs[generalName]; ok {
		def.Name = generalName
		return def.Check(value)
	}
	return CheckProperty(name, value)
}

// controllerConfigs lists the dynamic configs that a controller applies, from its own id or else
// from the defaults for all brokers.
var controllerConfigs = nameSet(`
		max.connection.creation.rate max.connections max.connections.per.ip max.connections.per.ip.overrides
		min.insync.replicas unclean.leader.election.enable`)

// ControllerApplies reports whether a dynamic config has an effect on a controller.
func ControllerApplies(name string) bool { return controllerConfigs[name] }
