package httpapi

// This file gathers the facts by which package risks judges a change of a topic, of broker configs or of quotas.
// It passes on only what the caller may read. Even the mere presence of a risk would otherwise reveal a value.

import (
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/controller/report"
	"yakt/httpapi/risks"
	"yakt/records"
)

// newTopicRisks judges a creation that the controller has validated. The replication factor is not positive if it is unknown.
func (s *Server) newTopicRisks(r *changeRequest, body createTopicBody, replicationFactor int16) []risks.Risk {
	found := risks.OfNewTopic(body.Configs, int(replicationFactor))
	return append(found, s.newTopicGuaranteeRisks(r, body, replicationFactor)...)
}

// topicChangeRisks judges a change that the controller has validated.
func (s *Server) topicChangeRisks(r *changeRequest, change plan.TopicChange) []risks.Risk {
	v := s.viewerOf(r.Request)
	topic, exists := v.image.TopicByName(change.Name)
	if !exists {
		return []risks.Risk{risks.Unchecked("the change", "the topic has just been deleted")}
	}

	var found []risks.Risk
	if len(change.Configs) > 0 {
		found = s.topicConfigRisks(r, v, topic, change.Configs)
	}
	if change.NumPartitions != nil {
		found = append(found, risks.OfPartitionCount(topic.NumPartitions(), int(*change.NumPartitions))...)
	}
	return append(found, s.topicGuaranteeRisks(r.ctx, v, topic, change)...)
}

func (s *Server) topicConfigRisks(r *changeRequest, v viewer, topic *image.Topic, edits map[string]*string) []risks.Risk {
	stored := v.visibleConfigs(v.image, image.ConfigTopic, topic.Name)
	if stored == nil {
		return []risks.Risk{risks.Unchecked("the configs", "you lack the permission DescribeConfigs on the topic")}
	}

	brokers := sync.OnceValue(func() []risks.BrokerConfigs { return s.brokerConfigLayers(r, v, brokersOf(topic)) })
	ofBrokers := func(def *configs.Def) (values []risks.ConfigValue) {
		for _, broker := range brokers() {
			values = append(values, broker.Value(def))
		}
		return values
	}
	change := risks.TopicConfigChange{Stored: stored, Edits: edits, SmallestISR: 1, Inherited: ofBrokers, Uncovered: ofBrokers}

	// An inherited value is one of the topic's effective configs. One that the topic overrides is only a broker's config.
	if !v.seesConfigs(image.ConfigBroker, allBrokers) {
		change.Uncovered = func(*configs.Def) []risks.ConfigValue { return nil }
	}
	if v.seesTopic(topic.Name) {
		change.SmallestISR = smallestISR(topic)
	}
	return change.Risks()
}

func smallestISR(topic *image.Topic) int {
	smallest := math.MaxInt32
	for _, p := range topic.Partitions() {
		smallest = min(smallest, len(p.ISR))
	}
	return smallest
}

// brokerConfigRisks judges a validated change of the broker resource with a name.
func (s *Server) brokerConfigRisks(r *changeRequest, resource string, edits map[string]*string) []risks.Risk {
	v := s.viewerOf(r.Request)
	if !v.seesConfigs(image.ConfigBroker, resource) {
		return []risks.Risk{risks.Unchecked("the configs", "you lack the permission DescribeConfigs on the cluster")}
	}

	var ids []int32
	if resource != allBrokers {
		id, _ := parseBrokerID(resource)
		ids = append(ids, id)
	} else if v.may(access.Describe, access.Cluster) {
		for broker := range v.image.Brokers() {
			ids = append(ids, broker.ID)
		}
	}

	brokers := sync.OnceValue(func() []risks.BrokerConfigs {
		if len(ids) == 0 { // The defaults also apply to brokers that the caller cannot see, or that register later.
			return []risks.BrokerConfigs{{Cluster: redactedBrokerConfigs(v.image, allBrokers)}}
		}
		return s.brokerConfigLayers(r, v, ids)
	})
	found := risks.BrokerConfigChange{Edits: edits, AllBrokers: resource == allBrokers, Brokers: brokers}.Risks()
	return append(found, s.brokerGuaranteeRisks(r.ctx, v, resource, edits)...)
}

