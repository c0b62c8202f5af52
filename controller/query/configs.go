package query

// This file answers DescribeConfigs, as Kafka's ConfigHelper does.
//
// A config of a topic or a group gets its value from the strongest place that has one. First comes the resource itself.
// Then come the layers of broker configs: the dynamic ones of one broker, the dynamic ones of all brokers, and that broker's
// properties. The default is last. In a cluster without real brokers, this node stands in for that broker.
//
// In these layers a config has other names, such as log.retention.ms for retention.ms.
// A response can list each place with its name and value, and calls these the config's synonyms (KIP-226).

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records/text/errortext"
)

// describedConfig is one config in a response.
type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

// synonym is one place from which a config could get its value.
type synonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym

// DescribeConfigs (v1-4) describes the configs of topics, groups, metrics subscriptions and
// brokers.
//
//   - Topics, groups and subscriptions have all their configs listed. This node has those that are
//     set, and those that it applies. The defaults for all brokers have only those that are set.
//   - A config that could come from a broker's file is left out while that file is unknown.
//   - A broker knows its own properties alone. Here only those of this node, and of the dummy brokers
//     at its address, can be asked for.
//   - Synonyms (v1, KIP-226) list the other places of a value, the strongest first.
//   - Documentation (v3, KIP-569) is always empty.
//
// The response holds each resource once. Apache's controller repeats it, and Java's AdminClient
// fails when a resource appears twice.
func DescribeConfigs(q *Context, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	describer := configDescriber{
		query:        q,
		withSynonyms: req.IncludeSynonyms,
		unconfigured: map[int8][]describedConfig{},
	}
	size := q.startSizeCount()
	tooLarge := size.tooLargeMessage("name fewer resources or configs in each request")

	resources := mergeResources(req.Resources)
	for i := range resources {
		size.reserveEntry(resources[i].ResourceName, tooLarge)
	}

	var messages errortext.Budget
	resp.Resources = slices.Grow(resp.Resources, len(resources))
	for _, asked := range resources {
		entry := kmsg.NewDescribeConfigsResponseResource()
		entry.ResourceType = asked.ResourceType
		entry.ResourceName = asked.ResourceName

		if !size.exceeded() {
			all, err, message := describer.describe(int8(asked.ResourceType), asked.ResourceName)
			if err != nil {
				entry.ErrorCode = err.Code
			}
			entry.ErrorMessage = &message
			entry.Configs = selectConfigs(all, asked.ConfigNames)
			size.add(stringBytes(message) + describedBytes(entry.Configs))
		}

		// The resource that exceeds the limit gets this error, and so do all after it.
		if size.exceeded() {
			entry.ErrorCode = errTooLarge.Code
			entry.ErrorMessage = &tooLarge
			entry.Configs = nil
		}
		entry.ErrorMessage = messages.Keep(entry.ErrorMessage)
		resp.Resources = append(resp.Resources, entry)
	}
	return resp
}

