package plan

// This file plans DeleteAcls, as Kafka's AclControlManager does. The request names no ACL, but has filters that select
// them. The controller plans no other change while it searches for those ACLs, so the work of one request is limited.

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/errortext"
)

const (
	// aclsReadBeforeIndex is the number of ACLs that the filters of a request read one by one. After that,
	// an aclIndex is worth its pass over all ACLs.
	aclsReadBeforeIndex = 10_000
	// maxACLsListed limits the response, in which an ACL is listed for each filter that it matches.
	maxACLsListed = 200_000
	// maxACLBytesListed limits the names in those ACLs, each of which may be long.
	maxACLBytesListed = 32 << 20
	// maxACLsMissed limits the ACLs that are compared with a filter and do not match it. With the index, only filters
	// with the pattern type MATCH have such misses.
	maxACLsMissed = 20_000_000
)

// DeleteACLs (v1–3) removes all ACLs that match at least one of the filters. The response lists
// them for each filter. A refused filter does not affect the others, unless the whole request is
// too large.
func DeleteACLs(v *View, req *kmsg.DeleteACLsRequest) Result {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	var messages errortext.Budget
	deletion := aclDeletion{image: v.Image, filters: req.Filters, removed: map[records.UUID]bool{}}
	for i := range req.Filters {
		filter := (*access.Filter)(&req.Filters[i])
		answer := kmsg.NewDeleteACLsResponseResult()

		if refused := v.checkACLFilter(filter); refused != nil {
			answer.ErrorCode, answer.ErrorMessage = refused.codeAndMessageWithin(&messages)
			resp.Results = append(resp.Results, answer)
			continue
		}

		matching, tooLarge := deletion.removeMatching(filter)
		if tooLarge != nil {
			return Result{Response: DeleteACLsRefusal(req, tooLarge)}
		}
		answer.MatchingACLs = matching
		resp.Results = append(resp.Results, answer)
	}
	return Result{Response: resp, Records: deletion.recs}
}

// DeleteACLsRefusal answers a whole DeleteAcls request with one refusal.
func DeleteACLsRefusal(req *kmsg.DeleteACLsRequest, r *Refusal) *kmsg.DeleteACLsResponse {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	var messages errortext.Budget
	for range req.Filters {
		answer := kmsg.NewDeleteACLsResponseResult()
		answer.ErrorCode, answer.ErrorMessage = r.codeAndMessageWithin(&messages)
		resp.Results = append(resp.Results, answer)
	}
	return resp
}

// checkACLFilter refuses an invalid filter. Without an authorizer it refuses every filter.
func (v *View) checkACLFilter(filter *access.Filter) *Refusal {
	if v.Settings.Authorizer == nil {
		return noAuthorizer()
	}
	if problem := filter.Problem(); problem != "" {
		return refuse(kerr.InvalidRequest, "%s", problem)
	}
	return nil
}

// aclDeletion collects the ACLs that one request removes.
type aclDeletion struct {
	image *image.Image
	// filters are all filters of the request.
	filters []kmsg.DeleteACLsRequestFilter
	// index is nil until the filters have read aclsReadBeforeIndex ACLs.
	index *aclIndex

	// recs has one record for each removed ACL, even if it matches several filters.
	recs []records.Record
	// removed has the ids of the ACLs in recs.
	removed map[records.UUID]bool

	// read counts the comparisons of an ACL with a filter.
	read int
	// listed counts the ACLs in the response. One that matches two filters counts twice.
	listed int
	// listedBytes counts the bytes of their names.
	listedBytes int
}

// removeMatching removes all ACLs that match the filter, and returns them. A refusal means that the whole
// request is too large. Its error code is that of Apache Kafka.
func (d *aclDeletion) removeMatching(filter *access.Filter) ([]kmsg.DeleteACLsResponseResultMatchingACL, *Refusal) {
	var matching []kmsg.DeleteACLsResponseResultMatchingACL
	for acl := range d.candidates(filter) {
		// The limits only bound the work, so it does no harm that each is off by one.
		d.read++
		missed := d.read - d.listed
		if d.listed > maxACLsListed || d.listedBytes > maxACLBytesListed || missed > maxACLsMissed {
			return nil, refuse(kerr.InvalidRequest, "Matching this many filters against the cluster's ACLs is too much work for one "+
				"request; send fewer filters.")
		}
		if !filter.Matches(acl) {
			continue
		}

		d.listed++
		d.listedBytes += len(acl.ResourceName) + len(acl.Principal) + len(acl.Host)
		matching = append(matching, matchingACL(acl))

		if !d.removed[acl.ID] {
			d.removed[acl.ID] = true
			d.recs = append(d.recs, &records.RemoveAccessControlEntry{ID: acl.ID})
		}
		if len(d.recs) > maxRecords {
			return nil, refuse(kerr.InvalidRequest,
				"The filters match more than %d ACLs; delete the ACLs of one principal or resource at a time.", maxRecords)
		}
	}
	return matching, nil
}

// candidates iterates over the ACLs that may match a filter. It builds the index once that is worth its cost.
func (d *aclDeletion) candidates(filter *access.Filter) iter.Seq[*records.AccessControlEntry] {
	if d.read < aclsReadBeforeIndex {
		return filter.Candidates(d.image)
	}

	if d.index == nil {
		d.index = newACLIndex(d.image, d.filters)
	}
	return d.index.candidates(filter)
}

// matchingACL returns an ACL in the form in which the response lists it.
func matchingACL(acl *records.AccessControlEntry) kmsg.DeleteACLsResponseResultMatchingACL {
	out := kmsg.NewDeleteACLsResponseResultMatchingACL()
	out.ResourceType = kmsg.ACLResourceType(acl.ResourceType)
	out.ResourceName = acl.ResourceName
	out.ResourcePatternType = kmsg.ACLResourcePatternType(acl.PatternType)
	out.Principal = acl.Principal
	out.Host = acl.Host
	out.Operation = kmsg.ACLOperation(acl.Operation)
	out.PermissionType = kmsg.ACLPermissionType(acl.PermissionType)
	return out
}
