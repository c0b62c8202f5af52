package query

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// DescribeClientQuotas (v0–1) returns the quotas of all entities that match a filter (KIP-546).
// Apache's controllers do not support this API, but its brokers do.
func DescribeClientQuotas(q *Context, req *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	fail := func(e *kerr.Error, message string) kmsg.Response {
		resp.ErrorCode, resp.ErrorMessage, resp.Entries = e.Code, &message, nil
		return resp
	}
	if e, message := checkQuotaFilter(req.Components); e != nil {
		return fail(e, message)
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	size := q.startSizeCount()
	for quota := range q.Image.Quotas() {
		if !quotaMatches(quota.Entity, req) {
			continue
		}
		type entity = kmsg.DescribeClientQuotasResponseEntryEntity
		var out kmsg.DescribeClientQuotasResponseEntry
		bytes := 2 * lengthBytes
		for _, part := range quota.Entity {
			bytes += stringBytes(part.Type) + nullableBytes(part.Name)
			out.Entity = append(out.Entity, entity{Type: part.Type, Name: part.Name})
		}
		for _, v := range quota.Values {
			bytes += stringBytes(v.Key) + 8
			out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: v.Key, Value: v.Value})
		}
		if !size.fits(bytes) {
			return fail(errTooLarge, size.tooLargeMessage("ask for fewer entities"))
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}

// checkQuotaFilter returns the first error of a filter, or nil.
func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) (*kerr.Error, string) {
	var seen []string
	for _, c := range components {
		switch {
		case c.EntityType == "":
			return kerr.InvalidRequest, "An entity type is empty; use user, client-id or ip."
		case slices.Contains(seen, c.EntityType):
			return kerr.InvalidRequest, fmt.Sprintf("The filter contains %s more than once; send it once.",
				configs.Quote(c.EntityType))
		case c.EntityType != image.QuotaUser && c.EntityType != image.QuotaClientID && c.EntityType != image.QuotaIP:
			return kerr.UnsupportedVersion, fmt.Sprintf("Quotas have no entity type %s; use user, client-id or ip.",
				configs.Quote(c.EntityType))
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return kerr.InvalidRequest, fmt.Sprintf("There is no match type %d; use 0, 1 or 2.", c.MatchType)
		case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match == nil:
			return kerr.InvalidRequest, "The filter lacks a name; send one, or ask for the default."
		case c.MatchType != kmsg.QuotasMatchTypeExact && c.Match != nil:
			return kerr.InvalidRequest, "Only an exact match has a name; remove the name."
		}
		seen = append(seen, c.EntityType)
	}
	if len(seen) > 1 && slices.Contains(seen, image.QuotaIP) {
		return kerr.InvalidRequest, "An ip cannot be combined with a user or client-id; send two requests."
	}
	return nil, ""
}

// quotaMatches reports whether an entity has all parts of the filter and, if the filter is strict,
// no others.
func quotaMatches(entity []records.QuotaEntity, req *kmsg.DescribeClientQuotasRequest) bool {
	if req.Strict && len(entity) != len(req.Components) {
		return false
	}
	for _, c := range req.Components {
		at := slices.IndexFunc(entity, func(p records.QuotaEntity) bool { return p.Type == c.EntityType })
		if at < 0 {
			return false
		}
		name := entity[at].Name
		switch c.MatchType {
		case kmsg.QuotasMatchTypeExact:
			if name == nil || *name != *c.Match {
				return false
			}
		case kmsg.QuotasMatchTypeDefault:
			if name != nil {
				return false
			}
		}
	}
	return true
}
