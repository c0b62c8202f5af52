package resources

// This file says how a topic that --if-not-exists has skipped differs from the requested one. A mere "exists" would let the user
// believe that it has the requested replicas and configs.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// keptTopic is a topic that exists already. A number is -1 if it is unknown.
type keptTopic struct {
	Name          string `json:"name"`
	NumPartitions int32  `json:"numPartitions"`
	// ReplicationFactor is the lowest among its partitions, once their reassignments have ended.
	ReplicationFactor int32 `json:"replicationFactor"`
	// Warnings say how it differs from the request, or what could not be compared.
	Warnings []string `json:"warnings"`
}

// compareExisting compares a topic with the flags. soFar is the result for the names before it.
func (c *CreateTopics) compareExisting(ctx context.Context, cluster *client.Client, name string, soFar createdTopics) keptTopic {
	kept := keptTopic{Name: name, NumPartitions: -1, ReplicationFactor: -1, Warnings: []string{}}
	for _, created := range soFar.Topics {
		if created.fields.Name == name { // It is named twice, and after a dry run there is nothing to read.
			kept.NumPartitions, kept.ReplicationFactor = created.fields.NumPartitions, int32(created.fields.ReplicationFactor)
			return kept
		}
	}
	warn := func(format string, args ...any) {
		kept.Warnings = append(kept.Warnings, "topic "+name+" "+fmt.Sprintf(format, args...))
	}

	var topic api.TopicDetail
	if err := read(ctx, cluster, pathOfTopic(name), &topic); err != nil {
		warn("may differ from the request, but cannot be read: %v", err)
		return kept
	}
	kept.NumPartitions = int32(len(topic.Partitions))
	if c.Partitions != nil && *c.Partitions != kept.NumPartitions {
		warn("has %s, not %d", printed.Amount(len(topic.Partitions), "partition"), *c.Partitions)
	}

	var factors []int
	for _, p := range topic.Partitions {
		factors = append(factors, len(p.Replicas)-len(p.RemovingReplicas))
	}
	slices.Sort(factors)
	for _, factor := range slices.Backward(slices.Compact(factors)) {
		kept.ReplicationFactor = int32(factor)
		if c.Replicas != nil && int(*c.Replicas) != factor {
			warn("has partitions with %s, not %d; preview the change with `%s`", printed.Amount(factor, "replica"), *c.Replicas,
				shell.Command("replicas", []string{name, fmt.Sprint(*c.Replicas)}))
		}
	}

	if topic.Configs == nil && len(soFar.configs) > 0 {
		warn("may have other configs; you need the permission DescribeConfigs to compare them")
		return kept
	}
	for _, key := range slices.Sorted(maps.Keys(soFar.configs)) {
		wanted := soFar.configs[key]
		switch value, isSet := topic.Configs[key]; {
		case !isSet:
			warn("does not set %s to %q", key, wanted)
		case value != wanted:
			warn("sets %s to %q, not %q", key, value, wanted)
		}
	}
	return kept
}