// mergeResources returns each resource once. One that was repeated has the config names of all its
// occurrences.
func mergeResources(requested []kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsRequestResource {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	indexOf := make(map[resource]int, len(requested))
	merged := make([]kmsg.DescribeConfigsRequestResource, 0, len(requested))

	for _, asked := range requested {
		key := resource{kind: asked.ResourceType, name: asked.ResourceName}
		i, repeated := indexOf[key]
		if !repeated {
			indexOf[key] = len(merged)
			// Without spare capacity, a later append copies the names and leaves the request as it is.
			asked.ConfigNames = slices.Clip(asked.ConfigNames)
			merged = append(merged, asked)
			continue
		}

		// An occurrence without names asks for all configs, and that includes whatever the others ask for.
		first := &merged[i]
		switch {
		case len(first.ConfigNames) == 0:
		case len(asked.ConfigNames) == 0:
			first.ConfigNames = nil
		default:
			first.ConfigNames = append(first.ConfigNames, asked.ConfigNames...)
		}
	}
	return merged
}

// selectConfigs returns the configs with the given names, or all of them if there are no names.
func selectConfigs(all []describedConfig, names []string) []describedConfig {
	if len(names) == 0 {
		return all
	}

	var selected []describedConfig
	for _, c := range all {
		if slices.Contains(names, c.Name) {
			selected = append(selected, c)
		}
	}
	return selected
}

// describedBytes returns the encoded size of some configs.
func describedBytes(all []describedConfig) int {
	// These stand for the small fields of a config and of a synonym, such as flags and the source.
	const configFixedBytes = 8
	const synonymFixedBytes = 2

	n := 0
	for i := range all {
		c := &all[i]
		n += configFixedBytes + stringBytes(c.Name) + nullableBytes(c.Value) + lengthBytes
		for _, s := range c.ConfigSynonyms {
			n += synonymFixedBytes + stringBytes(s.Name) + nullableBytes(s.Value)
		}
	}
	return n
}

// configsOf returns the configs that are set for a resource.
func (q *Context) configsOf(kind int8, name string) map[string]string {
	return maps.Collect(q.Image.Configs(kind, name))
}

// nodeLayers returns the sources of the configs of this node, or of a dummy broker for which it answers.
func (q *Context) nodeLayers(id int32) configs.Layers {
	return configs.Layers{
		Node:    q.configsOf(image.ConfigBroker, strconv.Itoa(int(id))),
		Cluster: q.configsOf(image.ConfigBroker, ""),
		Static:  q.Properties,
		Secret:  q.SecretProperties,
		Kafka44: q.Image.MetadataVersion().HasKafka44(),
	}
}

// configDescriber describes the resources of one request.
type configDescriber struct {
	query *Context
	// inherited is nil until the first topic or group needs it. See inheritance.
	inherited *inheritance
	// withSynonyms is set if the request asks for the synonyms too.
	withSynonyms bool
	// unconfigured has, by type, the configs of a resource for which nothing is set. The response shares
	// these lists: most resources have no configs of their own, and a request may name many.
	unconfigured map[int8][]describedConfig
}

// inheritance returns what topics and groups inherit. Only the first call can cause a request to a broker.
func (d *configDescriber) inheritance() *inheritance {
	if d.inherited == nil {
		d.inherited = d.query.inheritance()
	}
	return d.inherited
}

// describe returns all configs of a resource, or an error with a message.
func (d *configDescriber) describe(kind int8, name string) ([]describedConfig, *kerr.Error, string) {
	if denied := d.query.authorize(access.DescribeConfigs, access.ConfigsOf(kind, name)); denied != nil {
		return nil, denied, "You need permission to describe these configs."
	}

	switch kind {
	case image.ConfigTopic:
		if err := image.CheckTopicName(name); err != nil {
			return nil, kerr.InvalidTopicException, fmt.Sprintf("Invalid topic name: %v.", err)
		}
		if _, ok := d.query.Image.TopicByName(name); !ok {
			return nil, kerr.UnknownTopicOrPartition, "There is no topic with this name."
		}
		return d.describeWith(kind, name, d.topicConfigs), nil, ""

	case image.ConfigBroker:
		return d.describeBroker(name)

	case image.ConfigGroup:
		if name == "" {
			return nil, kerr.InvalidRequest, "The name of a group must not be empty."
		}
		return d.describeWith(kind, name, d.groupConfigs), nil, ""

	case image.ConfigClientMetrics:
		if name == "" {
			return nil, kerr.InvalidRequest, "The name of a metrics subscription must not be empty."
		}
		return d.describeWith(kind, name, clientMetricsConfigs), nil, ""

	case image.ConfigLogger:
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil || !d.query.answersFor(int32(id)) {
			return nil, kerr.InvalidRequest, fmt.Sprintf("Node %d cannot describe the loggers of another node; "+
				"send the request to that node.", d.query.NodeID)
		}
		return nil, nil, "" // This node lists no loggers.
	}
	return nil, kerr.InvalidRequest, fmt.Sprintf("There are no configs for resource type %d.", kind)
}

// describeBroker returns the configs that are set for all brokers if the name is empty, and those of this node if it is
// this node's id. For any other name it returns an error with a message, because only that node knows its properties.
func (d *configDescriber) describeBroker(name string) ([]describedConfig, *kerr.Error, string) {
	if name == "" {
		all := brokerConfigs(configs.Layers{Cluster: d.query.configsOf(image.ConfigBroker, "")}, nil)
		d.dropUnwantedSynonyms(all)
		return all, nil, ""
	}

	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return nil, kerr.InvalidRequest, "The name of a broker must be its id, or empty for all brokers."
	}
	if !d.query.answersFor(int32(id)) {
		return nil, kerr.InvalidRequest, fmt.Sprintf(
			"This is node %d; ask node %d for its configs, or leave the name empty for the defaults of all brokers.",
			d.query.NodeID, id)
	}

	all := brokerConfigs(d.query.nodeLayers(int32(id)), d.query.PropertyDefaults)
	d.dropUnwantedSynonyms(all)
	return all, nil, ""
}

