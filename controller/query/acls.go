package query

// This file answers DescribeACLs (KIP-140). Package access has the rules by which a filter matches an ACL.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// DescribeACLs (v1-3) returns the ACLs that match a filter, grouped by their patterns. Without an
// authorizer there are none.
func DescribeACLs(q *Context, req *kmsg.DescribeACLsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
	refuse := func(err *kerr.Error, message string) kmsg.Response {
		resp.ErrorCode = err.Code
		resp.ErrorMessage = &message
		resp.Resources = nil
		return resp
	}

	if q.Authorizer == nil {
		return refuse(kerr.SecurityDisabled, "No Authorizer is configured on the controllers, so there are no ACLs.")
	}
	filter := access.Filter{
		ResourceType:        req.ResourceType,
		ResourceName:        req.ResourceName,
		ResourcePatternType: req.ResourcePatternType,
		Principal:           req.Principal,
		Host:                req.Host,
		Operation:           req.Operation,
		PermissionType:      req.PermissionType,
	}
	problem := filter.Problem()
	if problem != "" {
		return refuse(kerr.InvalidRequest, problem)
	}

	// A pattern has two fields of one byte, which are its types. So has an entry: its operation and its permission.
	const typeBytes = 2
	size := q.startSizeCount()

	// The ACLs of one pattern follow each other, so a group ends where another pattern comes.
	var group *kmsg.DescribeACLsResponseResource
	for acl := range filter.Candidates(q.Image) {
		if !filter.Matches(acl) {
			continue
		}

		if group == nil || !belongsToGroup(acl, group) {
			size.add(typeBytes + stringBytes(acl.ResourceName) + lengthBytes)
			resp.Resources = append(resp.Resources, newACLGroup(acl))
			group = &resp.Resources[len(resp.Resources)-1]
		}

		size.add(typeBytes + stringBytes(acl.Principal) + stringBytes(acl.Host))
		if size.exceeded() {
			return refuse(errTooLarge, size.tooLargeMessage("ask for one resource or principal at a time"))
		}
		group.ACLs = append(group.ACLs, newACLEntry(acl))
	}

	// Apache Kafka answers with an empty message, and not with null.
	resp.ErrorMessage = new(string)
	return resp
}

// belongsToGroup reports whether an ACL has the pattern of a group in the response.
func belongsToGroup(acl *records.AccessControlEntry, group *kmsg.DescribeACLsResponseResource) bool {
	return group.ResourceType == kmsg.ACLResourceType(acl.ResourceType) &&
		group.ResourceName == acl.ResourceName &&
		group.ResourcePatternType == kmsg.ACLResourcePatternType(acl.PatternType)
}

// newACLGroup returns an empty group with the pattern of an ACL.
func newACLGroup(acl *records.AccessControlEntry) kmsg.DescribeACLsResponseResource {
	group := kmsg.NewDescribeACLsResponseResource()
	group.ResourceType = kmsg.ACLResourceType(acl.ResourceType)
	group.ResourceName = acl.ResourceName
	group.ResourcePatternType = kmsg.ACLResourcePatternType(acl.PatternType)
	return group
}

// newACLEntry returns an ACL as an entry of its group.
func newACLEntry(acl *records.AccessControlEntry) kmsg.DescribeACLsResponseResourceACL {
	entry := kmsg.NewDescribeACLsResponseResourceACL()
	entry.Principal = acl.Principal
	entry.Host = acl.Host
	entry.Operation = kmsg.ACLOperation(acl.Operation)
	entry.PermissionType = kmsg.ACLPermissionType(acl.PermissionType)
	return entry
}
