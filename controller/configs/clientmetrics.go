package configs

// This file defines the configs of a subscription to client metrics (KIP-714, Kafka's ClientMetricsConfigs).
// A subscription tells brokers which metrics to ask of which clients, and how often.

import (
	"iter"
	"slices"
	"strings"
)

// clientMetrics lists the configs of a subscription. It must be sorted by name.
var clientMetrics = []Def{
	{Name: MetricsInterval, Type: integer, Default: "300000"},
	{Name: MetricsMatch, Type: list, Default: "", rule: noEmptyElement},
	{Name: "metrics", Type: list, Default: "", rule: noEmptyElement},
}

// noEmptyElement allows a list, even an empty one, unless one of its elements is empty.
var noEmptyElement = rule{
	description: "a list without empty elements",
	test:        func(value any) bool { return !slices.Contains(value.([]string), "") },
}

// Names and limits of the client metrics configs that package plan checks in requests.
const (
	// MetricsInterval is the config that says how often a client sends its metrics.
	MetricsInterval = "interval.ms"
	// MetricsMatch is the config that selects the clients. [CheckMatch] checks each of its elements.
	MetricsMatch = "match"

	// MinMetricsInterval is the lowest value of MetricsInterval, in milliseconds.
	MinMetricsInterval = 100
	// MaxMetricsInterval is the highest value of MetricsInterval, in milliseconds. That is one hour.
	MaxMetricsInterval = 3_600_000
)

// ClientMetrics returns the definition of a client metrics config.
func ClientMetrics(name string) (*Def, bool) { return find(clientMetrics, name) }

// AllClientMetrics iterates over the definitions of all client metrics configs, by name.
func AllClientMetrics() iter.Seq[*Def] { return each(clientMetrics) }

// clientAttributes lists the attributes by which a subscription can select clients.
var clientAttributes = []string{
	"client_instance_id", "client_id",
	"client_software_name", "client_software_version",
	"client_source_address", "client_source_port",
}

// CheckMatch checks one selector of a subscription, which has the form name=pattern. It returns a
// sentence that explains why the selector is not allowed, or "" if it is.
func CheckMatch(selector string) string {
	attribute, pattern, hasEquals := strings.Cut(selector, "=")
	pattern = strings.TrimRight(pattern, "=") // Java's String.split drops empty parts at the end.
	if strings.Contains(pattern, "=") {
		// Brokers split a selector at each =, so a pattern cannot contain one.
		return Quote(selector) + ` has a second =, which brokers refuse: write \x3D for it, and (?!(?!X)) for (?=X).`
	}
	if !hasEquals || pattern == "" {
		return Quote(selector) + " is not a client selector: write it as NAME=REGEX."
	}

	attribute = Trim(attribute)
	if !slices.Contains(clientAttributes, attribute) {
		return Quote(attribute) + " selects no clients: it must be one of " + strings.Join(clientAttributes, ", ") + "."
	}

	pattern = Trim(pattern)
	if !isJavaRegexp(pattern) {
		return Quote(pattern) + " is not a valid Java regular expression."
	}
	return ""
}
