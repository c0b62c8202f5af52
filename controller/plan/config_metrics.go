package plan

// This file checks changes of subscriptions to client metrics (KIP-714). A subscription is a config resource. Its
// configs tell brokers which metrics to ask of which clients, and how often.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
)

// checkClientMetrics refuses an invalid subscription. after has its configs with the requested changes, and before has
// them without.
func (v *View) checkClientMetrics(subscription string, after, before map[string]string) *Refusal {
	if subscription == "" {
		return refuse(kerr.InvalidRequest, "The client metrics subscription has no name; add one.")
	}

	// As in Kafka, all names come first, then all types, then the meanings. The order decides on the error code.
	keys := changedConfigKeys(after, before)
	for _, key := range keys {
		if _, known := configs.ClientMetrics(key); !known {
			return refuse(kerr.InvalidRequest,
				"There is no client metrics config %s; use interval.ms, match or metrics.", configs.Quote(key))
		}
	}
	for _, key := range keys {
		def, isWider := v.widerConfigDef(key)
		if !isWider {
			def, _ = configs.ClientMetrics(key)
		}
		if problem := def.Check(after[key]); problem != "" {
			return refuse(kerr.InvalidConfig, "%s", problem)
		}
	}
	for _, key := range keys {
		if refused := checkClientMetricsValue(key, after[key]); refused != nil {
			return refused
		}
	}
	return nil
}

// checkClientMetricsValue refuses a value that is not allowed. The config must be known, and the value must have its type.
func checkClientMetricsValue(key, value string) *Refusal {
	def, _ := configs.ClientMetrics(key)
	parsed, _ := def.Parse(value)
	switch key {
	case configs.MetricsInterval:
		millis := parsed.(int64)
		if millis < configs.MinMetricsInterval || millis > configs.MaxMetricsInterval {
			return refuse(kerr.InvalidRequest, "%s cannot be %d; use %d to %d (one hour).",
				key, millis, configs.MinMetricsInterval, configs.MaxMetricsInterval)
		}
	case configs.MetricsMatch:
		for _, selector := range parsed.([]string) {
			if problem := configs.CheckMatch(selector); problem != "" {
				return refuse(kerr.InvalidConfig, "%s", problem)
			}
		}
	}
	return nil
}
