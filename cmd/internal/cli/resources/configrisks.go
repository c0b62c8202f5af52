package resources

// This file gathers the facts for the risks of `yakt topics alter` and `yakt brokers alter`, if the controller is too old
// to judge a change. The rules are in package risks.

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"yakt/cmd/internal/connect/client"
	"yakt/controller/configs"
	"yakt/httpapi/risks"
)

func (c *AlterTopic) localRisks(ctx context.Context, cluster *client.Client, t alteredTopic, edits configEdits) ([]risks.Risk, error) {
	reader := &configReader{cluster: cluster}
	reported := sync.OnceValue(func() effectiveConfigs { return reader.effectiveConfigs(ctx, pathOfTopic(c.Topic)) })
	brokers := sync.OnceValue(func() []risks.BrokerConfigs { return reader.brokerConfigs(ctx, t.brokers()) })

	found := risks.TopicConfigChange{
		Stored:      t.Configs,
		Edits:       edits,
		SmallestISR: t.smallestISR(),
		Inherited:   func(def *configs.Def) []risks.ConfigValue { return reported().values(def.Name) },
		Uncovered: func(def *configs.Def) (values []risks.ConfigValue) {
			for _, broker := range brokers() {
				values = append(values, broker.Value(def))
			}
			return values
		},
	}.Risks()
	if c.Partitions != nil {
		found = append(found, risks.OfPartitionCount(len(t.Partitions), int(*c.Partitions))...)
	}
	return found, reader.err
}

// brokers returns the brokers with a replica of the topic.
func (t alteredTopic) brokers() []int32 {
	var ids []int32
	for _, p := range t.Partitions {
		ids = append(ids, p.Replicas...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (t alteredTopic) smallestISR() int {
	smallest := math.MaxInt32
	for _, p := range t.Partitions {
		smallest = min(smallest, len(p.ISR))
	}
	return smallest
}

func (c *AlterBrokers) localRisks(ctx context.Context, cluster *client.Client, edits configEdits) ([]risks.Risk, error) {
	reader := &configReader{cluster: cluster}
	brokers := sync.OnceValue(func() []risks.BrokerConfigs {
		if c.All {
			return reader.brokerConfigs(ctx, reader.brokerIDs(ctx))
		}
		return reader.brokerConfigs(ctx, []int32{*c.ID})
	})

	found := risks.BrokerConfigChange{Edits: edits, AllBrokers: c.All, Brokers: brokers}.Risks()
	return found, reader.err
}

// configReader reads configs as far as the caller may, and the controller's release can. The other values are unknown.
type configReader struct {
	cluster *client.Client
	// err is the first passing failure, after which no risk may be trusted.
	err error
}

// ignoreRefusal returns nil for a read that the controller will never answer, and any other error as it is. After a passing
// failure, a command would know only some layers of a config, and take one that is overridden for the value in effect.
func ignoreRefusal(err error) error {
	if slices.Contains([]int{badRequest, forbidden, notFound}, client.Status(err)) {
		return nil
	}
	return err
}

func (r *configReader) read(ctx context.Context, path string, response any) {
	if r.err == nil {
		r.err = ignoreRefusal(read(ctx, r.cluster, path, response))
	}
}

// effectiveConfigs returns those of the topic or the broker at a path.
func (r *configReader) effectiveConfigs(ctx context.Context, path string) (reported effectiveConfigs) {
	r.read(ctx, path+"?include=effectiveConfigs", &reported)
	return reported
}

func (r *configReader) brokerIDs(ctx context.Context) (ids []int32) {
	registered, err := readList[broker](ctx, r.cluster, "/v1/brokers", "brokers", nil)
	r.err = cmp.Or(r.err, ignoreRefusal(err))
	for _, b := range registered.fields() {
		ids = append(ids, b.BrokerID)
	}
	return ids
}

// brokerConfigs returns the configs of some brokers. Without any it returns the defaults, which also apply to brokers that
// the caller cannot see, or that register later.
func (r *configReader) brokerConfigs(ctx context.Context, ids []int32) (all []risks.BrokerConfigs) {
	var defaults storedConfigs
	r.read(ctx, clusterConfigsPath, &defaults)
	if len(ids) == 0 {
		return []risks.BrokerConfigs{{Cluster: defaults.Configs}}
	}

	for _, id := range ids {
		var own storedConfigs
		r.read(ctx, pathOfConfigs(&id), &own)
		static := func() risks.StaticConfigs { return r.effectiveConfigs(ctx, fmt.Sprint("/v1/brokers/", id)).static() }
		all = append(all, risks.BrokerConfigs{Own: own.Configs, Cluster: defaults.Configs, Static: sync.OnceValue(static)})
	}
	return all
}

// static returns those of a broker's configs that come from its properties file, or are its defaults.
func (e effectiveConfigs) static() risks.StaticConfigs {
	reported := map[string]*string{}
	for _, c := range e.EffectiveConfigs {
		isStatic := c.Source == "STATIC_BROKER_CONFIG" || c.Source == defaultSource
		if isStatic && !c.Sensitive {
			reported[c.Name] = c.Value
		}
	}
	return risks.StaticConfigs{Reported: reported}
}

// values returns the values of a topic's config that are in effect on any broker.
func (e effectiveConfigs) values(name string) (values []risks.ConfigValue) {
	index := slices.IndexFunc(e.EffectiveConfigs, func(c effectiveConfig) bool { return c.Name == name })
	if index < 0 {
		return nil
	}

	for _, v := range e.EffectiveConfigs[index].allValues() {
		if v.Value != nil {
			values = append(values, risks.ConfigValue{Text: *v.Value, Known: true})
		}
		// A broker that has not answered may have another value than those that have, in its file or as a dynamic config.
		if v.Value == nil || len(v.Brokers) > 0 && e.WhyConfigsUnknown != "" {
			values = append(values, risks.ConfigValue{Known: false})
		}
	}
	return values
}
