package query

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// DescribeACLs (v1-3) returns the ACLs that match a filter, grouped by their patterns. Without an
// authorizer there are none.
func DescribeACLs(q *Context, req *kmsg.DescribeACLsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
	refuse := func(err *kerr.Error, message string) kmsg.Response {
		resp.ErrorCode, resp.ErrorMessage, resp.Resources = err.Code, &message, nil
		return resp
	}
	if q.Authorizer == nil {
		return refuse(kerr.SecurityDisabled, "No Authorizer is configured, so there are no ACLs.")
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
	if problem := filter.Problem(); problem != "" {
		return refuse(kerr.InvalidRequest, problem)
	}
	size := q.startSizeCount()
	var last *kmsg.DescribeACLsResponseResource
	for acl := range filter.Candidates(q.Image) {
		if !filter.Matches(acl) {
			continue
		}
		of := kmsg.NewDescribeACLsResponseResource()
		of.ResourceType, of.ResourceName = kmsg.ACLResourceType(acl.ResourceType), acl.ResourceName
		of.ResourcePatternType = kmsg.ACLResourcePatternType(acl.PatternType)
		if last == nil || last.ResourceType != of.ResourceType || last.ResourceName != of.ResourceName ||
			last.ResourcePatternType != of.ResourcePatternType {
			size.fits(2 + stringBytes(of.ResourceName) + lengthBytes)
			resp.Resources = append(resp.Resources, of)
			last = &resp.Resources[len(resp.Resources)-1]
		}
		if !size.fits(2 + stringBytes(acl.Principal) + stringBytes(acl.Host)) {
			return refuse(errTooLarge, size.tooLargeMessage("ask for one resource or principal at a time"))
		}
		entry := kmsg.NewDescribeACLsResponseResourceACL()
		entry.Principal, entry.Host = acl.Principal, acl.Host
		entry.Operation = kmsg.ACLOperation(acl.Operation)
		entry.PermissionType = kmsg.ACLPermissionType(acl.PermissionType)
		last.ACLs = append(last.ACLs, entry)
	}
	resp.ErrorMessage = new(string) // as Apache Kafka answers
	return resp
}