// describeWith describes a topic, a group or a subscription. build gets the configs that are set for the resource itself,
// and returns all known configs of its type. A config that is not set is inherited, so all resources
// of a type without configs of their own have the same description.
func (d *configDescriber) describeWith(
	kind int8, name string, build func(own map[string]string) []describedConfig,
) []describedConfig {
	own := d.query.configsOf(kind, name)
	isUnconfigured := len(own) == 0
	if isUnconfigured {
		if shared, ok := d.unconfigured[kind]; ok {
			return shared
		}
	}

	all := build(own)
	all = appendUnknownConfigs(all, own, kind)
	d.dropUnwantedSynonyms(all)

	if isUnconfigured {
		d.unconfigured[kind] = all
	}
	return all
}

// ownSources has the source of a config that is set for a resource, by the type of the resource.
var ownSources = map[int8]kmsg.ConfigSource{
	image.ConfigTopic:         kmsg.ConfigSourceDynamicTopicConfig,
	image.ConfigGroup:         kmsg.ConfigSourceGroupConfig,
	image.ConfigClientMetrics: kmsg.ConfigSourceClientMetricsConfig,
}

// appendUnknownConfigs adds those of a resource's own configs that Kafka does not have any more, so that users can find
// and delete them. Their values stay hidden, like those of all unknown configs, because they may be secrets.
func appendUnknownConfigs(all []describedConfig, own map[string]string, kind int8) []describedConfig {
	for _, name := range slices.Sorted(maps.Keys(own)) {
		listed := slices.ContainsFunc(all, func(c describedConfig) bool { return c.Name == name })
		if listed {
			continue
		}

		c := newDescribed(name, nil, ownSources[kind], unknownConfigType)
		c.IsSensitive = true
		c.ConfigSynonyms = []synonym{newSynonym(name, nil, c.Source)}
		all = append(all, c)
	}
	return all
}

// unknownConfigType is the type in a response of a config whose type is not known.
const unknownConfigType kmsg.ConfigType = 0

// dropUnwantedSynonyms removes the synonyms from the configs, unless the request asks for them.
func (d *configDescriber) dropUnwantedSynonyms(all []describedConfig) {
	if d.withSynonyms {
		return
	}
	for i := range all {
		all[i].ConfigSynonyms = nil
	}
}

// topicConfigs returns all configs of a topic that has these of its own.
func (d *configDescriber) topicConfigs(own map[string]string) []describedConfig {
	inherited := d.inheritance()
	layers := inherited.Layers
	layers.Topic = own

	var all []describedConfig
	for _, effective := range configs.EffectiveTopic(layers) {
		if inherited.dependsOnUnknownFile(effective) {
			continue
		}

		def := effective.Def
		c := newDescribed(def.Name, effective.Value, effective.Source, def.Type)
		c.IsSensitive = effective.Secret() // The Value of a secret is nil already.

		if value, ok := own[def.Name]; ok {
			c.ConfigSynonyms = append(c.ConfigSynonyms, newSynonym(def.Name, &value, kmsg.ConfigSourceDynamicTopicConfig))
		}
		c.ConfigSynonyms = append(c.ConfigSynonyms, inheritedSynonyms(def, layers)...)
		all = append(all, inherited.asByBroker(def, c))
	}
	return all
}

// groupConfigs returns all configs of a group that has these of its own.
func (d *configDescriber) groupConfigs(own map[string]string) []describedConfig {
	from := d.inheritance()

	var all []describedConfig
	for def := range configs.GroupsWith(d.query.Properties) {
		inherited := def.Effective(from.Layers)
		ownValue, isOwn := own[def.Name]
		if !isOwn && from.dependsOnUnknownFile(inherited) {
			continue
		}

		// A config that Kafka does not document is listed only where it is set.
		setAnywhere := isOwn || inherited.Source != kmsg.ConfigSourceDefaultConfig
		if def.Internal() && !setAnywhere {
			continue
		}

		c := newDescribed(def.Name, inherited.Value, inherited.Source, def.Type)
		c.IsSensitive = inherited.Secret() && !isOwn // The Value of a secret is nil already.
		if len(def.Synonyms) == 0 && !def.Internal() {
			// No broker config stands for this one, so its default is listed under its own name.
			c.ConfigSynonyms = []synonym{newSynonym(def.Name, inherited.Value, kmsg.ConfigSourceDefaultConfig)}
		} else {
			c.ConfigSynonyms = inheritedSynonyms(def, from.Layers)
		}

		// The group's own value replaces the inherited one, and is the strongest synonym.
		if isOwn {
			c.Value = &ownValue
			c.Source = kmsg.ConfigSourceGroupConfig
			c.ConfigSynonyms = slices.Insert(c.ConfigSynonyms, 0, newSynonym(def.Name, &ownValue, c.Source))
		}
		all = append(all, from.asByBroker(def, c))
	}
	return all
}

