package brokeradmin

// This file reads and changes configs and loggers at a broker. kadm cannot address loggers, nor have a chosen broker validate
// a default of all brokers.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Edits has the new value of each config by name, or nil to remove it.
type Edits = map[string]*string

// resource is a set of configs, with the broker that answers for it.
type resource struct {
	broker int32
	kind   kmsg.ConfigResourceType
	// name is the id of the broker, or empty for the defaults of all brokers.
	name string
}

func configsOf(broker int32) resource {
	return resource{broker, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(broker))}
}

func loggersOf(broker int32) resource {
	return resource{broker, kmsg.ConfigResourceTypeBrokerLogger, strconv.Itoa(int(broker))}
}

// setting is the value of a config that is in effect. It is empty for a secret.
type setting struct {
	value  string
	source kmsg.ConfigSource
}

// running returns the ids of the unfenced brokers, in order.
func (c *Cluster) running() []int32 { return slices.Sorted(maps.Keys(c.addrs)) }

// send sends a request to the broker of a resource.
func (c *Cluster) send(ctx context.Context, r resource, req kmsg.Request) (kmsg.Response, error) {
	if _, isRunning := c.addrs[r.broker]; !isRunning {
		return nil, fmt.Errorf("it is not among the brokers that run with this listener, %v; see `yakt brokers`", c.running())
	}
	return c.Broker(r.broker).Request(ctx, req)
}

// failure names the broker in an error, and the permission if that is missing. It returns nil for nil.
func (r resource) failure(err error, permission string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return fmt.Errorf("broker %d: you need the permission %s on the cluster", r.broker, permission)
	}
	return fmt.Errorf("broker %d: %w", r.broker, err)
}

// describe returns all configs of a resource by name.
func (c *Cluster) describe(ctx context.Context, r resource) (_ map[string]setting, err error) {
	defer func() { err = r.failure(err, "DescribeConfigs") }()

	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name}}
	resp, err := c.send(ctx, r, req)
	if err != nil {
		return nil, err
	}

	settings := map[string]setting{}
	for _, described := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := Refusal(described.ErrorCode, described.ErrorMessage); err != nil {
			return nil, err
		}
		for _, config := range described.Configs {
			s := setting{source: config.Source}
			if config.Value != nil {
				s.value = *config.Value
			}
			settings[config.Name] = s
		}
	}
	return settings, nil
}

// alter changes a resource, or with validateOnly has the broker check the change.
func (c *Cluster) alter(ctx context.Context, r resource, edits Edits, validateOnly bool) (err error) {
	defer func() { err = r.failure(err, "AlterConfigs") }()

	changed := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name}
	for name, value := range edits {
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: value}
		if value == nil {
			config.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		changed.Configs = append(changed.Configs, config)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, changed)
	req.ValidateOnly = validateOnly

	resp, err := c.send(ctx, r, req)
	if err != nil {
		return err
	}
	for _, result := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		err = errors.Join(err, Refusal(result.ErrorCode, result.ErrorMessage))
	}
	return err
}

// DynamicConfigs are the dynamic configs of one broker, or the defaults of all brokers.
type DynamicConfigs struct {
	cluster *Cluster
	// atBrokers has them once for each broker that they apply to. It is not empty.
	atBrokers []resource
	source    kmsg.ConfigSource
}

// DynamicConfigs returns the configs of a broker, or for nil the defaults of all.
func (c *Cluster) DynamicConfigs(broker *int32) (DynamicConfigs, error) {
	if broker != nil {
		return DynamicConfigs{c, []resource{configsOf(*broker)}, kmsg.ConfigSourceDynamicBrokerConfig}, nil
	}
	if len(c.addrs) == 0 {
		return DynamicConfigs{}, errNoBroker
	}

	defaults := DynamicConfigs{cluster: c, source: kmsg.ConfigSourceDynamicDefaultBrokerConfig}
	for _, id := range c.running() {
		defaults.atBrokers = append(defaults.atBrokers, resource{broker: id, kind: kmsg.ConfigResourceTypeBroker})
	}
	return defaults, nil
}

// Read returns the stored values. That of a secret is empty.
func (d DynamicConfigs) Read(ctx context.Context) (map[string]string, error) {
	settings, err := d.cluster.describe(ctx, d.atBrokers[0])
	stored := map[string]string{}
	for name, s := range settings {
		if s.source == d.source {
			stored[name] = s.value
		}
	}
	return stored, err
}

// Validate has each broker check a change that applies to it. Kafka's tool asks only one, but a broker that cannot apply
// a value drops all later changes of its configs.
func (d DynamicConfigs) Validate(ctx context.Context, edits Edits) error {
	for _, r := range d.atBrokers {
		if err := d.cluster.alter(ctx, r, edits, true); err != nil {
			return err
		}
	}
	return nil
}

// Apply has a broker check a change, and forward it to the active controller.
func (d DynamicConfigs) Apply(ctx context.Context, edits Edits) error {
	return d.cluster.alter(ctx, d.atBrokers[0], edits, false)
}
