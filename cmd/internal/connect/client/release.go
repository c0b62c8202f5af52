package client

// This file asks controllers which release they run. An unsupported one closes the connection after a request that it does
// not know, or sends records that YAKt cannot read. Neither failure would name the cause.

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/records"
)

// releaseTimeout limits the request for a release. It is short, since the caller goes on without an answer.
const releaseTimeout = 2 * time.Second

// CheckReleases returns an error if one of the servers runs a release that YAKt does not support.
func (c *Client) CheckReleases(ctx context.Context) error {
	check := func(addr string) error { return c.checkRelease(ctx, addr) }
	return cmp.Or(peers.All(c.Servers, check)...)
}

// checkRelease returns an error if the controller at an address runs a release that YAKt does not support. It returns nil
// if the controller does not answer, because the caller's next request reports that.
func (c *Client) checkRelease(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()

	req := &kmsg.ApiVersionsRequest{
		Version:               3, // This is the first version whose response lists features.
		ClientSoftwareName:    "yakt",
		ClientSoftwareVersion: "1",
	}
	resp, err := c.Request(ctx, addr, req)
	if err != nil {
		return nil
	}

	var features []records.FeatureRange
	for _, f := range resp.(*kmsg.ApiVersionsResponse).SupportedFeatures {
		features = append(features, records.FeatureRange{Name: f.Name, Min: f.MinVersion, Max: f.MaxVersion})
	}

	switch release := records.ReleaseOf(features); {
	case release.ConfluentServer:
		return fmt.Errorf("the controller at %s runs %v, but YAKt supports only Apache Kafka and Confluent's "+
			"community builds; do not migrate this cluster", addr, release)
	case release.Unsupported():
		return fmt.Errorf("the controller at %s runs %v, but YAKt needs Kafka 3.9 or later; upgrade the cluster first",
			addr, release)
	}
	return nil
}
