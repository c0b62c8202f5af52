package risks

// This file judges changes of client quotas.

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/httpapi/internal/lint"
	"yakt/records"
)

const (
	// QuotaTooLow says that a quota applies which can lock its clients out.
	QuotaTooLow Code = "QUOTA_TOO_LOW"
	// QuotaWithoutEffect says that a quota probably matches no client.
	QuotaWithoutEffect Code = "QUOTA_WITHOUT_EFFECT"
)

// maxFallbackQuotas limits the quotas that are named in the place of a removed one. Each client id may have its own.
const maxFallbackQuotas = 10

// lowestUsableQuotas has for each quota the value below which a broker delays even a modest client beyond its timeouts.
// Such a value is often a mistake in the unit.
var lowestUsableQuotas = map[string]struct {
	value float64
	unit  string
}{
	"producer_byte_rate":       {1024, "bytes per second"},
	"consumer_byte_rate":       {1024, "bytes per second"},
	"request_percentage":       {1, "percent of one thread"},
	"controller_mutation_rate": {0.1, "partitions per second"},
	"connection_creation_rate": {2, "connections per second"},
}

// A QuotaEntity is the owner of quotas. A part without a name is the default of its type.
type QuotaEntity []records.QuotaEntity

// quotaPartTypes has the types of an entity's parts, in the order of their weight in Kafka's precedence of quotas.
var quotaPartTypes = []struct{ inKafka, noun string }{
	{image.QuotaUser, "user"}, {image.QuotaClientID, "client id"}, {image.QuotaIP, "IP address"},
}

// OfQuotas returns the risks of setting some quotas of an entity.
func OfQuotas(e QuotaEntity, set map[string]float64) []Risk {
	if len(set) == 0 {
		return nil
	}

	var found []Risk
	for _, key := range slices.Sorted(maps.Keys(set)) {
		if reason := e.whyTooLow(key, set[key]); reason != "" {
			found = append(found, danger(QuotaTooLow, "%s", reason))
		}
	}
	for _, reason := range lint.Quota(e) {
		found = append(found, warning(QuotaWithoutEffect, "%s", reason))
	}
	return found
}

// OfQuotaRemoval returns the risks of the quotas that apply to the clients of an entity once it has lost some of its own.
func OfQuotaRemoval(e QuotaEntity, keys []string, all iter.Seq[*image.Quota]) []Risk {
	precedence := func(q *image.Quota) int { return QuotaEntity(q.Entity).precedence() }
	own := e.precedence()

	var fallbacks []*image.Quota
	for q := range all {
		if some, _ := QuotaEntity(q.Entity).appliesToClientsOf(e); some && precedence(q) > own {
			fallbacks = append(fallbacks, q)
		}
	}
	slices.SortStableFunc(fallbacks, func(a, b *image.Quota) int { return cmp.Compare(precedence(a), precedence(b)) })

	var found []Risk
	for _, key := range keys {
		found = append(found, e.fallbackRisks(key, fallbacks)...)
	}
	if more := len(found) - maxFallbackQuotas; more > 0 {
		return append(found[:maxFallbackQuotas], danger(QuotaTooLow, "further quotas that can lock clients out apply instead: %d", more))
	}
	return found
}

// fallbackRisks goes through some quotas in the order of their precedence, until one covers all clients of e.
func (e QuotaEntity) fallbackRisks(key string, fallbacks []*image.Quota) (found []Risk) {
	for _, q := range fallbacks {
		value, isSet := q.Value(key)
		if !isSet {
			continue
		}
		other := QuotaEntity(q.Entity)
		if reason := other.whyTooLow(key, value); reason != "" {
			found = append(found, danger(QuotaTooLow, "another quota applies instead: %s", reason))
		}
		if _, each := other.appliesToClientsOf(e); each {
			break
		}
	}
	return found
}

// whyTooLow returns a sentence if a quota is too low to work with, and otherwise "".
func (e QuotaEntity) whyTooLow(key string, value float64) string {
	if lowest, isKnown := lowestUsableQuotas[key]; isKnown && value < lowest.value {
		amount := strconv.FormatFloat(value, 'f', -1, 64)
		return fmt.Sprintf("%s of %v allows only %s %s, which can lock its clients out", key, e, amount, lowest.unit)
	}
	return ""
}

// String names the entity in a sentence.
func (e QuotaEntity) String() string {
	var names []string
	for _, t := range quotaPartTypes {
		if name, hasPart := e.part(t.inKafka); name != nil {
			names = append(names, fmt.Sprintf("the %s %q", t.noun, *name))
		} else if hasPart {
			names = append(names, "the default "+t.noun)
		}
	}
	return strings.Join(names, " with ")
}

func (e QuotaEntity) part(partType string) (name *string, hasPart bool) {
	for _, part := range e {
		if part.Type == partType {
			return part.Name, true
		}
	}
	return nil, false
}

// precedence returns the rank of an entity. Of the entities that apply to a client, brokers use the one with the lowest.
func (e QuotaEntity) precedence() int {
	const named, byDefault, missing, levels = 0, 1, 2, 3
	rank := 0
	for _, t := range quotaPartTypes {
		switch name, hasPart := e.part(t.inKafka); {
		case name != nil:
			rank = rank*levels + named
		case hasPart:
			rank = rank*levels + byDefault
		default:
			rank = rank*levels + missing
		}
	}
	return rank
}

// appliesToClientsOf reports whether e applies to some of the clients of another entity, and to each of them.
func (e QuotaEntity) appliesToClientsOf(other QuotaEntity) (some, each bool) {
	each = true
	for _, part := range e {
		theirs, _ := other.part(part.Type)
		switch {
		case part.Name == nil:
		case theirs == nil:
			each = false
		case *theirs != *part.Name:
			return false, false
		}
	}
	return true, each
}
