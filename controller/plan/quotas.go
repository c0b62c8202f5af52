package plan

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
)

// MutationRate is the quota for changes of topics (KIP-599), in partitions per second.
const MutationRate = "controller_mutation_rate"

// quotaRange is the range of a quota. All quotas are greater than 0.
type quotaRange struct {
	max   float64
	whole bool // without a fraction
}

var (
	clientQuotas = map[string]quotaRange{
		"producer_byte_rate": {max: math.MaxInt64, whole: true},
		"consumer_byte_rate": {max: math.MaxInt64, whole: true},
		"request_percentage": {max: math.MaxFloat64},
		MutationRate:         {max: math.MaxFloat64},
	}
	ipQuotas = map[string]quotaRange{"connection_creation_rate": {max: math.MaxInt32, whole: true}}
)

// AlterClientQuotas (v0–1) sets and removes quotas of users, clients and IP addresses (KIP-546).
//
// A refused entity does not affect the others. If the request has an entity more than once, the
// first entry applies, but the response has an error for the entity. Apache Kafka does the same.
func AlterClientQuotas(v *View, req *kmsg.AlterClientQuotasRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	resp.Entries = make([]kmsg.AlterClientQuotasResponseEntry, 0, len(req.Entries))
	answers := make(map[string]int, len(req.Entries)) // positions in the response by entity
	var recs []records.Record
	for _, e := range req.Entries {
		entity := quotaEntity(e.Entity)
		key := image.QuotaKey(entity)
		if at, ok := answers[key]; ok {
			resp.Entries[at] = quotaAnswer(entity, repeated("entity"))
			continue
		}
		altered, refused := v.alterQuotas(entity, e.Ops)
		recs = append(recs, altered...)
		if excess := checkRecordCount(recs); excess != nil {
			return Result{Response: AlterClientQuotasRefusal(req, excess)}
		}
		answers[key] = len(resp.Entries)
		resp.Entries = append(resp.Entries, quotaAnswer(entity, refused))
	}
	if req.ValidateOnly {
		recs = nil
	}
	return Result{Response: resp, Records: recs}
}

// AlterClientQuotasRefusal returns the response that refuses a whole request. It repeats the
// refusal for each entry.
func AlterClientQuotasRefusal(req *kmsg.AlterClientQuotasRequest, r *Refusal) *kmsg.AlterClientQuotasResponse {
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	for _, e := range req.Entries {
		resp.Entries = append(resp.Entries, quotaAnswer(quotaEntity(e.Entity), r))
	}
	return resp
}

// quotaEntity returns the parts of an entity by type. If a type is repeated, the last name counts.
func quotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) []records.QuotaEntity {
	names := make(map[string]*string, len(parts))
	for _, p := range parts {
		names[p.Type] = p.Name
	}
	out := make([]records.QuotaEntity, 0, len(names))
	for _, kind := range slices.Sorted(maps.Keys(names)) {
		out = append(out, records.QuotaEntity{Type: kind, Name: names[kind]})
	}
	return out
}

func quotaAnswer(entity []records.QuotaEntity, r *Refusal) kmsg.AlterClientQuotasResponseEntry {
	out := kmsg.NewAlterClientQuotasResponseEntry()
	for _, part := range entity {
		out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
	}
	out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
	return out
}

// alterQuotas returns the records that change the quotas of one entity. Operations that change
// nothing have no record.
func (v *View) alterQuotas(
	entity []records.QuotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp,
) ([]records.Record, *Refusal) {
	seen := make(map[string]bool, len(ops))
	for _, op := range ops {
		if seen[op.Key] {
			return nil, repeated("quota key")
		}
		seen[op.Key] = true
	}

	// The log can hold an entity that another controller has accepted. Its quotas must stay removable.
	old, exists := v.Image.Quota(entity...)
	setsValue := slices.ContainsFunc(ops, func(op kmsg.AlterClientQuotasRequestEntryOp) bool { return !op.Remove })
	ranges, refused := quotaRanges(entity)
	if refused != nil && (setsValue || !exists) {
		return nil, refused
	}

	var recs []records.Record
	for _, op := range ops {
		value, set := old.Value(op.Key)
		if op.Remove {
			if set {
				recs = append(recs, &records.ClientQuota{Entity: entity, Key: op.Key, Remove: true})
			}
			continue
		}
		if r := checkQuota(ranges, op.Key, op.Value); r != nil {
			return nil, r
		}
		if !set || value != op.Value {
			recs = append(recs, &records.ClientQuota{Entity: entity, Key: op.Key, Value: op.Value})
		}
	}
	return recs, nil
}

