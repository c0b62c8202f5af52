package config

// Only the settings of the active controller count, so a standby with others changes the cluster's behaviour at the next
// failover. This file lists the values that all controllers should have in common, for the health checks to compare.
// Each has one spelling, so that two ways to write the same thing are no difference.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
)

// Common returns the values in effect that should be the same on all controllers, by key (see comparedName). An empty
// one is not set.
//
// The result leaves the node, so it has nothing that `yakt config` would hide. Even a hash would let its reader test
// guesses of a secret.
func (s *Settings) Common(img *image.Image) map[string]string {
	values := s.commonRows()

	// Topics and groups inherit these. A dynamic config wins, and then it does not matter whether the files differ.
	layers := s.layers(img)
	for _, def := range inheritingConfigs() {
		key := def.Synonyms[0].Name
		if value := def.Effective(layers).Value; value != nil {
			values[key] = *value
		}
		for _, bound := range configs.GroupBounds(def.Name) {
			if !s.SecretProperties[bound.Property] {
				values[bound.Property] = cmp.Or(s.Properties[bound.Property], strconv.FormatInt(bound.Default, 10))
			}
		}
	}

	maps.DeleteFunc(values, func(_, value string) bool { return swallowedSecret.MatchString(value) })
	for key, value := range values {
		values[key] = canonical(key, value)
	}

	// Of this secret, only its presence is compared: a controller without it refuses all delegation tokens.
	values[TokenKey] = ""
	if len(s.TokenKey) > 0 {
		values[TokenKey] = "set"
	}
	return values
}

// commonRows returns the values of the rows that the table marks as Common, unless they are secret or have no effect.
func (s *Settings) commonRows() map[string]string {
	values := map[string]string{}
	for _, row := range rows(new(Settings)) {
		if !row.Common {
			continue
		}

		key := s.keyInEffect(row.Key)
		if s.SecretProperties[key] || slices.Contains(s.Ignored, key) {
			continue
		}
		values[row.comparedName()] = cmp.Or(s.Properties[key], row.Default, row.DefaultNote)
	}
	return values
}

// comparedName returns the key of a row, followed by a space and its revision if it has one. Every release compares only
// the values with equal names.
func (r row) comparedName() string {
	if r.Revision == 0 {
		return r.Key
	}
	return fmt.Sprintf("%s (revision %d)", r.Key, r.Revision)
}

// keyInEffect returns the form of a key that decides for the first listener, which is the one that brokers use. Of the
// mechanisms, only OAUTHBEARER has keys that are compared.
func (s *Settings) keyInEffect(general string) string {
	prefix := PrefixOf(s.ListenerName)
	for _, key := range []string{prefix + "oauthbearer." + general, prefix + general} {
		if s.Properties[key] != "" && !slices.Contains(s.Ignored, key) {
			return key
		}
	}
	return general
}

// inheritingConfigs has the configs of topics and groups that take their default from a key of the node.
var inheritingConfigs = sync.OnceValue(findInheritingConfigs)

func findInheritingConfigs() []*configs.Def {
	all := slices.Collect(configs.Groups())
	for _, ofTopics := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		all = append(all, ofTopics.Def)
	}
	return slices.DeleteFunc(all, func(def *configs.Def) bool { return len(def.Synonyms) == 0 })
}

// layers returns this node's properties with the dynamic configs that override them.
func (s *Settings) layers(img *image.Image) configs.Layers {
	return configs.Layers{
		Node:    maps.Collect(img.Configs(image.ConfigBroker, strconv.Itoa(int(s.NodeID)))),
		Cluster: maps.Collect(img.Configs(image.ConfigBroker, allBrokers)),
		Static:  s.Properties,
		Secret:  s.SecretProperties,
	}
}

// canonical returns one spelling for all ways to write a value, such as TRUE and true, or a set in any order.
func canonical(key, text string) string {
	text = strings.TrimSpace(text)
	keyWithoutRevision, _, _ := strings.Cut(key, " ")
	switch keyWithoutRevision {
	case superUsersKey:
		principals, _ := access.Principals(text) // A node with an invalid list does not start.
		return joinSet(principals, ";")
	case "log.cleanup.policy", "sasl.enabled.mechanisms", "sasl.oauthbearer.expected.audience",
		configs.PropertyExtraTopicConfigs, configs.PropertyExtraGroupConfigs:
		return joinSet(SplitList(text), ",")
	case BrokerClientListenerKey, IgnoredListenersKey, "yakt.client.listener.names":
		return strings.ToUpper(strings.Join(SplitList(text), ","))
	}

	if on, isBoolean := configs.ParseBool(text); isBoolean {
		return strconv.FormatBool(on)
	}
	if whole, err := strconv.ParseInt(text, 10, 64); err == nil {
		return strconv.FormatInt(whole, 10)
	}
	if fraction, err := strconv.ParseFloat(text, 64); err == nil {
		return strconv.FormatFloat(fraction, 'f', -1, 64)
	}
	return text
}

// joinSet joins entries in sorted order, each once.
func joinSet(entries []string, separator string) string {
	sorted := slices.Sorted(slices.Values(entries))
	return strings.Join(slices.Compact(sorted), separator)
}
