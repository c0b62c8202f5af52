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

// These prefixes say what a name stands for.
const userPrefix, resourcePrefix = "User:", "Resource:"

// withoutUserPrefix returns the name in a principal such as User:alice. Any other text stays as it is.
func withoutUserPrefix(text string) string {
	if len(text) > len(userPrefix) && strings.EqualFold(text[:len(userPrefix)], userPrefix) {
		return text[len(userPrefix):]
	}
	return text
}

func aboutParameter() param {
	return param{
		name: "about",
		description: "Only ACLs that apply to a user or a resource of this name, or have it in their resourceName or principal. " +
			"The notes say what the name was taken for. User: or Resource: before it decides that.",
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
	// isUnknown says that the name was only presumed to be a user.
	isUnknown bool
}

// aclSubjectOf takes a name for a user, a resource or both, by what the cluster knows it as. An unknown name is a user, because the
// ACLs of other users for all resources would pass for its own. A topic only counts if the caller may see it.
func (v viewer) aclSubjectOf(name string) aclSubject {
	if name == "" {
		return aclSubject{}
	}
	if resource, isNamed := strings.CutPrefix(name, resourcePrefix); isNamed && resource != "" {
		return aclSubject{name: resource, text: pageRequest{search: strings.ToLower(resource)}, isResource: true}
	}
	user := withoutUserPrefix(name)
	principal := userPrefix + user
	isSuperUser := v.authorizer != nil && v.authorizer.Trusts(access.Caller{Principal: principal})

	isPrincipal := isSuperUser || user != name || len(credentialsOf(v.image, user)) > 0
	_, isTopic := v.image.TopicByName(name)
	isResource := isTopic && v.seesTopic(name)
	for acl := range v.image.ACLs() {
		if acl.Principal == name {
			principal = name // It may have another type than User.
		}
		isPrincipal = isPrincipal || acl.Principal == principal
		isResource = isResource || (acl.ResourceName != "*" && coversName(acl, name))
	}

	subject := aclSubject{name: name, isSuperUser: isSuperUser, isResource: isResource, isUnknown: !isResource && !isPrincipal}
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
		notes = append(notes, "To search for a user of that name, put "+userPrefix+" before it.")
	}
	if s.isUnknown {
		notes = append(notes, "To search for a group or another resource of that name, put "+resourcePrefix+" before it.")
	}
	return notes
}
