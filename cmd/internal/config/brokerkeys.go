package config

// Brokers accept keys such as delete.topic.enable, on which only the controllers act. An operator who sets one on the brokers
// sees no error and no effect. This file finds them, for the health checks.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
)

// IsClusterKey reports whether a key from a broker's file belongs into the controllers' files too, because they decide by it.
// The keys for a node's own listeners, connections and directories do not.
func IsClusterKey(key string) bool {
	return strings.HasPrefix(key, "yakt.") || slices.Contains(clusterKeys(), key)
}

var clusterKeys = sync.OnceValue(func() []string {
	return slices.Concat(configs.ControllerKeys(), topicDefaults, groupDefaultKeys(), []string{
		configs.MinISR, configs.PropertyRemoteStorage, "replica.lag.time.max.ms", TokenKey, authorizerKey, superUsersKey, allowEveryoneKey,
		"metadata.log.max.record.bytes.between.snapshots", "metadata.log.max.snapshot.interval.ms",
	})
})

// ControllerValues has the value in effect on this node for each of configs.ControllerKeys, in the spelling of canonical.
type ControllerValues map[string][]string

// ControllerValues returns those values. A key has several if each means the same. It is missing if its value is secret, or if a
// dynamic config overrides the files of all nodes.
func (s *Settings) ControllerValues(img *image.Image) ControllerValues {
	keys := configs.ControllerKeys()
	values := ControllerValues{}
	for _, row := range rows(new(Settings)) {
		_, isDynamic := img.Config(image.ConfigBroker, allBrokers, row.Key)
		if slices.Contains(keys, row.Key) && !isDynamic && !s.SecretProperties[row.Key] {
			values[row.Key] = []string{canonical(row.Key, cmp.Or(s.Properties[row.Key], row.Default))}
		}
	}

	if s.DefaultReplicationFactor == 0 {
		today := max(min(plan.SafeReplicationFactor, img.NumBrokers()), 1)
		values["default.replication.factor"] = []string{strconv.Itoa(today), strconv.Itoa(plan.SafeReplicationFactor)}
	}
	return values
}

// IgnoredOnBroker returns the properties of a broker for which the controller has another value.
func (values ControllerValues) IgnoredOnBroker(properties map[string]string) (all []Override) {
	for _, key := range configs.ControllerKeys() {
		text, isSet := properties[key]
		if given := canonical(key, text); isSet && values[key] != nil && !slices.Contains(values[key], given) {
			all = append(all, Override{Setting: key, Given: given, Stored: values[key][0]})
		}
	}
	return all
}
