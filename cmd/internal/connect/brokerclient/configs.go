package brokerclient

// This file asks a broker for its configs. No controller can read a broker's properties file, or see which values it applies.

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/controller/image"
)

// describeConfigsWithSynonyms is the first version of DescribeConfigs that lists the overridden values too (KIP-226).
const describeConfigsWithSynonyms = 1

// AskConfigs asks a broker for some of its own configs, with their synonyms.
func (bc *Client) AskConfigs(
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
		return nil, errors.New("the broker's DescribeConfigs response is missing its configs")
	}
	if resources[0].ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return nil, configsDeniedError{listener}
	}
	return resources[0].Configs, kerr.ErrorForCode(resources[0].ErrorCode)
}

// configsDeniedError says that a broker's authorizer has denied DescribeConfigs at a listener.
type configsDeniedError struct{ listener string }

func (e configsDeniedError) Error() string {
	return fmt.Sprintf("its listener %s refuses DescribeConfigs; allow DescribeConfigs on the cluster for the principal in %s "+
		"(User:ANONYMOUS if that is unset)", e.listener, config.BrokerClientConfigKey)
}

func (e configsDeniedError) Unwrap() error { return kerr.ClusterAuthorizationFailed }