// clientMetricsConfigs returns all configs of a metrics subscription that has these of its own. It inherits nothing.
func clientMetricsConfigs(own map[string]string) []describedConfig {
	var all []describedConfig
	for def := range configs.AllClientMetrics() {
		c := newDescribed(def.Name, &def.Default, kmsg.ConfigSourceDefaultConfig, def.Type)
		if value, ok := own[def.Name]; ok {
			c.Value = &value
			c.Source = kmsg.ConfigSourceClientMetricsConfig
			c.ConfigSynonyms = []synonym{newSynonym(def.Name, &value, c.Source)}
		}
		all = append(all, c)
	}
	return all
}

// brokerLayer is one of the places in which broker configs are set.
type brokerLayer struct {
	// values has the configs that are set there, by name.
	values map[string]string
	// source is what responses call the layer.
	source kmsg.ConfigSource
	// secret has the names whose values no response may show.
	secret map[string]bool
}

// synonym returns a config of this layer, without its value if that is secret.
func (l brokerLayer) synonym(name, value string) synonym {
	if l.secret[name] {
		return newSynonym(name, nil, l.source)
	}
	return newSynonym(name, &value, l.source)
}

// brokerLayers returns the layers of broker configs, the strongest first.
func brokerLayers(layers configs.Layers) [3]brokerLayer {
	return [3]brokerLayer{
		{values: layers.Node, source: kmsg.ConfigSourceDynamicBrokerConfig},
		{values: layers.Cluster, source: kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		{values: layers.Static, source: kmsg.ConfigSourceStaticBrokerConfig, secret: layers.Secret},
	}
}

// brokerConfigs returns the broker configs that are set in any layer or are among the defaults, in the order of their
// names. An empty default stands for none.
func brokerConfigs(layers configs.Layers, defaults map[string]string) []describedConfig {
	stronger := brokerLayers(layers)
	ordered := append(stronger[:], brokerLayer{values: defaults, source: kmsg.ConfigSourceDefaultConfig})

	names := map[string]bool{}
	for _, layer := range ordered {
		for name := range layer.values {
			names[name] = true
		}
	}

	var all []describedConfig
	for _, name := range slices.Sorted(maps.Keys(names)) {
		all = append(all, brokerConfig(name, ordered))
	}
	return all
}

// brokerConfig describes a broker config that is in at least one of the layers. The strongest of these gives its value.
func brokerConfig(name string, layers []brokerLayer) describedConfig {
	sensitive := configs.BrokerSensitive(name)

	var synonyms []synonym
	for _, layer := range layers {
		value, ok := layer.values[name]
		lacksDefault := layer.source == kmsg.ConfigSourceDefaultConfig && value == ""
		if !ok || lacksDefault {
			continue
		}
		s := layer.synonym(name, value)
		if sensitive {
			s.Value = nil
		}
		synonyms = append(synonyms, s)
	}

	c := newDescribed(name, nil, kmsg.ConfigSourceDefaultConfig, configs.BrokerType(name))
	c.ReadOnly = configs.BrokerReadOnly(name)
	c.IsSensitive = sensitive
	if len(synonyms) == 0 {
		return c // It is not set, and has no default.
	}

	strongest := synonyms[0]
	c.Value = strongest.Value
	c.Source = strongest.Source
	c.IsSensitive = strongest.Value == nil // Either the config is sensitive, or its layer has marked the value as secret.
	c.ConfigSynonyms = synonyms
	return c
}

func newDescribed(name string, value *string, source kmsg.ConfigSource, kind kmsg.ConfigType) describedConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name = name
	c.Value = value
	c.Source = source
	c.ConfigType = kind
	return c
}

func newSynonym(name string, value *string, source kmsg.ConfigSource) synonym {
	s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
	s.Name = name
	s.Value = value
	s.Source = source
	return s
}
