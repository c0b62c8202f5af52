package client

// This file asks a broker for the min.insync.replicas in its own file, which no controller can read. A move can stop the
// writes of a partition that has fewer replicas than that.

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/controller/configs"
	"yakt/controller/image"
)

// describeConfigsWithSynonyms is the first version of DescribeConfigs that lists the overridden values too (KIP-226).
const describeConfigsWithSynonyms = 1

// AskMinISR returns the min.insync.replicas that a broker uses while the metadata has none. It implements
// controller.Config.AskMinISR.
func (bc *BrokerClient) AskMinISR(ctx context.Context, b *image.Broker) (int, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(b.ID)),
		ConfigNames:  []string{configs.MinISR},
	}}
	resp, listener, err := bc.request(ctx, b, req, describeConfigsWithSynonyms)
	if err != nil {
		return 0, err
	}

	for _, resource := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if resource.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
			return 0, fmt.Errorf("its listener %s refuses DescribeConfigs; allow DescribeConfigs on the cluster for the "+
				"user in the file of %s, or without one for User:ANONYMOUS", listener, config.SizesConfigKey)
		}
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return 0, err
		}
		for _, entry := range resource.Configs {
			value, err := strconv.Atoi(staticValue(entry))
			if entry.Name == configs.MinISR && err == nil && value > 0 {
				return value, nil
			}
		}
	}
	return 0, errors.New("its answer has no valid " + configs.MinISR)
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
