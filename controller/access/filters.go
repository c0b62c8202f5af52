package access

// This file has the filters with which DescribeAcls and DeleteAcls select ACLs (KIP-140). Unlike the Authorizer, a
// filter compares the fields of an ACL as they are: "User:*" or the operation ALL only match themselves.

import (
	"fmt"
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// Filter selects ACLs for DeleteAcls or DescribeAcls. A field that is null or ANY matches everything.
//
// A host is compared as text. So the filter 10.0.0.1 does not select an ACL for 10.0.0.0/8.
type Filter kmsg.DeleteACLsRequestFilter

// Valid reports whether Kafka has such a type of resources.
func (t ResourceType) Valid() bool { return t >= TopicType && t <= UserType }

// Valid reports whether Kafka has such an operation.
func (o Operation) Valid() bool { return o >= All && o <= TwoPhaseCommit }

// Problem returns a message about a number in the filter that Kafka does not have, or "".
func (f *Filter) Problem() string {
	const message = "The ACL filter has the unknown %s %d; use 1, the code for ANY, to match all."

	// In each of Kafka's enumerations, ANY is the lowest number that a filter may use.
	switch {
	case f.ResourceType != kmsg.ACLResourceTypeAny && !ResourceType(f.ResourceType).Valid():
		return fmt.Sprintf(message, "resource type", f.ResourceType)
	case f.ResourcePatternType < kmsg.ACLResourcePatternTypeAny,
		f.ResourcePatternType > kmsg.ACLResourcePatternTypePrefixed:
		return fmt.Sprintf(message, "pattern type", f.ResourcePatternType)
	case f.Operation != kmsg.ACLOperationAny && !Operation(f.Operation).Valid():
		return fmt.Sprintf(message, "operation", f.Operation)
	case f.PermissionType < kmsg.ACLPermissionTypeAny, f.PermissionType > kmsg.ACLPermissionTypeAllow:
		return fmt.Sprintf(message, "permission type", f.PermissionType)
	}
	return ""
}

// Candidates iterates over the ACLs that may match, without a look at most of the others. ACLs with
// the same pattern follow each other.
func (f *Filter) Candidates(i *image.Image) iter.Seq[*records.AccessControlEntry] {
	switch {
	case f.ResourceName != nil && f.ResourceType != kmsg.ACLResourceTypeAny:
		return i.MatchingACLs(int8(f.ResourceType), *f.ResourceName)
	case f.Principal != nil:
		return i.ACLsOfPrincipal(*f.Principal)
	}
	return i.ACLs()
}

// Matches reports whether the filter selects the ACL.
func (f *Filter) Matches(acl *records.AccessControlEntry) bool {
	if !f.matchesResource(acl) {
		return false
	}
	if !matchesText(f.Principal, acl.Principal) || !matchesText(f.Host, acl.Host) {
		return false
	}

	operationMatches := f.Operation == kmsg.ACLOperationAny || int8(f.Operation) == acl.Operation
	permissionMatches := f.PermissionType == kmsg.ACLPermissionTypeAny || int8(f.PermissionType) == acl.PermissionType
	return operationMatches && permissionMatches
}

// matchesResource reports whether the filter selects the resource type, the pattern type and the name of an ACL.
func (f *Filter) matchesResource(acl *records.AccessControlEntry) bool {
	if f.ResourceType != kmsg.ACLResourceTypeAny && int8(f.ResourceType) != acl.ResourceType {
		return false
	}

	switch f.ResourcePatternType {
	case kmsg.ACLResourcePatternTypeAny:
		return matchesText(f.ResourceName, acl.ResourceName)
	case kmsg.ACLResourcePatternTypeMatch:
		// The filter names a resource, and asks for all ACLs that apply to it, including prefixes and the wildcard.
		return f.ResourceName == nil || covers(acl, *f.ResourceName)
	default:
		return int8(f.ResourcePatternType) == acl.PatternType && matchesText(f.ResourceName, acl.ResourceName)
	}
}

// matchesText reports whether a field of a filter is null, or equal to that of an ACL.
func matchesText(wanted *string, actual string) bool { return wanted == nil || *wanted == actual }

// covers reports whether the pattern of an ACL includes the resource with this name.
func covers(acl *records.AccessControlEntry, name string) bool {
	if acl.PatternType == image.ACLPrefixed {
		return strings.HasPrefix(name, acl.ResourceName)
	}
	return acl.ResourceName == name || acl.ResourceName == wildcard
}
