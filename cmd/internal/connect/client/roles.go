package client

// This file asks one controller about itself, rather than about its quorum. A migration needs that, because the metadata
// log does not tell whether one of Apache's controllers is also a broker, or has begun a cluster of its own.

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const rolesKey = "process.roles"

// expectedID finds the node id in the message with which Apache's controller refuses to describe another node.
var expectedID = regexp.MustCompile(`expected (\d+)`)

// IsAlsoBroker reports whether Apache's controller at an address, which has this node id, has the role of a broker too.
// It needs the permission DESCRIBE_CONFIGS.
func (c *Client) IsAlsoBroker(ctx context.Context, addr string, id int32) (bool, error) {
	roles, err := c.ConfigAt(ctx, addr, id, rolesKey)
	if err != nil {
		return false, err
	}
	if len(roles) != 1 || roles[0].Value == nil {
		return false, fmt.Errorf("the controller at %s did not report its process.roles", addr)
	}
	return strings.Contains(*roles[0].Value, "broker"), nil
}

// NodeIDAt returns the node id of Apache's controller at an address. One that has had no leader since its start tells
// that only when it is asked for the configs of another node. It needs the permission DESCRIBE_CONFIGS.
func (c *Client) NodeIDAt(ctx context.Context, addr string) (int32, error) {
	resource, err := c.describeConfig(ctx, addr, unknown, rolesKey)
	if err != nil {
		return unknown, err
	}

	var match []string
	if resource.ErrorMessage != nil {
		match = expectedID.FindStringSubmatch(*resource.ErrorMessage)
	}
	if match == nil {
		return unknown, fmt.Errorf("the controller at %s did not report its node id", addr)
	}
	id, err := strconv.ParseInt(match[1], 10, 32)
	return int32(id), err
}

// ConfigAt asks Apache's controller at an address, which has this node id, for one of its configs. It needs the permission
// DESCRIBE_CONFIGS.
func (c *Client) ConfigAt(ctx context.Context, addr string, id int32, key string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	resource, err := c.describeConfig(ctx, addr, id, key)
	if err != nil {
		return nil, err
	}
	return resource.Configs, kerr.ErrorForCode(resource.ErrorCode)
}

// describeConfig asks the controller at an address for one config of a node.
func (c *Client) describeConfig(ctx context.Context, addr string, id int32, key string) (*kmsg.DescribeConfigsResponseResource, error) {
	req := &kmsg.DescribeConfigsRequest{
		Version: 4,
		Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			ResourceName: strconv.Itoa(int(id)),
			ConfigNames:  []string{key},
		}},
	}
	resp, err := c.Request(ctx, addr, req)
	if err != nil {
		return nil, err
	}

	resources := resp.(*kmsg.DescribeConfigsResponse).Resources
	if len(resources) != 1 {
		return nil, errors.New("the DescribeConfigs response is missing the node's configs")
	}
	return &resources[0], nil
}

// ClusterIDAt returns the cluster id of the controller at an address, or "" if that does not tell it. Apache's controller
// tells it only to a caller that may alter the cluster, and only from metadata.version 3.7 on.
func (c *Client) ClusterIDAt(ctx context.Context, addr string) (string, error) {
	resp, err := c.Request(ctx, addr, &kmsg.DescribeClusterRequest{Version: 1, EndpointType: controllerEndpoints})
	if err != nil {
		return "", err
	}
	return resp.(*kmsg.DescribeClusterResponse).ClusterID, nil
}

// QuorumLedAt returns the quorum that the controller at an address leads itself. It returns nil if that controller does
// not lead, or does not answer.
func (c *Client) QuorumLedAt(ctx context.Context, addr string) *Quorum {
	view, _ := ViewOf(c.Request(ctx, addr, NewDescribeQuorum()))
	return view.Quorum
}
