package configs

import (
	"iter"
	"slices"
	"strings"
)

// clientMetrics lists the configs of a subscription to client metrics by name (KIP-714).
var clientMetrics = []Def{
	{Name: MetricsInterval, Type: integer, Default: "300000"},
	{Name: MetricsMatch, Type: list, Default: ""},
	{Name: "metrics", Type: list, Default: "", rule: noEmptyElement},
}

var noEmptyElement = rule{"a list without empty elements", func(v any) bool { return !slices.Contains(v.([]string), "") }}

// Names and limits of the client metrics configs that plans check.
const (
	MetricsInterval = "interval.ms"
	MetricsMatch    = "match"

	MinMetricsInterval = 100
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
	name, pattern, ok := strings.Cut(selector, "=")
	name = trim(name)
	switch {
	case strings.Contains(pattern, "="): // brokers split a selector at each =
		return Quote(selector) + ` has a second =, which brokers refuse: write \x3D for it, and (?!(?!X)) for (?=X).`
	case !ok || pattern == "":
		return Quote(selector) + " is not a selector: use a name, = and a regular expression."
	case !slices.Contains(clientAttributes, name):
		return Quote(name) + " selects no clients: it must be one of " + strings.Join(clientAttributes, ", ") + "."
	}
	if !isJavaRegexp(trim(pattern)) {
		return Quote(trim(pattern)) + " is not a valid Java regular expression."
	}
	return ""
}
