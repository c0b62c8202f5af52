package httpapi

// This file has the parameter about of GET /v1/acls, with which the web page searches. A search by text alone would miss the ACLs
// for everybody, for a prefix and for all names, although they decide in /v1/acls/check.

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

func aboutParameter() param {
	return param{
		name: "about",
		description: "Only ACLs that apply to a user or a resource of this name, or have it in their resourceName or principal. " +
			"The notes say what the name was taken for.",
		schema: rest.StringSchema(),
	}
}

// aclSubject is a name, with what it stands for. The zero value selects all ACLs.
type aclSubject struct {
	name string
	// text searches for the name as the parameter search does.
	text pageRequest
	// principal is the one that the name may stand for, or empty.
	principal string
	// isSuperUser says that no ACL applies to that principal.
	isSuperUser bool
	isResource  bool
}

// aclSubjectOf takes a name for a user or a resource if an ACL or super.users knows it as one, and otherwise for both. It does
// not look at the topics, because the caller may be allowed to list ACLs but not topics.
func (v viewer) aclSubjectOf(name string) aclSubject {
	if name == "" {
		return aclSubject{}
	}
	const userType = "User:"
	principal := userType + strings.TrimPrefix(name, userType)
	isSuperUser := v.authorizer != nil && v.authorizer.Trusts(access.Caller{Principal: principal})

	isPrincipal := isSuperUser || principal == name
	isResource := false
	for acl := range v.image.ACLs() {
		if acl.Principal == name {
			principal = name // It may have another type than User.
		}
		isPrincipal = isPrincipal || acl.Principal == principal
		isResource = isResource || (acl.ResourceName != "*" && coversName(acl, name))
	}

	subject := aclSubject{name: name, isSuperUser: isSuperUser, isResource: isResource || !isPrincipal}
	subject.text.search = strings.ToLower(name)
	if isPrincipal || !isResource {
		subject.principal = principal
	}
	return subject
}

// coversName reports whether an ACL applies to the resource of its type with a name.
func coversName(acl *records.AccessControlEntry, name string) bool {
	filter := access.Filter{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeMatch, ResourceName: &name,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	return filter.Matches(acl)
}

func (s aclSubject) selects(acl *records.AccessControlEntry) bool {
	hasText := s.text.matches(acl.ResourceName) || s.text.matches(acl.Principal)
	appliesToPrincipal := s.principal != "" && !s.isSuperUser && access.IsFor(acl, s.principal)
	appliesToResource := s.isResource && coversName(acl, s.name)
	return hasText || appliesToPrincipal || appliesToResource
}

// notes says what the name was taken for, and what decides beside the listed ACLs.
func (s aclSubject) notes(v viewer) (notes []string) {
	switch {
	case s.isSuperUser && v.may(access.DescribeConfigs, access.Cluster):
		notes = append(notes, fmt.Sprintf("%s is in the controller's super.users, so it may do everything, and no ACL applies to it.",
			rest.Quoted(s.principal)))
	case s.isSuperUser:
		notes = append(notes, fmt.Sprintf("A setting decides for %s, not an ACL. You need DESCRIBE_CONFIGS on the cluster to see which.",
			rest.Quoted(s.principal)))
	case s.principal != "":
		notes = append(notes, fmt.Sprintf("This includes each ACL that applies to %s, also those for everybody. A denial wins.",
			rest.Quoted(s.principal)))
	}
	if s.isResource {
		notes = append(notes, fmt.Sprintf("This includes each ACL that applies to a resource named %s, also by a prefix or by *. "+
			"Without any, allow.everyone.if.no.acl.found decides.", rest.Quoted(s.name)))
	}
	if s.isResource && s.principal == "" {
		notes = append(notes, "To search for a user of that name, put User: before it.")
	}
	return notes
}
