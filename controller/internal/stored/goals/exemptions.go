package goals

// This file stores the topics that no policy may move.

import (
	"slices"
	"strings"

	"yakt/records"
)

const (
	// exemptPrefix begins the whole key of an exemption. The name or pattern follows it.
	exemptPrefix = prefix + policyPrefix + "exempt."
	// PolicyConfirmedExempting is where earlier releases store PolicyConfirmed while there are exemptions. It is only read.
	PolicyConfirmedExempting = PolicyConfirmed + ".exempting"
)

// ExemptionOf returns the name or pattern that a key exempts, if it is the key of an exemption.
func ExemptionOf(key string) (pattern string, ok bool) { return strings.CutPrefix(key, exemptPrefix) }

// Exempt returns the record that adds or removes an exemption.
func Exempt(pattern string, on bool) records.Record { return record(exemptPrefix+pattern, "true", on) }

// IsExempt reports whether no policy may move the partitions of a topic.
func (s State) IsExempt(topic string) bool {
	return slices.ContainsFunc(s.Exemptions, func(pattern string) bool { return Matches(pattern, topic) })
}

// IsPolicyConfirmation reports whether a whole key is one of those that store State.PolicyConfirmed.
func IsPolicyConfirmation(key string) bool {
	return key == prefix+PolicyConfirmed || key == prefix+PolicyConfirmedExempting
}
