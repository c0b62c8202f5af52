package risks

// This file judges changes of the dynamic configs of one broker, and of the defaults of all brokers.

import (
	"maps"
	"slices"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
)

const (
	// ConnectionLimitLowered says that brokers can refuse connections which they accept now.
	ConnectionLimitLowered Code = "CONNECTION_LIMIT_LOWERED"
	// ListenerChanged says that a change of listeners or their security can lock out clients and brokers.
	ListenerChanged Code = "LISTENER_CHANGED"
	// ConfigWithoutEffect says that brokers ignore a config, or that Kafka does not know it.
	ConfigWithoutEffect Code = "CONFIG_WITHOUT_EFFECT"
)

// A BrokerConfigChange changes the dynamic configs of brokers.
type BrokerConfigChange struct {
	// Edits has the new value of each config, or nil to remove it.
	Edits map[string]*string
	// AllBrokers says that the edits are for the defaults of all brokers.
	AllBrokers bool
	// Brokers returns the present configs of the affected brokers, at least one. It is only called if a rule needs them.
	Brokers func() []BrokerConfigs
}

// Risks compares the values in effect before and after the change, on each broker.
func (c BrokerConfigChange) Risks() []Risk {
	var found []Risk
	for _, name := range slices.Sorted(maps.Keys(c.Edits)) {
		if c.Edits[name] != nil {
			found = append(found, c.nameRisks(name)...)
		}
		def, rule := ruleOfBrokerConfig(name)
		if rule == nil {
			continue
		}

		for _, before := range c.Brokers() {
			after := before
			if c.AllBrokers {
				after.Cluster = withConfigEdits(before.Cluster, c.Edits)
			} else {
				after.Own = withConfigEdits(before.Own, c.Edits)
			}
			if !maps.Equal(before.dynamicOf(def), after.dynamicOf(def)) {
				change := configChange{image.ConfigBroker, def.Synonyms[0].Name, before.Value(def), after.Value(def)}
				found = append(found, rule(change)...)
			}
		}
	}
	return Distinct(found)
}

// nameRisks warns about a config that brokers ignore, or that Kafka does not know.
func (c BrokerConfigChange) nameRisks(name string) []Risk {
	if reason := configs.CheckBrokerKey(name, c.AllBrokers); reason != "" {
		return []Risk{warning(ConfigWithoutEffect, "%s: %s", configs.Quote(name), reason)}
	}
	if !isKafkasConfig(name) {
		return []Risk{warning(ConfigWithoutEffect, "Kafka knows no broker config %s, so check its spelling unless it is a plug-in's; "+
			"its value is hidden because it may be a secret", configs.Quote(name))}
	}
	return nil
}

// isKafkasConfig reports whether Kafka knows a broker config, also in the form listener.name.LISTENER.MECHANISM.CONFIG.
func isKafkasConfig(name string) bool {
	const prefixWords = 4
	words := strings.SplitN(name, ".", prefixWords+1)
	if strings.HasPrefix(name, "listener.name.") && len(words) > prefixWords && configs.BrokerType(words[prefixWords]) != 0 {
		return true
	}
	return configs.BrokerType(name) != 0
}

// ruleOfBrokerConfig returns the rule for a broker config, with the definition by which its value is found. The rule is
// nil for a config whose changes are harmless.
func ruleOfBrokerConfig(name string) (*configs.Def, configRule) {
	for topicConfig, rule := range topicConfigRules {
		def, _ := configs.Topic(topicConfig)
		if slices.ContainsFunc(def.Synonyms, func(s configs.Synonym) bool { return s.Name == name }) {
			return def, rule
		}
	}

	def := &configs.Def{Name: name, Synonyms: []configs.Synonym{{Name: name}}}
	isLimit := func(limit string) bool { return name == limit || strings.HasSuffix(name, "."+limit) } // also of one listener
	firstWord, _, _ := strings.Cut(name, ".")
	switch {
	case name == configs.MinISR:
		return def, minISRRule(1) // It also applies to future topics, and to those that the caller may not see.
	case isLimit("max.connections"), isLimit("max.connections.per.ip"), isLimit("max.connection.creation.rate"):
		return def, dangerIf(lowersLimit, ConnectionLimitLowered, "connections beyond the limit then fail, also those of administrators")
	case name == "max.connections.per.ip.overrides":
		return def, dangerIf(mayDiffer, ConnectionLimitLowered, "hosts with a lower limit can then be locked out")
	case slices.Contains([]string{"advertised", "listener", "listeners", "principal", "sasl", "ssl"}, firstWord):
		return def, dangerIf(mayDiffer, ListenerChanged, "a mistake in listeners or security locks out clients and other brokers")
	}
	return nil, nil
}
