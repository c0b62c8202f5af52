// Package effective finds the configs that apply to a topic or a broker, each with its source. It combines the metadata with
// the brokers' answers about their own configs. Only a broker knows its properties file and the defaults of its release, so
// a config that depends on them is unknown until a broker has answered.
package effective

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/records"
)

// described is one config in a response to DescribeConfigs.
type described = kmsg.DescribeConfigsResponseResourceConfig

func newValue(text *string, source kmsg.ConfigSource, brokers ...int32) api.AppliedValue {
	return api.AppliedValue{Value: text, Source: source.String(), Brokers: append([]int32{}, brokers...)}
}

// sameText reports whether two values are equal, whatever their sources.
func sameText(v, other api.AppliedValue) bool {
	if v.Value == nil || other.Value == nil {
		return v.Value == other.Value
	}
	return *v.Value == *other.Value
}

// newConfig returns a config that some brokers, or none, have described.
func newConfig(d described, brokers ...int32) api.AppliedConfig {
	if d.IsSensitive {
		d.Value = nil
	}
	return api.AppliedConfig{Name: d.Name, AppliedValue: newValue(d.Value, d.Source, brokers...), Sensitive: d.IsSensitive}
}

func sortedByName(all map[string]api.AppliedConfig) []api.AppliedConfig {
	sorted := slices.AppendSeq([]api.AppliedConfig{}, maps.Values(all))
	slices.SortFunc(sorted, func(a, b api.AppliedConfig) int { return cmp.Compare(a.Name, b.Name) })
	return sorted
}

// OfBroker returns the configs of a broker as it has described them. Without its answer, it returns the stored ones.
func OfBroker(img *image.Image, broker int32, answers report.ConfigAnswers) []api.AppliedConfig {
	all := map[string]api.AppliedConfig{}
	answer, answered := answers.Configs[broker]
	if answered {
		for _, d := range answer {
			// No broker reveals a password, but a fault there must not show it here.
			d.IsSensitive = d.IsSensitive || configs.BrokerType(d.Name) == kmsg.ConfigTypePassword
			all[d.Name] = newConfig(d, broker)
		}
		return sortedByName(all)
	}

	addStored := func(resource string, source kmsg.ConfigSource) {
		for name, value := range img.Configs(image.ConfigBroker, resource) {
			all[name] = newConfig(described{Name: name, Value: &value, Source: source, IsSensitive: configs.BrokerSensitive(name)})
		}
	}
	addStored("", kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	addStored(strconv.Itoa(int(broker)), kmsg.ConfigSourceDynamicBrokerConfig)
	return sortedByName(all)
}

// OfTopic returns the configs of a topic. brokers has those that hold its replicas, in ascending order.
func OfTopic(img *image.Image, topic string, brokers []int32, answers report.ConfigAnswers) []api.AppliedConfig {
	all := storedConfigs(img, topic)
	own := maps.Collect(img.Configs(image.ConfigTopic, topic))

	for _, e := range configs.EffectiveTopic(configs.Layers{Topic: own, Kafka44: hasKafka44(img, answers)}) {
		def := e.Def
		if _, isOwn := own[def.Name]; isOwn {
			continue
		}
		if len(def.Synonyms) == 0 { // No config of a broker can change its default.
			all[def.Name] = api.AppliedConfig{Name: def.Name, AppliedValue: newValue(e.Value, e.Source)}
			continue
		}

		values := reportedValues(def, brokers, answers)
		_, isStoredForAll := all[def.Name]
		switch {
		case len(values) > 0:
			config := api.AppliedConfig{Name: def.Name, AppliedValue: values[0], OtherValues: values[1:]}
			config.BrokersDisagree = slices.ContainsFunc(values, func(v api.AppliedValue) bool { return !sameText(v, values[0]) })
			all[def.Name] = config
		case !isStoredForAll || anyBrokerOverrides(img, def, brokers):
			all[def.Name] = api.AppliedConfig{Name: def.Name, AppliedValue: newValue(nil, kmsg.ConfigSourceUnknown)}
		}
	}
	return sortedByName(all)
}

// hasKafka44 reports whether the configs of Kafka 4.4 apply. A broker of that release applies them at any metadata.version.
func hasKafka44(img *image.Image, answers report.ConfigAnswers) bool {
	supportsKafka44 := func(f records.FeatureRange) bool {
		return f.Name == records.FeatureMetadataVersion && records.MetadataVersion(f.Max).HasKafka44()
	}
	for id := range answers.Configs {
		if b, registered := img.Broker(id); registered && slices.ContainsFunc(b.Features, supportsKafka44) {
			return true
		}
	}
	return img.MetadataVersion().HasKafka44()
}

// storedConfigs returns those configs of a topic that follow from the metadata, as DescribeConfigs shows them.
func storedConfigs(img *image.Image, topic string) map[string]api.AppliedConfig {
	noFile := func() (broker int32, properties map[string]string, known bool) { return 0, nil, false }
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}
	resp := query.DescribeConfigs(&query.Context{Image: img, BrokerProperties: noFile}, req)

	all := map[string]api.AppliedConfig{}
	for _, d := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		all[d.Name] = newConfig(d)
	}
	return all
}

// anyBrokerOverrides reports whether the metadata sets a default of a topic config for one of some brokers alone.
func anyBrokerOverrides(img *image.Image, def *configs.Def, brokers []int32) bool {
	return slices.ContainsFunc(brokers, func(broker int32) bool {
		own := maps.Collect(img.Configs(image.ConfigBroker, strconv.Itoa(int(broker))))
		return def.Effective(configs.Layers{Node: own}).Source == kmsg.ConfigSourceDynamicBrokerConfig
	})
}

// reportedValues returns the different defaults that some brokers have for a topic config, the most common one first.
func reportedValues(def *configs.Def, brokers []int32, answers report.ConfigAnswers) (values []api.AppliedValue) {
	for _, broker := range brokers {
		text, source, known := defaultIn(answers.Configs[broker], def)
		if !known {
			continue
		}

		value := newValue(text, source, broker)
		i := slices.IndexFunc(values, func(v api.AppliedValue) bool { return sameText(v, value) && v.Source == value.Source })
		if i < 0 {
			values = append(values, value)
		} else {
			values[i].Brokers = append(values[i].Brokers, broker)
		}
	}
	slices.SortStableFunc(values, func(a, b api.AppliedValue) int { return cmp.Compare(len(b.Brokers), len(a.Brokers)) })
	return values
}

// defaultIn returns the default of a topic config in a broker's answer: the value of its first synonym that has one.
func defaultIn(answer []described, def *configs.Def) (value *string, source kmsg.ConfigSource, known bool) {
	for rank, synonym := range def.Synonyms {
		i := slices.IndexFunc(answer, func(d described) bool { return d.Name == synonym.Name })
		if i < 0 || answer[i].Value == nil || answer[i].IsSensitive {
			continue
		}

		// Effective converts the synonym's unit. It skips a value that is no number, and falls back on a guess.
		converted := def.Effective(configs.Layers{Static: map[string]string{synonym.Name: *answer[i].Value}})
		if converted.Source == kmsg.ConfigSourceDefaultConfig {
			return nil, kmsg.ConfigSourceUnknown, false
		}

		// Kafka calls each value of a later synonym, such as log.retention.hours, a default. That is only true of this one.
		if rank > 0 && *converted.Value == def.Default {
			return converted.Value, kmsg.ConfigSourceDefaultConfig, true
		}
		return converted.Value, answer[i].Source, true
	}
	return nil, kmsg.ConfigSourceUnknown, false
}
