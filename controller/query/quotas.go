package query

// This file answers DescribeClientQuotas. A quota applies to an entity with one or two parts, such as a user and a client
// id. A part without a name is the default of its type. A filter has one component for each type that it asks for.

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
	refuse := func(err *kerr.Error, message string) kmsg.Response {
		resp.ErrorCode = err.Code
		resp.ErrorMessage = &message
		resp.Entries = nil
		return resp
	}

	if err, message := checkQuotaFilter(req.Components); err != nil {
		return refuse(err, message)
	}

	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	size := q.startSizeCount()
	for quota := range q.Image.Quotas() {
		if !quotaMatches(quota.Entity, req) {
			continue
		}

		size.add(quotaBytes(quota))
		if size.exceeded() {
			return refuse(errTooLarge, size.tooLargeMessage("ask for fewer entities"))
		}
		resp.Entries = append(resp.Entries, quotaEntry(quota))
	}
	return resp
}

// quotaEntry returns an entity with its quotas as an entry of the response.
func quotaEntry(quota *image.Quota) kmsg.DescribeClientQuotasResponseEntry {
	var entry kmsg.DescribeClientQuotasResponseEntry
	for _, part := range quota.Entity {
		entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
	}
	for _, v := range quota.Values {
		entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: v.Key, Value: v.Value})
	}
	return entry
}

// quotaBytes returns the encoded size of an entity with its quotas.
func quotaBytes(quota *image.Quota) int {
	n := 2 * lengthBytes // the lengths of the two lists
	for _, part := range quota.Entity {
		n += stringBytes(part.Type) + nullableBytes(part.Name)
	}
	for _, v := range quota.Values {
		n += stringBytes(v.Key) + int64Bytes
	}
	return n
}

// checkQuotaFilter returns the first error of a filter with its message, or nil.
func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) (*kerr.Error, string) {
	var seenTypes []string
	for _, c := range components {
		knownType := c.EntityType == image.QuotaUser || c.EntityType == image.QuotaClientID || c.EntityType == image.QuotaIP
		switch {
		case c.EntityType == "":
			return kerr.InvalidRequest, "An entity type is empty; use user, client-id or ip."
		case slices.Contains(seenTypes, c.EntityType):
			return kerr.InvalidRequest, fmt.Sprintf("The filter contains %s more than once; send it once.",
				configs.Quote(c.EntityType))
		case !knownType:
			return kerr.UnsupportedVersion, fmt.Sprintf("Quotas have no entity type %s; use user, client-id or ip.",
				configs.Quote(c.EntityType))
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return kerr.InvalidRequest, fmt.Sprintf("There is no match type %d; use 0 (exact), 1 (default) or 2 (any).", c.MatchType)
		case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match == nil:
			return kerr.InvalidRequest, "The filter has no name; send one, or ask for the default."
		case c.MatchType != kmsg.QuotasMatchTypeExact && c.Match != nil:
			return kerr.InvalidRequest, "A quota filter may have a name only with match type 0 (exact); remove the name."
		}
		seenTypes = append(seenTypes, c.EntityType)
	}

	if len(seenTypes) > 1 && slices.Contains(seenTypes, image.QuotaIP) {
		return kerr.InvalidRequest, "An ip cannot be combined with a user or client-id; send two requests."
	}
	return nil, ""
}

// quotaMatches reports whether an entity has all parts of the filter and, if the filter is strict,
// no others. The filter must have passed checkQuotaFilter.
func quotaMatches(entity []records.QuotaEntity, req *kmsg.DescribeClientQuotasRequest) bool {
	if req.Strict && len(entity) != len(req.Components) {
		return false
	}

	for _, c := range req.Components {
		at := slices.IndexFunc(entity, func(part records.QuotaEntity) bool { return part.Type == c.EntityType })
		if at < 0 || !quotaNameMatches(entity[at].Name, c) {
			return false
		}
	}
	return true
}

// quotaNameMatches reports whether a component of a filter matches the name of a part. A nil name is the default.
func quotaNameMatches(name *string, c kmsg.DescribeClientQuotasRequestComponent) bool {
	switch c.MatchType {
	case kmsg.QuotasMatchTypeExact:
		return name != nil && *name == *c.Match
	case kmsg.QuotasMatchTypeDefault:
		return name == nil
	default:
		return true // QuotasMatchTypeAny matches each name, and the default too.
	}
}
