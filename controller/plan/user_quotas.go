package plan

// This file plans AlterClientQuotas (KIP-546), as Kafka's ClientQuotaControlManager does. A quota belongs to an entity:
// a user, a client id, a pair of the two, or an IP address. Each part of an entity has a type and a name. A nil name
// stands for the default of that type.

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/errortext"
)

// MutationRate is the quota for changes of topics (KIP-599), in partitions per second.
const MutationRate = "controller_mutation_rate"

// quotaRange is the range of a quota. All quotas are greater than 0.
type quotaRange struct {
	// max is the highest value.
	max float64
	// whole says that a value must have no fraction.
	whole bool
}

// wholeQuotaTolerance is the largest fraction with which a value still counts as whole. Kafka has the same tolerance.
const wholeQuotaTolerance = 1e-6

// clientQuotas has the quotas of users and client ids, by key.
var clientQuotas = map[string]quotaRange{
	"producer_byte_rate": {max: math.MaxInt64, whole: true},
	"consumer_byte_rate": {max: math.MaxInt64, whole: true},
	"request_percentage": {max: math.MaxFloat64},
	MutationRate:         {max: math.MaxFloat64},
}

// ipQuotas has the quotas of IP addresses, by key.
var ipQuotas = map[string]quotaRange{
	"connection_creation_rate": {max: math.MaxInt32, whole: true},
}

// AlterClientQuotas (v0–1) sets and removes quotas of users, clients and IP addresses (KIP-546).
//
// A refused entity does not affect the others. If the request has an entity more than once, the
// first entry applies, but the response has an error for the entity. Apache Kafka does the same.
func AlterClientQuotas(v *View, req *kmsg.AlterClientQuotasRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	var messages errortext.Budget
	resp.Entries = make([]kmsg.AlterClientQuotasResponseEntry, 0, len(req.Entries))
	// answerIndex has the position of each entity's answer in the response.
	answerIndex := make(map[string]int, len(req.Entries))

	var recs []records.Record
	for _, entry := range req.Entries {
		entity := quotaEntity(entry.Entity)
		key := image.QuotaKey(entity)
		if at, ok := answerIndex[key]; ok {
			resp.Entries[at] = quotaAnswer(entity, repeated("entity"), &messages)
			continue
		}

		entityRecs, refused := v.alterQuotas(entity, entry.Ops)
		recs = append(recs, entityRecs...)
		if tooLarge := checkRecordCount(recs); tooLarge != nil {
			return Result{Response: AlterClientQuotasRefusal(req, tooLarge)}
		}

		answerIndex[key] = len(resp.Entries)
		resp.Entries = append(resp.Entries, quotaAnswer(entity, refused, &messages))
	}

	if req.ValidateOnly {
		recs = nil
	}
	return Result{Response: resp, Records: v.WithEndedClaims(recs)}
}

// AlterClientQuotasRefusal returns the response that refuses a whole request. It repeats the
// refusal for each entry.
func AlterClientQuotasRefusal(req *kmsg.AlterClientQuotasRequest, r *Refusal) *kmsg.AlterClientQuotasResponse {
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	var messages errortext.Budget
	for _, entry := range req.Entries {
		entity := quotaEntity(entry.Entity)
		resp.Entries = append(resp.Entries, quotaAnswer(entity, r, &messages))
	}
	return resp
}

// quotaEntity returns the parts of a requested entity, sorted by type. If a type is repeated, the last name counts.
func quotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) []records.QuotaEntity {
	nameByType := make(map[string]*string, len(parts))
	for _, part := range parts {
		nameByType[part.Type] = part.Name
	}

	entity := make([]records.QuotaEntity, 0, len(nameByType))
	for _, entityType := range slices.Sorted(maps.Keys(nameByType)) {
		entity = append(entity, records.QuotaEntity{Type: entityType, Name: nameByType[entityType]})
	}
	return entity
}

