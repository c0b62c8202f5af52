package history

// This file turns parts of the metadata into the texts that an event shows as its values before and after.
// Such a text is a pointer, and nil means that the value is not set.

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/events"
	"yakt/records"
)

// appendChange appends a value, unless it stays the same.
func appendChange(values []events.Value, name string, before, after *string) []events.Value {
	if same(before, after) {
		return values
	}
	return append(values, events.Value{Name: name, Before: before, After: after})
}

// same reports whether two pointers are both nil, or point to equal values.
func same[T comparable](a, b *T) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// blank hides a secret. It returns an empty text if the value is set, and nil if it is not.
func blank(value *string) *string {
	if value == nil {
		return nil
	}
	return new("")
}

// joinTexts joins the texts of some items with commas. It returns nil for no items.
func joinTexts[T any](items []T, text func(T) string) *string {
	if len(items) == 0 {
		return nil
	}

	parts := make([]string, len(items))
	for i, item := range items {
		parts[i] = text(item)
	}
	return new(strings.Join(parts, ","))
}

// listeners returns endpoints as NAME://HOST:PORT. It sorts them by name, as an image does for brokers, so that
// another order does not look like a change.
func listeners(endpoints []records.Endpoint) *string {
	byName := func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) }
	sorted := slices.SortedFunc(slices.Values(endpoints), byName)
	return joinTexts(sorted, func(e records.Endpoint) string {
		return e.Name + "://" + net.JoinHostPort(e.Host, decimal(e.Port))
	})
}

// directories returns the ids of some log directories.
func directories(ids []records.UUID) *string { return joinTexts(ids, records.UUID.String) }

// voters returns the voters of a quorum as ID@HOST:PORT, or nil if the log has not named any.
func voters(quorum *records.KRaftVoters) *string {
	if quorum == nil {
		return nil
	}
	return joinTexts(quorum.Voters, func(v records.Voter) string {
		address, _ := quorum.Address(v.ID)
		return decimal(v.ID) + "@" + address
	})
}

// featureLevel returns the level of a feature as Kafka's tools show it, or nil if the feature is turned off.
func featureLevel(name string, level int16) *string {
	switch {
	case level == 0:
		return nil
	case name == records.FeatureMetadataVersion:
		return new(records.MetadataVersion(level).String())
	}
	return new(decimal(level))
}

func decimal[T int | int16 | int32 | uint16](n T) string { return strconv.Itoa(int(n)) }
