package query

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
)

// DescribeConfigs (v1-4) describes the configs of topics, groups, metrics subscriptions and
// brokers.
//
//   - Topics, groups and subscriptions have all their configs listed, brokers only those that are
//     set.
//   - A broker knows its own properties alone. Here only this node's can be asked for.
//   - Synonyms (v1, KIP-226) list the other places of a value, the strongest first.
//   - Documentation (v3, KIP-569) is always empty.
//
// The response holds each resource once. Apache's controller repeats it, and Java's AdminClient
// fails when a resource appears twice.
func DescribeConfigs(q *Context, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	describer := configDescriber{
		Context: q, layers: q.nodeLayers(), synonyms: req.IncludeSynonyms, unset: map[int8][]describedConfig{},
	}
	size := q.startSizeCount()
	tooLarge := size.tooLargeMessage("name fewer resources or configs in each request")
	for _, r := range mergeResources(req.Resources) {
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		if !size.exceeded() {
			all, code, message := describer.describe(int8(r.ResourceType), r.ResourceName)
			out.ErrorCode, out.ErrorMessage, out.Configs = code, &message, selectConfigs(all, r.ConfigNames)
			size.fits(stringBytes(r.ResourceName) + stringBytes(message) + describedBytes(out.Configs))
		}
		if size.exceeded() {
			out.ErrorCode, out.ErrorMessage, out.Configs = errTooLarge.Code, &tooLarge, nil
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// mergeResources returns each resource once. One that was repeated has the config names of all its
// occurrences.
func mergeResources(asked []kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsRequestResource {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	at := make(map[resource]int, len(asked))
	merged := make([]kmsg.DescribeConfigsRequestResource, 0, len(asked))
	for _, r := range asked {
		key := resource{r.ResourceType, r.ResourceName}
		i, repeated := at[key]
		if !repeated {
			at[key] = len(merged)
			r.ConfigNames = slices.Clip(r.ConfigNames) // to append without a change to the request
			merged = append(merged, r)
			continue
		}
		first := &merged[i]
		switch {
		case len(first.ConfigNames) == 0: // no names mean all configs
		case len(r.ConfigNames) == 0:
			first.ConfigNames = nil
		default:
			first.ConfigNames = append(first.ConfigNames, r.ConfigNames...)
		}
	}
	return merged
}

// selectConfigs returns the configs with the given names, or all of them if there are no names.
func selectConfigs(all []describedConfig, names []string) []describedConfig {
	if len(names) == 0 {
		return all
	}
	var out []describedConfig
	for _, c := range all {
		if slices.Contains(names, c.Name) {
			out = append(out, c)
		}
	}
	return out
}

// describedBytes returns the encoded size of some configs.
func describedBytes(all []describedConfig) int {
	const flags = 8
	n := 0
	for i := range all {
		c := &all[i]
		n += flags + stringBytes(c.Name) + nullableBytes(c.Value) + lengthBytes
		for _, s := range c.ConfigSynonyms {
			n += stringBytes(s.Name) + nullableBytes(s.Value) + 2
		}
	}
	return n
}

// describedConfig is one config in a response.
type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

// synonym is one place from which a config could get its value.
type synonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym

// configDescriber describes the resources of one request.
type configDescriber struct {
	*Context
	layers   configs.Layers // this node's own configs
	synonyms bool           // list the synonyms too
	// unset has, by type, the configs of a resource for which nothing is set. The response shares
	// these lists: most resources have no configs of their own, and a request may name many.
	unset map[int8][]describedConfig
}

// inheriting describes a resource with build, from the configs that are set for it. The other
// configs come from this node and are the same for all resources of the type.
func (q *configDescriber) inheriting(
	kind int8, name string, build func(set map[string]string) []describedConfig,
) []describedConfig {
	set := q.configsOf(kind, name)
	if all, known := q.unset[kind]; known && len(set) == 0 {
		return all
	}
	all := q.withoutSynonyms(withUnknown(build(set), set, kind))
	if len(set) == 0 {
		q.unset[kind] = all
	}
	return all
}

// ownSources has the source of a config that is set for a resource, by the type of the resource.
var ownSources = map[int8]kmsg.ConfigSource{
	image.ConfigTopic:         kmsg.ConfigSourceDynamicTopicConfig,
	image.ConfigGroup:         kmsg.ConfigSourceGroupConfig,
	image.ConfigClientMetrics: kmsg.ConfigSourceClientMetricsConfig,
}

// withUnknown adds the configs of a set that Kafka does not have any more, so that users can find
// and delete them. Their values stay hidden, like those of all unknown configs.
func withUnknown(all []describedConfig, set map[string]string, kind int8) []describedConfig {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if !slices.ContainsFunc(all, func(c describedConfig) bool { return c.Name == name }) {
			c := newDescribed(name, nil, ownSources[kind], 0)
			c.IsSensitive, c.ConfigSynonyms = true, []synonym{newSynonym(name, nil, c.Source)}
			all = append(all, c)
		}
	}
	return all
}

// withoutSynonyms removes the synonyms from all, unless the request wants them.
func (q *configDescriber) withoutSynonyms(all []describedConfig) []describedConfig {
	if !q.synonyms {
		for i := range all {
			all[i].ConfigSynonyms = nil
		}
	}
	return all
}

// describe returns all configs of a resource, or an error for it.
func (q *configDescriber) describe(kind int8, name string) (all []describedConfig, code int16, message string) {
	refuse := func(e *kerr.Error, format string, a ...any) ([]describedConfig, int16, string) {
		return nil, e.Code, fmt.Sprintf(format, a...)
	}
	if denied := q.authorize(access.DescribeConfigs, access.ConfigsOf(kind, name)); denied != nil {
		return refuse(denied, "You need permission to describe these configs.")
	}
	switch kind {
	case image.ConfigTopic:
		if err := image.CheckTopicName(name); err != nil {
			return refuse(kerr.InvalidTopicException, "Invalid topic name: %v.", err)
		}
		if _, ok := q.Image.TopicByName(name); !ok {
			return refuse(kerr.UnknownTopicOrPartition, "There is no topic with this name.")
		}
		return q.inheriting(kind, name, q.topicConfigs), 0, ""
	case image.ConfigBroker:
		if name == "" {
			return q.withoutSynonyms(brokerConfigs(configs.Layers{Cluster: q.layers.Cluster})), 0, ""
		}
		switch id, err := strconv.ParseInt(name, 10, 32); {
		case err != nil:
			return refuse(kerr.InvalidRequest, "The name of a broker must be its id, or empty for all brokers.")
		case id != int64(q.NodeID):
			return refuse(kerr.InvalidRequest,
				"This is node %d; ask node %d for its configs, or leave the name empty for those of all brokers.",
				q.NodeID, id)
		}
		return q.withoutSynonyms(brokerConfigs(q.layers)), 0, ""
	case image.ConfigGroup:
		if name == "" {
			return refuse(kerr.InvalidRequest, "The name of a group must not be empty.")
		}
		return q.inheriting(kind, name, q.groupConfigs), 0, ""
	case image.ConfigClientMetrics:
		if name == "" {
			return refuse(kerr.InvalidRequest, "The name of a metrics subscription must not be empty.")
		}
		return q.inheriting(kind, name, clientMetricsConfigs), 0, ""
	case image.ConfigLogger:
		if name != strconv.Itoa(int(q.NodeID)) {
			return refuse(kerr.InvalidRequest, "This is node %d; ask each node for its own loggers.", q.NodeID)
		}
		return nil, 0, ""
	}
	return refuse(kerr.InvalidRequest, "There are no configs for resource type %d.", kind)
}

// configsOf returns the configs that are set for a resource.
func (q *Context) configsOf(kind int8, name string) map[string]string {
	return maps.Collect(q.Image.Configs(kind, name))
}

// nodeLayers returns the sources of this node's own configs.
func (q *Context) nodeLayers() configs.Layers {
	return configs.Layers{
		Node:    q.configsOf(image.ConfigBroker, strconv.Itoa(int(q.NodeID))),
		Cluster: q.configsOf(image.ConfigBroker, ""),
		Static:  q.Properties,
		Secret:  q.SecretProperties,
		Kafka44: q.Image.MetadataVersion().HasKafka44(),
	}
}

// topicConfigs returns all configs of a topic.
func (q *configDescriber) topicConfigs(set map[string]string) []describedConfig {
	layers := q.layers
	layers.Topic = set
	var out []describedConfig
	for _, e := range configs.EffectiveTopic(layers) {
		c := newDescribed(e.Def.Name, e.Value, e.Source, e.Def.Type)
		c.IsSensitive = e.Secret()
		if value, ok := layers.Topic[e.Def.Name]; ok {
			own := newSynonym(e.Def.Name, &value, kmsg.ConfigSourceDynamicTopicConfig)
			c.ConfigSynonyms = append(c.ConfigSynonyms, own)
		}
		c.ConfigSynonyms = append(c.ConfigSynonyms, inheritedSynonyms(e.Def, layers)...)
		out = append(out, c)
	}
	return out
}

// groupConfigs returns all configs of a group. Those that are set for it replace inherited values.
func (q *configDescriber) groupConfigs(set map[string]string) []describedConfig {
	var out []describedConfig
	for d := range configs.GroupsWith(q.Properties) {
		e := d.Effective(q.layers)
		value, own := set[d.Name]
		if d.Internal() && !own && e.Source == kmsg.ConfigSourceDefaultConfig {
			continue
		}
		c := newDescribed(d.Name, e.Value, e.Source, d.Type)
		c.IsSensitive = e.Secret() && !own
		c.ConfigSynonyms = inheritedSynonyms(d, q.layers)
		if len(d.Synonyms) == 0 && !d.Internal() {
			c.ConfigSynonyms = []synonym{newSynonym(d.Name, e.Value, kmsg.ConfigSourceDefaultConfig)}
		}
		if own {
			c.Value, c.Source = &value, kmsg.ConfigSourceGroupConfig
			c.ConfigSynonyms = slices.Insert(c.ConfigSynonyms, 0, newSynonym(d.Name, &value, c.Source))
		}
		out = append(out, c)
	}
	return out
}

// clientMetricsConfigs returns all configs of a metrics subscription.
func clientMetricsConfigs(set map[string]string) []describedConfig {
	var out []describedConfig
	for d := range configs.AllClientMetrics() {
		c := newDescribed(d.Name, &d.Default, kmsg.ConfigSourceDefaultConfig, d.Type)
		if value, ok := set[d.Name]; ok {
			c.Value, c.Source = &value, kmsg.ConfigSourceClientMetricsConfig
			c.ConfigSynonyms = []synonym{newSynonym(d.Name, &value, c.Source)}
		}
		out = append(out, c)
	}
	return out
}

// brokerLayer is a set of broker configs, and its name in responses.
type brokerLayer struct {
	set    map[string]string
	source kmsg.ConfigSource
	secret map[string]bool // keys of set
}

// synonym returns a config of this place, without its value if that is secret.
func (p brokerLayer) synonym(name, value string) synonym {
	if p.secret[name] {
		return newSynonym(name, nil, p.source)
	}
	return newSynonym(name, &value, p.source)
}

// brokerLayers returns the places of broker configs, the strongest first.
func brokerLayers(l configs.Layers) [3]brokerLayer {
	return [3]brokerLayer{
		{l.Node, kmsg.ConfigSourceDynamicBrokerConfig, nil},
		{l.Cluster, kmsg.ConfigSourceDynamicDefaultBrokerConfig, nil},
		{l.Static, kmsg.ConfigSourceStaticBrokerConfig, l.Secret},
	}
}

// brokerConfigs returns the broker configs that are set in any layer.
func brokerConfigs(l configs.Layers) []describedConfig {
	places := brokerLayers(l)
	names := map[string]bool{}
	for _, p := range places {
		for name := range p.set {
			names[name] = true
		}
	}
	var out []describedConfig
	for _, name := range slices.Sorted(maps.Keys(names)) {
		c := newDescribed(name, nil, 0, configs.BrokerType(name))
		c.ReadOnly, c.IsSensitive = configs.BrokerReadOnly(name), configs.BrokerSensitive(name)
		for _, p := range places {
			value, ok := p.set[name]
			if !ok {
				continue
			}
			s := p.synonym(name, value)
			if c.IsSensitive {
				s.Value = nil
			}
			c.ConfigSynonyms = append(c.ConfigSynonyms, s)
		}
		c.Value, c.Source = c.ConfigSynonyms[0].Value, c.ConfigSynonyms[0].Source
		c.IsSensitive = c.Value == nil
		out = append(out, c)
	}
	return out
}

// inheritedSynonyms returns the synonyms of a config, without the resource itself. As in Apache Kafka, the
// list begins with the config's first synonym. The default is missing if a synonym has another
// unit.
func inheritedSynonyms(d *configs.Def, l configs.Layers) []synonym {
	var out []synonym
	for _, p := range brokerLayers(l) {
		for _, s := range d.Synonyms {
			if value, ok := p.set[s.Name]; ok && (len(out) > 0 || s.Name == d.Synonyms[0].Name) {
				out = append(out, p.synonym(s.Name, value))
			}
		}
	}
	if len(d.Synonyms) == 1 {
		out = append(out, newSynonym(d.Synonyms[0].Name, &d.Default, kmsg.ConfigSourceDefaultConfig))
	}
	return out
}

func newDescribed(name string, value *string, source kmsg.ConfigSource, kind kmsg.ConfigType) describedConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.Value, c.Source, c.ConfigType = name, value, source, kind
	return c
}

func newSynonym(name string, value *string, source kmsg.ConfigSource) synonym {
	s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
	s.Name, s.Value, s.Source = name, value, source
	return s
}

// ListConfigResources (v0-1) returns the resources that can have configs:
//
//   - All topics, and all unfenced brokers. A broker is in the list twice, for configs and for
//     loggers.
//   - The groups and metrics subscriptions that have configs.
//
// Version 0 returns subscriptions only (KIP-1000). Version 1 can ask for certain types (KIP-1142).
// Apache's controllers do not support this API. But a client that bootstraps here may ask this
// node.
func ListConfigResources(q *Context, req *kmsg.ListConfigResourcesRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	known := []int8{
		image.ConfigGroup, image.ConfigClientMetrics, image.ConfigLogger, image.ConfigBroker, image.ConfigTopic,
	}
	asked := req.ResourceTypes
	switch {
	case req.Version < 1:
		asked = []int8{image.ConfigClientMetrics}
	case len(asked) == 0:
		asked = known
	}
	for _, kind := range asked {
		if !slices.Contains(known, kind) {
			resp.ErrorCode = kerr.UnsupportedVersion.Code
			return resp
		}
	}
	size := q.startSizeCount()
	add := func(kind int8, name string) {
		if !size.fits(1 + stringBytes(name)) {
			return
		}
		r := kmsg.NewListConfigResourcesResponseConfigResource()
		r.Type, r.Name = kind, name
		resp.ConfigResources = append(resp.ConfigResources, r)
	}
	for _, kind := range known {
		if !slices.Contains(asked, kind) {
			continue
		}
		switch kind {
		case image.ConfigTopic:
			for t := range q.Image.Topics() {
				add(kind, t.Name)
			}
		case image.ConfigBroker, image.ConfigLogger:
			for _, n := range q.brokers(false) {
				add(kind, strconv.Itoa(int(n.id)))
			}
		default:
			for name := range q.Image.ConfigResources(kind) {
				add(kind, name)
			}
		}
	}
	if size.exceeded() { // the response has no field for a message
		resp.ErrorCode, resp.ConfigResources = errTooLarge.Code, nil
	}
	return resp
}