// quotaAnswer returns the answer for one entity. refused is nil for a success.
func quotaAnswer(entity []records.QuotaEntity, refused *Refusal, messages *errortext.Budget) kmsg.AlterClientQuotasResponseEntry {
	answer := kmsg.NewAlterClientQuotasResponseEntry()
	for _, part := range entity {
		answer.Entity = append(answer.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
	}
	answer.ErrorCode, answer.ErrorMessage = refused.codeAndMessageWithin(messages)
	return answer
}

// alterQuotas returns the records that change the quotas of one entity. Operations that change
// nothing have no record.
func (v *View) alterQuotas(
	entity []records.QuotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp,
) ([]records.Record, *Refusal) {
	if repeatsQuotaKey(ops) {
		return nil, repeated("quota key")
	}

	// The log can hold an invalid entity that another controller has accepted. Its quotas must stay removable.
	current, exists := v.Image.Quota(entity...)
	removesFromExisting := exists && onlyRemovesQuotas(ops)
	ranges, invalidEntity := quotaRanges(entity)
	if invalidEntity != nil && !removesFromExisting {
		return nil, invalidEntity
	}

	var recs []records.Record
	for _, op := range ops {
		oldValue, isSet := current.Value(op.Key)
		if op.Remove {
			if isSet {
				recs = append(recs, &records.ClientQuota{Entity: entity, Key: op.Key, Remove: true})
			}
			continue
		}

		if refused := checkQuota(ranges, op.Key, op.Value); refused != nil {
			return nil, refused
		}
		if !isSet || oldValue != op.Value {
			recs = append(recs, &records.ClientQuota{Entity: entity, Key: op.Key, Value: op.Value})
		}
	}
	return recs, nil
}

// repeatsQuotaKey reports whether two operations concern the same quota.
func repeatsQuotaKey(ops []kmsg.AlterClientQuotasRequestEntryOp) bool {
	seen := make(map[string]bool, len(ops))
	for _, op := range ops {
		if seen[op.Key] {
			return true
		}
		seen[op.Key] = true
	}
	return false
}

// onlyRemovesQuotas reports whether none of the operations sets a value.
func onlyRemovesQuotas(ops []kmsg.AlterClientQuotasRequestEntryOp) bool {
	for _, op := range ops {
		if !op.Remove {
			return false
		}
	}
	return true
}

// quotaRanges returns the quotas that an entity can have. It refuses an invalid entity.
func quotaRanges(entity []records.QuotaEntity) (map[string]quotaRange, *Refusal) {
	if len(entity) == 0 {
		return nil, refuse(kerr.InvalidRequest, "The entry has no entity; add a user, client-id or ip.")
	}

	hasIP := false
	for _, part := range entity {
		if refused := checkQuotaEntityPart(part); refused != nil {
			return nil, refused
		}
		if part.Type == image.QuotaIP {
			hasIP = true
		}
	}

	if !hasIP {
		return clientQuotas, nil
	}
	if len(entity) > 1 {
		return nil, refuse(kerr.InvalidRequest, "An ip cannot be combined with a user or client-id; send it alone.")
	}
	return ipQuotas, nil
}

// checkQuotaEntityPart refuses a part of an entity if its type or its name is invalid.
func checkQuotaEntityPart(part records.QuotaEntity) *Refusal {
	isIP := part.Type == image.QuotaIP
	knownType := isIP || part.Type == image.QuotaUser || part.Type == image.QuotaClientID
	if !knownType {
		return refuse(kerr.InvalidRequest, "Quotas have no entity type %s; use user, client-id or ip.",
			configs.Quote(part.Type))
	}
	if part.Name == nil {
		return nil // It is the default of its type.
	}

	name := *part.Name
	switch {
	case name == "":
		return refuse(kerr.InvalidRequest, "The name of the %s is empty; send a name, or null for the default.",
			part.Type)
	case !storable(name):
		return refuse(kerr.InvalidRequest, "The name of the %s is longer than %d bytes or not valid UTF-8; choose another.",
			part.Type, maxStringBytes)
	case isIP && hasUnportableZone(name):
		return refuse(kerr.InvalidRequest,
			"Not every broker can parse the IPv6 zone in %s; remove the %% and all that follows it.", configs.Quote(name))
	case isIP && !isQuotaAddress(name):
		return refuse(kerr.InvalidRequest, "%s is not an IP address; send an address, such as 192.0.2.1.",
			configs.Quote(name))
	}
	return nil
}

// isQuotaAddress reports whether each broker finds the same IP address for a name. Apache Kafka accepts
// all host names. But a broker that cannot resolve one ignores its quota, and the controller would
// have to wait for the name server.
func isQuotaAddress(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil || name == "localhost"
}

// hasUnportableZone reports whether an IP address has a zone, as in fe80::1%eth0, other than a number after a plain
// IPv6 address. The name of a network interface is an error on each broker without that interface, and the
// broker then skips other quotas too.
func hasUnportableZone(name string) bool {
	addr, err := netip.ParseAddr(name)
	if err != nil || addr.Zone() == "" {
		return false
	}

	_, err = strconv.ParseUint(addr.Zone(), 10, 31) // Java's int has 31 bits beside its sign.
	zoneIsNumber := err == nil
	return !zoneIsNumber || addr.Is4In6()
}

// checkQuota refuses a quota that is not among those of the entity, or a value outside its range.
func checkQuota(ranges map[string]quotaRange, key string, value float64) *Refusal {
	allowed, known := ranges[key]
	if !known {
		keys := slices.Sorted(maps.Keys(ranges))
		return refuse(kerr.InvalidRequest, "This entity has no quota %s, only %s; check the key.",
			configs.Quote(key), strings.Join(keys, ", "))
	}

	switch {
	case value <= 0 || math.IsNaN(value):
		return refuse(kerr.InvalidRequest, "%s must be greater than 0, not %v.", key, value)
	case value > allowed.max:
		return refuse(kerr.InvalidRequest, "%s must be at most %v, not %v.", key, allowed.max, value)
	case allowed.whole && math.Mod(value, 1) > wholeQuotaTolerance:
		return refuse(kerr.InvalidRequest, "%s must be a whole number, not %v.", key, value)
	}
	return nil
}
