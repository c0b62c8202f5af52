package configs

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A broker checks a change of its configs before it forwards the request. A request that reaches
// the controller directly has had no such check, and one value that a broker cannot apply makes it
// drop all its later changes. This file has the part of that check that needs no broker.

// plainConfigs defines the dynamic broker configs whose validity follows from the value alone. The
// defaults of topic configs are missing where they have the rules of those configs.
var plainConfigs = map[string]Def{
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
var defaultCleanupPolicy = rule{"a list of any of compact, delete, without repeated elements", func(v any) bool {
	return subsetOf("compact", "delete").ok(v) && distinct.ok(v)
}}

var retentionTime = rule{"1 or more, or -1 for no limit", func(v any) bool { return v.(int64) >= 1 || v.(int64) == -1 }}

var (
	hostLimit  = regexp.MustCompile(`^\s*[0-9a-zA-Z%._:-]+\s*:\s*([0-9]+)\s*$`)
	hostLimits = rule{"a list of host:count", func(v any) bool {
		if v == "" {
			return true
		}
		for entry := range strings.SplitSeq(v.(string), ",") {
			parts := hostLimit.FindStringSubmatch(entry)
			if parts == nil {
				return false
			}
			if _, err := strconv.ParseInt(parts[1], 10, 32); err != nil {
				return false
			}
		}
		return true
	}}
)

// stateful lists the configs that are the same for all brokers, but that each one compares with its
// current thread counts, its properties file or its class path.
var stateful = parseNames(`
		background.threads config.providers group.consumer.assignment.interval.ms group.share.assignment.interval.ms
		group.streams.assignment.interval.ms log.cleaner.dedupe.buffer.size log.cleaner.threads
		log.local.retention.bytes log.local.retention.ms log.remote.copy.lag.bytes log.remote.copy.lag.ms
		metric.reporters num.io.threads num.network.threads num.recovery.threads.per.data.dir num.replica.fetchers
		remote.log.manager.copier.thread.pool.size remote.log.manager.expiration.thread.pool.size
		remote.log.manager.follower.thread.pool.size remote.log.reader.threads`)

// listenerLimits lists the configs of a single listener that all brokers may share.
var listenerLimits = parseNames("max.connection.creation.rate max.connections num.network.threads")

// perBroker reports whether a config cannot be a default for all brokers.
func perBroker(name string) bool {
	if base := withoutListener(name); base != name {
		return !listenerLimits[base]
	}
	first, _, _ := strings.Cut(name, ".")
	switch first {
	case "cordoned", "listener", "listeners", "principal", "sasl", "ssl":
		return dynamic[name]
	}
	return false
}

// NeedsBroker reports whether only a broker can tell if a change of a dynamic config is valid.
func NeedsBroker(name string) bool {
	return perBroker(name) || stateful[withoutListener(name)] || strings.HasPrefix(name, "config.providers.")
}

// CheckDynamic checks the name, type and range of a dynamic config of one broker, or of the default
// for all. It returns a sentence that explains why no broker would apply it, or "". Like a broker,
// it accepts unknown names, which can belong to a plug-in.
func CheckDynamic(name, value string, allBrokers bool) string {
	switch {
	case !dynamic[name] && brokerTypes[name] != 0:
		return fmt.Sprintf("%s cannot change at run time; set it in the properties file and restart the broker.", name)
	case allBrokers && perBroker(name):
		return fmt.Sprintf("%s cannot be a default for all brokers; set it for each broker by its id.", Quote(name))
	case perBroker(name):
		return ""
	}
	base := withoutListener(name)
	if d, ok := plainConfigs[base]; ok {
		d.Name = base
		return d.Check(value)
	}
	return CheckProperty(name, value)
}

// controllerConfigs lists the dynamic configs that a controller applies, from its own id or else
// from the defaults for all brokers.
var controllerConfigs = parseNames(`
		max.connection.creation.rate max.connections max.connections.per.ip max.connections.per.ip.overrides
		min.insync.replicas unclean.leader.election.enable`)

// ControllerApplies reports whether a dynamic config has an effect on a controller.
func ControllerApplies(name string) bool { return controllerConfigs[name] }
