package client

// This file asks a broker for the configs in its own file, which no controller can read. Clients of a controller get the
// defaults of topics and groups from them. The balancer needs min.insync.replicas, because a move can stop the writes of a
// partition that has fewer replicas than that.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/controller/configs"
	"yakt/controller/image"
)

// describeConfigsWithSynonyms is the first version of DescribeConfigs that lists the overridden values too (KIP-226).
const describeConfigsWithSynonyms = 1

// AskDefaults returns those properties in a broker's file from which topics and groups inherit, and its thread counts.
// It implements controller.Config.AskDefaults.
func (bc *BrokerClient) AskDefaults(ctx context.Context, b *image.Broker) (map[string]string, error) {
	definitions := slices.Collect(configs.Groups())
	for _, ofTopics := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		definitions = append(definitions, ofTopics.Def)
	}
	names := slices.Sorted(maps.Keys(configs.ThreadPools()))
	for _, def := range definitions {
		for _, synonym := range def.Synonyms {
			names = append(names, synonym.Name)
		}
	}

	entries, err := bc.describeConfigs(ctx, b, names)
	if err != nil {
		return nil, err
	}

	// The answer is kept until the broker restarts. So a dynamic value, which may be removed before that, must not count.
	properties := map[string]string{}
	for _, entry := range entries {
		for _, s := range entry.ConfigSynonyms {
			if s.Source == kmsg.ConfigSourceStaticBrokerConfig && s.Value != nil && slices.Contains(names, s.Name) {
				properties[s.Name] = *s.Value
			}
		}
	}
	return properties, nil
}

// AskMinISR returns the min.insync.replicas that a broker uses while the metadata has none. It implements
// controller.Config.AskMinISR.
func (bc *BrokerClient) AskMinISR(ctx context.Context, b *image.Broker) (int, error) {
	entries, err := bc.describeConfigs(ctx, b, []string{configs.MinISR})
	if err != nil {
		return 0, err
	}

	for _, entry := range entries {
		value, err := strconv.Atoi(staticValue(entry))
		if entry.Name == configs.MinISR && err == nil && value > 0 {
			return value, nil
		}
	}
	return 0, errors.New("its answer has no valid " + configs.MinISR)
}

// describeConfigs asks a broker for some of its own configs, with their synonyms.
func (bc *BrokerClient) describeConfigs(
	ctx context.Context, b *image.Broker, names []string,
) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(b.ID)),
		ConfigNames:  names,
	}}
	resp, listener, err := bc.request(ctx, b, req, describeConfigsWithSynonyms)
	if err != nil {
		return nil, err
	}

	resources := resp.(*kmsg.DescribeConfigsResponse).Resources
	if len(resources) != 1 {
		return nil, errors.New("its answer to DescribeConfigs does not describe it")
	}
	if resources[0].ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return nil, fmt.Errorf("its listener %s refuses DescribeConfigs; allow DescribeConfigs on the cluster for the "+
			"user in the file of %s, or without one for User:ANONYMOUS", listener, config.SizesConfigKey)
	}
	return resources[0].Configs, kerr.ErrorForCode(resources[0].ErrorCode)
}

// staticValue returns the value of a config in the broker's file, or else its default, or else "". The answer is kept until
// the broker restarts, so a dynamic value, which may be removed before that, must not count.
func staticValue(entry kmsg.DescribeConfigsResponseResourceConfig) string {
	own := kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Value: entry.Value, Source: entry.Source}
	for _, source := range []kmsg.ConfigSource{kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig} {
		for _, synonym := range append(entry.ConfigSynonyms, own) {
			if synonym.Source == source && synonym.Value != nil {
				return *synonym.Value
			}
		}
	}
	return ""
}