// quotaRanges returns the quotas that an entity can have. It refuses an invalid entity.
func quotaRanges(entity []records.QuotaEntity) (map[string]quotaRange, *Refusal) {
	if len(entity) == 0 {
		return nil, refuse(kerr.InvalidRequest, "The entry has no entity; add a user, client-id or ip.")
	}
	for _, part := range entity {
		if r := checkQuotaEntity(part); r != nil {
			return nil, r
		}
	}
	hasIP := slices.ContainsFunc(entity, func(p records.QuotaEntity) bool { return p.Type == image.QuotaIP })
	switch {
	case !hasIP:
		return clientQuotas, nil
	case len(entity) > 1:
		return nil, refuse(kerr.InvalidRequest, "An ip cannot be combined with a user or client-id; send it alone.")
	}
	return ipQuotas, nil
}

// checkQuotaEntity refuses an invalid part of an entity.
func checkQuotaEntity(part records.QuotaEntity) *Refusal {
	switch {
	case part.Type != image.QuotaUser && part.Type != image.QuotaClientID && part.Type != image.QuotaIP:
		return refuse(kerr.InvalidRequest, "Quotas have no entity type %s; use user, client-id or ip.",
			configs.Quote(part.Type))
	case part.Name == nil:
		return nil
	case *part.Name == "":
		return refuse(kerr.InvalidRequest, "The name of the %s is empty; send a name, or null for the default.",
			part.Type)
	case !storable(*part.Name):
		return refuse(kerr.InvalidRequest, "The name of the %s is longer than %d bytes or not valid UTF-8; choose another.",
			part.Type, maxStringBytes)
	case part.Type == image.QuotaIP && hasUnportableZone(*part.Name):
		return refuse(kerr.InvalidRequest, "Not every broker can read the zone of %s; omit the part from the %%.",
			configs.Quote(*part.Name))
	case part.Type == image.QuotaIP && !isAddress(*part.Name):
		return refuse(kerr.InvalidRequest, "%s is not an IP address; send an address, such as 192.0.2.1.",
			configs.Quote(*part.Name))
	}
	return nil
}

// isAddress reports whether each broker finds the same IP address for a name. Apache Kafka accepts
// all host names. But a broker that cannot resolve one ignores its quota, and the controller would
// have to wait for the name server.
func isAddress(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil || name == "localhost"
}

// hasUnportableZone reports whether an IP address has a zone other than a number after a plain IPv6
// address. The name of a network interface is an error on each broker without that interface, and the
// broker then skips other quotas too.
func hasUnportableZone(name string) bool {
	addr, err := netip.ParseAddr(name)
	if err != nil || addr.Zone() == "" {
		return false
	}
	_, err = strconv.ParseUint(addr.Zone(), 10, 31)
	return err != nil || addr.Is4In6()
}

func checkQuota(ranges map[string]quotaRange, key string, value float64) *Refusal {
	r, ok := ranges[key]
	switch {
	case !ok:
		return refuse(kerr.InvalidRequest, "This entity has no quota %s, only %s; check the key.",
			configs.Quote(key), strings.Join(slices.Sorted(maps.Keys(ranges)), ", "))
	case !(value > 0): // also refuses NaN
		return refuse(kerr.InvalidRequest, "%s must be greater than 0, not %v.", key, value)
	case value > r.max:
		return refuse(kerr.InvalidRequest, "%s must be at most %v, not %v.", key, r.max, value)
	case r.whole && math.Mod(value, 1) > 1e-6: // Kafka's tolerance
		return refuse(kerr.InvalidRequest, "%s must be a whole number, not %v.", key, value)
	}
	return nil
}