// brokerConfigLayers returns the configs of some brokers. They are asked together, once a rule needs a value from a file.
func (s *Server) brokerConfigLayers(r *changeRequest, v viewer, ids []int32) (all []risks.BrokerConfigs) {
	answers := sync.OnceValue(func() report.ConfigAnswers {
		answers, _ := s.askConfigs(r.Request, v, ids)
		return answers
	})

	defaults := redactedBrokerConfigs(v.image, allBrokers)
	for _, id := range ids {
		static := func() risks.StaticConfigs { return staticConfigsIn(answers().Configs[id]) }
		if broker, isRegistered := v.image.Broker(id); isRegistered && broker.Manual() {
			static = staticConfigsOfDummy
		}
		own := redactedBrokerConfigs(v.image, idText(id))
		all = append(all, risks.BrokerConfigs{Own: own, Cluster: defaults, Static: sync.OnceValue(static)})
	}
	return all
}

// redactedBrokerConfigs returns dynamic configs without their secrets. If a rule compared those, a preview without a risk
// would confirm a guessed password.
func redactedBrokerConfigs(img *image.Image, resource string) map[string]string {
	stored := map[string]string{}
	for name, value := range img.Configs(image.ConfigBroker, resource) {
		stored[name] = query.PublicConfig(image.ConfigBroker, name, value)
	}
	return stored
}

// staticConfigsIn reads a broker's answer to DescribeConfigs, which may be nil.
func staticConfigsIn(answer []kmsg.DescribeConfigsResponseResourceConfig) risks.StaticConfigs {
	isStatic := func(source kmsg.ConfigSource) bool {
		return source == kmsg.ConfigSourceStaticBrokerConfig || source == kmsg.ConfigSourceDefaultConfig
	}

	static := risks.StaticConfigs{Reported: map[string]*string{}, Presumed: map[string]string{}}
	for _, config := range answer {
		if config.IsSensitive || configs.BrokerType(config.Name) == kmsg.ConfigTypePassword {
			continue
		}
		if isStatic(config.Source) {
			static.Reported[config.Name] = config.Value
		}
		for _, synonym := range slices.Backward(config.ConfigSynonyms) { // The first synonym wins.
			if isStatic(synonym.Source) && synonym.Value != nil {
				static.Presumed[synonym.Name] = *synonym.Value
			}
		}
	}
	return static
}

// staticConfigsOfDummy returns Kafka's defaults for topics, since a dummy broker has no properties file.
func staticConfigsOfDummy() risks.StaticConfigs {
	defaults := map[string]string{}
	for _, config := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		if synonyms := config.Def.Synonyms; len(synonyms) > 0 {
			defaults[synonyms[0].Name] = config.Def.Default
		}
	}
	return risks.StaticConfigs{Presumed: defaults}
}

// quotaChangeRisks judges a validated change of an entity's quotas. A nil value removes one.
func quotaChangeRisks(v viewer, entity []records.QuotaEntity, values map[string]*float64) []risks.Risk {
	set := map[string]float64{}
	var removed []string
	for key, value := range values {
		if value == nil {
			removed = append(removed, key)
		} else {
			set[key] = *value
		}
	}

	found := risks.OfQuotas(entity, set)
	if len(removed) > 0 {
		found = append(found, quotaRemovalRisks(v, entity, removed)...)
	}
	return found
}

// quotaRemovalRisks judges the removal of some quotas, as far as the entity has them.
func quotaRemovalRisks(v viewer, entity []records.QuotaEntity, keys []string) []risks.Risk {
	if !v.seesQuotas() {
		return []risks.Risk{risks.Unchecked("the quotas that apply instead", "you lack the permission DescribeConfigs on the cluster")}
	}

	stored, _ := v.image.Quota(entity...)
	removed := quotasByKey(stored)
	maps.DeleteFunc(removed, func(key string, _ float64) bool { return !slices.Contains(keys, key) })
	return risks.OfQuotaRemoval(entity, slices.Sorted(maps.Keys(removed)), v.image.Quotas())
}
