package shadow

// This file asks the controllers for what their log does not say.

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/observe/survey"
	"yakt/wire"
	"yakt/wire/minrate"
)

const (
	// noNode is the id of an unknown leader, and that of the shadow in its answers.
	noNode = -1
	// leaderTimeout limits the requests to a new leader.
	leaderTimeout = 10 * time.Second
)

// leader is an active controller, with its quorum.
type leader struct {
	wire.Quorum
	// isYAKt says that the cluster has migrated, so that there is nothing to compare.
	isYAKt bool
	// properties are those of its file, without secrets. They are nil if it does not tell them.
	properties map[string]string
	// warning says what limits the comparison under this leader, or is empty.
	warning string
}

// identifyCluster checks the addresses of --server, and asks for the cluster's id unless it is known.
func (s *shadow) identifyCluster(ctx context.Context) error {
	timeout := s.Cluster.Timeout
	if s.resumed {
		timeout = min(timeout, survey.Timeout)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	err := s.Cluster.Ask(limited, func(ctx context.Context, addr string) error {
		if _, err := s.Cluster.ProbeApache(ctx, addr); errors.Is(err, security.ErrBroker) {
			return client.Final{Err: lastingError{fmt.Errorf("%s is a broker's listener; set --server to a controller's listener", addr)}}
		}
		err := s.greet(ctx, addr)
		if dialer.RejectsCredentials(err) {
			return client.Final{Err: err}
		}
		return err
	})
	err = s.explain(err)

	switch {
	case ctx.Err() != nil:
	case err != nil && (isLasting(err) || !s.resumed): // A shadow that has run before waits, or finds another controller.
		return client.Diagnose(ctx, err)
	case s.ClusterID == "":
		s.Logger.Warn("the cluster id is unknown; add --cluster-id, so that the shadow cannot follow the wrong cluster")
	}
	return nil
}

// greet sends a first request to a controller, which tests the credentials.
//
// Apache's controllers report the cluster's id only to a principal with ALTER on the cluster, and write a denial to their
// audit log. So a shadow does not ask if it knows the id, from --cluster-id or an earlier run. Each Fetch then checks it.
func (s *shadow) greet(ctx context.Context, addr string) (err error) {
	if s.ClusterID == "" {
		s.ClusterID, err = s.Cluster.ClusterIDAt(ctx, addr)
	} else {
		_, err = s.Cluster.Request(ctx, addr, client.NewDescribeQuorum())
	}
	return err
}

// askLeader finds out which program leads a quorum, and with which settings.
func (s *shadow) askLeader(ctx context.Context, q wire.Quorum) (leader, error) {
	ctx, cancel := minrate.WithTimeout(ctx, leaderTimeout)
	defer cancel()

	addr, listed := q.Voters[q.Leader]
	if !listed {
		return leader{}, fmt.Errorf("controller %d leads, but is leaving the quorum", q.Leader)
	}
	isApache, err := s.Cluster.ProbeApache(ctx, addr)
	if err != nil {
		return leader{}, err
	}
	if !isApache {
		warning := fmt.Sprintf("YAKt leads this cluster, so nothing is compared; "+
			"use the web page of a controller instead, such as %s", addr)
		return leader{Quorum: q, isYAKt: true, warning: warning}, nil
	}

	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(q.Leader))}
	req := &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	resp, err := s.Cluster.Request(ctx, addr, req)
	if err != nil {
		return leader{}, err
	}
	properties, err := staticProperties(resp.(*kmsg.DescribeConfigsResponse))
	if err != nil {
		warning := fmt.Sprintf("the active controller does not report its static config (%v), so Kafka's defaults are assumed; "+
			"grant the shadow's principal DescribeConfigs on the cluster, and restart the shadow", err)
		return leader{Quorum: q, warning: warning}, nil
	}
	return leader{Quorum: q, properties: properties}, nil
}

// staticProperties returns the values from a node's file, even where a dynamic config hides them.
func staticProperties(resp *kmsg.DescribeConfigsResponse) (map[string]string, error) {
	if len(resp.Resources) != 1 {
		return nil, errors.New("an empty response")
	}
	if refusal := kerr.TypedErrorForCode(resp.Resources[0].ErrorCode); refusal != nil {
		return nil, errors.New(refusal.Message)
	}

	properties := map[string]string{}
	for _, config := range resp.Resources[0].Configs {
		for _, synonym := range config.ConfigSynonyms {
			if synonym.Source == kmsg.ConfigSourceStaticBrokerConfig && synonym.Value != nil {
				properties[synonym.Name] = *synonym.Value
			}
		}
	}
	return properties, nil
}
