package httpapi

// This file has DELETE /v1/acls. It takes the filter of a list, so the list shows what the deletion would remove.
//
// It also takes several filters, because only their joint effect can be judged: each of two may leave an ACL on a topic,
// although together they open it to everybody.

import (
	"net/url"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
)

// deletionFilters returns the filters of a body, or else the one of the query string.
func deletionFilters(body api.DeleteACLsRequest, query url.Values) ([]kmsg.DeleteACLsRequestFilter, *rest.Problem) {
	query.Del(validateOnlyName)
	texts := body.Filters
	if texts == nil {
		texts = []string{query.Encode()}
	} else if len(texts) == 0 || len(query) > 0 {
		return nil, rest.BadRequest("Give either the parameters of one filter, or at least one filter in the field filters.")
	}

	names := route{parameters: aclFilterParameters()}.queryNames()
	var filters []kmsg.DeleteACLsRequestFilter
	for i, text := range texts {
		filter, p := parseDeletionFilter(text, names)
		if p != nil && body.Filters != nil {
			return nil, rest.InEntry(i, "filters", p)
		}
		if p != nil {
			return nil, p
		}
		filters = append(filters, filter)
	}
	return filters, nil
}

// parseDeletionFilter returns the filter in a query string that may have some parameters.
func parseDeletionFilter(text string, names []string) (filter kmsg.DeleteACLsRequestFilter, p *rest.Problem) {
	// A parameter that was skipped would widen the deletion.
	query, p := parseQuery(text, names)
	if p != nil {
		return filter, rest.BadRequest("The filter %s is refused. %s", rest.Quoted(text), p.Detail)
	}
	if filter, p = parseACLFilter(query); p != nil {
		return filter, p
	}

	// Kafka accepts a filter that matches everything, which would lock out all clients. The other five parameters are
	// no protection: in many clusters each ACL is ALLOW, LITERAL and for the host *.
	if filter.Principal == nil && filter.ResourceName == nil {
		return filter, rest.BadRequest("A deletion of ACLs needs the parameter principal or resourceName, so " +
			"that a mistake cannot remove them all. A GET with the same parameters lists what they match.")
	}
	return filter, nil
}

// deleteACLs deletes the ACLs that match any of the filters, all or none.
func (s *Server) deleteACLs(r *changeRequest, body api.DeleteACLsRequest) (api.DeletedACLs, error) {
	filters, p := deletionFilters(body, r.URL.Query())
	if p != nil {
		return api.DeletedACLs{}, p
	}
	resp, planned, err := s.handleACLs(r, &kmsg.DeleteACLsRequest{Version: aclRequestsVersion, Filters: filters})
	if err != nil {
		return api.DeletedACLs{}, err
	}

	deleted := []api.ACLBinding{}
	firstFilter := map[api.ACLBinding]int{} // Kafka's response lists an ACL for each filter that it matches.
	for i, result := range resp.(*kmsg.DeleteACLsResponse).Results {
		// Each filter is valid, so a refusal is one of the whole request.
		if err := rest.KafkaError(result.ErrorCode, result.ErrorMessage); err != nil {
			return api.DeletedACLs{}, err
		}
		for _, match := range result.MatchingACLs {
			acl := toDeletedACL(match)
			if first, isListed := firstFilter[acl]; !isListed || first == i {
				firstFilter[acl] = i
				deleted = append(deleted, acl)
			}
		}
	}
	return api.DeletedACLs{
		Offset:     s.config.Controller.Image().EndOffset(),
		Deleted:    deleted,
		Validation: r.judged(func() []risks.Risk { return s.aclRisks(r.ctx, planned, nil) }),
	}, nil
}

func toDeletedACL(acl kmsg.DeleteACLsResponseResultMatchingACL) api.ACLBinding {
	return api.ACLBinding{
		ResourceType:   aclResourceTypes.name(int8(acl.ResourceType)),
		ResourceName:   acl.ResourceName,
		PatternType:    aclPatternTypes.name(int8(acl.ResourcePatternType)),
		Principal:      acl.Principal,
		Host:           acl.Host,
		Operation:      aclOperations.name(int8(acl.Operation)),
		PermissionType: aclPermissionTypes.name(int8(acl.PermissionType)),
	}
}
