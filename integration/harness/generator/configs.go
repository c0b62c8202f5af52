package generator

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// configKey is the name of a config, with its type.
type configKey struct {
	name string
	kind kmsg.ConfigType
}

// configKeys has the configs of each type of resource.
var configKeys = listConfigKeys()

// brokerKeys has the dynamic configs of brokers that are not the default of a topic config.
const brokerKeys = `
	cordoned.log.dirs errors.deadletterqueue.auto.create.topics.enable errors.deadletterqueue.topic.name.prefix
	follower.fetch.last.tiered.offset.enable follower.replication.throttled.rate group.consumer.assignment.interval.ms
	group.consumer.assignor.offload.enable group.coordinator.cached.buffer.max.bytes leader.replication.throttled.rate
	listener.name.plaintext.max.connections listener.name.plaintext.ssl.keystore.type log.cleaner.backoff.ms
	log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size log.cleaner.io.max.bytes.per.second
	max.connection.creation.rate max.connections max.connections.per.ip max.connections.per.ip.overrides num.io.threads
	plugin.setting producer.id.expiration.ms remote.fetch.max.wait.ms remote.list.offsets.request.timeout.ms
	remote.log.index.file.cache.total.size.bytes remote.log.manager.copy.max.bytes.per.second
	replica.alter.log.dirs.io.max.bytes.per.second share.coordinator.cached.buffer.max.bytes
	transaction.partition.verification.enable`

func listConfigKeys() map[int8][]configKey {
	keys := map[int8][]configKey{}
	add := func(resource int8, name string, kind kmsg.ConfigType) {
		keys[resource] = append(keys[resource], configKey{name, kind})
	}
	for _, c := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		add(image.ConfigTopic, c.Def.Name, c.Def.Type)
		for _, synonym := range c.Def.Synonyms {
			add(image.ConfigBroker, synonym.Name, c.Def.Type)
		}
	}
	for name := range strings.FieldsSeq(brokerKeys) {
		add(image.ConfigBroker, name, configs.BrokerType(name))
	}
	for d := range configs.Groups() {
		add(image.ConfigGroup, d.Name, d.Type)
	}
	for d := range configs.AllClientMetrics() {
		add(image.ConfigClientMetrics, d.Name, d.Type)
	}
	return keys
}

// Values of configs, by their type. Many are at the edge of some range or syntax.
var (
	numberValues = []string{
		"-2", "-1", "0", "1", "2", "3", "9", "100", "5000", "15000", "45000", "60000", "1048576", "2147483647",
		"2147483648", "9223372036854775807", "-9223372036854775808",
	}
	doubleValues = []string{"0", "0.5", "1", ".5", "1.", "1e-400", "1e300", "-1", "-0", "NaN", "0x1p-2"}
	textValues   = []string{
		"", "gzip", "producer", "LogAppendTime", "earliest", "by_duration:PT1H", "by_duration:p1dt1,5s", "by_duration:P",
		"by_duration:P999999999DT999999999H", "read_committed", "sticky", "orders", "__orders", "a b", "localhost:1",
		"192.0.2.1:0,[::1]:5",
	}
	// listElements has the elements of lists, by the last word of the config's name.
	listElements = map[string][]string{
		"policy":   {"delete", "compact"},
		"replicas": {"0:1", "1:2", "*", "0:4294967296", "4294967296:1", "0 : 1"},
		"match": {
			"client_id=a.*", "client_id=(", "client_id=[a&&b]", "client_id=a{2,1}", `client_id=\p{L}+`, `client_id=\Qa`,
			"client_id=(?<n>a)", "client_id=a**", `client_id=\1`, "client_id=[]", "client_source_port=1", "client_id=",
		},
	}
)

// config returns the name and a value of a config for this type of resource.
func (g *Generator) config(resource int8) (name, value string) {
	key := pick(g, configKeys[resource]...)
	switch key.kind {
	case kmsg.ConfigTypeBoolean:
		value = pick(g, "true", "false")
	case kmsg.ConfigTypeInt, kmsg.ConfigTypeLong:
		value = pick(g, numberValues...)
	case kmsg.ConfigTypeDouble:
		value = pick(g, doubleValues...)
	case kmsg.ConfigTypeList:
		value = g.list(key.name)
	default:
		value = pick(g, textValues...)
	}
	if g.oneIn(4) {
		value = g.oddText(value)
	}
	return key.name, value
}

// list returns the value of a config that is a list.
func (g *Generator) list(name string) string {
	lastWord := name[strings.LastIndex(name, ".")+1:]
	elements, ok := listElements[lastWord]
	if !ok {
		elements = []string{"a", "b", "*"}
	}
	elements = slices.Concat(elements, []string{""})
	return strings.Join(several(g, func() string { return pick(g, elements...) }), pick(g, ",", " , "))
}

// resource returns the type and the name of a resource with configs.
func (g *Generator) resource() (kind int8, name string) {
	kind = pick[int8](g, image.ConfigTopic, image.ConfigBroker, image.ConfigGroup, image.ConfigClientMetrics)
	switch kind {
	case image.ConfigTopic:
		return kind, g.topic().Name
	case image.ConfigBroker:
		return kind, pick(g, "", "", "1", "1", "2", "9")
	}
	return kind, pick(g, "a", "b")
}

func (g *Generator) replacedConfigs() kmsg.AlterConfigsRequestResource {
	kind, resource := g.resource()
	changes := several(g, func() kmsg.AlterConfigsRequestResourceConfig {
		name, value := g.config(kind)
		return kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: &value}
	})
	return kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceType(kind), ResourceName: resource, Configs: changes}
}

func (g *Generator) alteredConfigs() kmsg.IncrementalAlterConfigsRequestResource {
	kind, resource := g.resource()
	changes := several(g, func() kmsg.IncrementalAlterConfigsRequestResourceConfig {
		name, value := g.config(kind)
		op := kmsg.IncrementalAlterConfigOpSet
		if g.oneIn(4) {
			op = pick(g, kmsg.IncrementalAlterConfigOpDelete, kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract)
		}
		return kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: &value}
	})
	return kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceType(kind), ResourceName: resource, Configs: changes,
	}
}
