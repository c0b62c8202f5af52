package brokerinfo

// This file says which configs the controller needs from a broker, and reads them from its answer to DescribeConfigs.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/internal/stored/goals"
)

// Configs is one answer of a broker about its configs. It is immutable.
type Configs struct {
	// Static has the keys of ConfigNames that the broker's properties file sets. They cannot change while it runs.
	Static map[string]string
	// StaticMinISR is the min.insync.replicas in that file, or else the broker's default. It is 0 if unknown.
	StaticMinISR int
	// ExplicitMinISR is the value in that file alone. It is 0 if the file sets none.
	ExplicitMinISR int
	// AppliedMinISR is the min.insync.replicas that the broker applies to topics without their own. It is 0 if unknown.
	AppliedMinISR int
	// HasAuthorizer says that the broker checks the permissions of its clients.
	HasAuthorizer bool
	// LacksAuthorizer says that it is known not to. Neither is set if the answer omits or hides that config.
	LacksAuthorizer bool
	// Applied has the value in effect of each config that can change at run time, and is not sensitive. Nil is no value.
	Applied map[string]*string
	// LogDirs has the entries of log.dirs, or else of log.dir. It is nil if the answer lacks them.
	LogDirs []string
}

// ConfigNames returns the broker configs whose static values matter: those from which topics and groups inherit, the thread counts, the
// authorizer, those for automatic topics and for log directories, and those that count only on the controllers.
func ConfigNames() []string {
	definitions := slices.Collect(configs.Groups())
	for _, ofTopics := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		definitions = append(definitions, ofTopics.Def)
	}

	names := append(slices.Sorted(maps.Keys(configs.ThreadPools())), authorizerKey, autoCreateKey)
	names = append(names, metadataDirKey, goals.CordonConfig)
	names = append(names, configs.ControllerKeys()...)
	for _, def := range definitions {
		for _, synonym := range def.Synonyms {
			names = append(names, synonym.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ReadConfigs reads a broker's answer to DescribeConfigs, which must include synonyms. Static gets no keys outside names.
func ReadConfigs(entries []kmsg.DescribeConfigsResponseResourceConfig, names []string) Configs {
	result := Configs{Static: map[string]string{}, Applied: readApplied(entries), LogDirs: readLogDirs(entries)}
	for _, entry := range entries {
		if entry.Name == authorizerKey {
			result.HasAuthorizer = entry.Value != nil && *entry.Value != ""
			result.LacksAuthorizer = !result.HasAuthorizer && !entry.IsSensitive
			continue
		}
		for _, s := range entry.ConfigSynonyms {
			if s.Source == kmsg.ConfigSourceStaticBrokerConfig && s.Value != nil && slices.Contains(names, s.Name) {
				result.Static[s.Name] = *s.Value
			}
		}
		if entry.Name == configs.MinISR {
			inFile := valueFrom(entry, kmsg.ConfigSourceStaticBrokerConfig)
			result.ExplicitMinISR = positiveNumber(inFile)
			result.StaticMinISR = positiveNumber(cmp.Or(inFile, valueFrom(entry, kmsg.ConfigSourceDefaultConfig)))
			result.AppliedMinISR = positiveNumber(entry.Value)
		}
	}
	return result
}

// valueFrom returns the value that a config has in one source, such as the broker's file, or nil.
func valueFrom(entry kmsg.DescribeConfigsResponseResourceConfig, source kmsg.ConfigSource) *string {
	own := kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Value: entry.Value, Source: entry.Source}
	for _, synonym := range append(entry.ConfigSynonyms, own) {
		if synonym.Source == source && synonym.Value != nil {
			return synonym.Value
		}
	}
	return nil
}

// positiveNumber returns the number in a text, or 0 if the text is missing or no positive number.
func positiveNumber(text *string) int {
	if text == nil {
		return 0
	}
	n, err := strconv.Atoi(*text)
	if err != nil {
		return 0
	}
	return max(n, 0)
}
