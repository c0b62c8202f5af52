package manifest

// This file reads a KafkaTopic.

import (
	"cmp"
	"math"
	"strings"

	"go.yaml.in/yaml/v4"

	"yakt/httpapi/api"
)

func (d *decoder) readTopic(o *object, n *yaml.Node) {
	spec := d.record(n, "spec", "topicName", "partitions", "replicas", "config")
	o.topic = &api.TopicSpec{
		Name:              cmp.Or(d.name(spec.get("topicName"), "topicName"), o.name),
		NumPartitions:     count[int32](d, spec.get("partitions"), "partitions", math.MaxInt32),
		ReplicationFactor: count[int16](d, spec.get("replicas"), "replicas", math.MaxInt16),
		Unmanaged:         o.unmanaged,
	}

	configs := d.mapping(spec.get("config"), "config")
	if len(configs) > 0 {
		o.topic.Configs = make(map[string]string, len(configs))
	}
	for _, f := range configs {
		key := d.name(f.key, "the name of a config")
		o.topic.Configs[key] = d.configValue(f.value, key)
	}
}

// configValue returns a single value, or the items of a list with commas between them.
func (d *decoder) configValue(n *yaml.Node, key string) string {
	if n.Kind != yaml.SequenceNode {
		value, _ := d.text(n, key)
		return value
	}

	var values []string
	for _, item := range d.list(n, key) {
		value, _ := d.text(item, key)
		values = append(values, value)
	}
	return strings.Join(values, ",")
}
