package plan

// This file checks changes of subscriptions to client metrics (KIP-714). A subscription is a config resource. Its
// configs tell brokers which metrics to ask of which clients, and how often.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
)

// checkClientMetrics refuses an invalid subscription. after has its configs with the requested changes, and before has
// them without.
func checkClientMetrics(subscription string, after, before map[string]string) *Refusal {
	if subscription == "" {
		return refuse(kerr.InvalidRequest, "The client metrics subscription has no name; add one.")
	}

	for _, key := range changedConfigKeys(after, before) {
		if refused := checkClientMetricsConfig(key, after[key]); refused != nil {
			return refused
		}
	}
	return nil
}

// checkClientMetricsConfig refuses one config of a subscription if it is unknown, or if its value is not allowed.
func checkClientMetricsConfig(key, value string) *Refusal {
	def, known := configs.ClientMetrics(key)
	if !known {
		return refuse(kerr.InvalidRequest,
			"There is no client metrics config %s; use interval.ms, match or metrics.", configs.Quote(key))
	}
	if problem := def.Check(value); problem != "" {
		return refuse(kerr.InvalidConfig, "%s", problem)
	}

	parsed, _ := def.Parse(value) // Check has accepted the value, so it has the config's type.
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
