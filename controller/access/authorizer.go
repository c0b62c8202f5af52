package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// deny is a permission type of ACLs. The only other one allows.
const deny = int8(kmsg.ACLPermissionTypeDeny)

// Authorizer decides by ACLs, as Kafka's StandardAuthorizer does. Nil allows everything. It never
// changes, so any goroutine may use it.
type Authorizer struct {
	superUsers   map[string]bool
	allowIfNoACL bool // allow.everyone.if.no.acl.found
}

// New returns an authorizer for the values of super.users and allow.everyone.if.no.acl.found. The
// first is a list of principals. As in Kafka, any other value than true turns the second off.
func New(superUsers, open string) (*Authorizer, error) {
	users, err := Principals(superUsers)
	if err != nil {
		return nil, err
	}
	a := &Authorizer{superUsers: map[string]bool{}, allowIfNoACL: strings.EqualFold(strings.TrimSpace(open), "true")}
	for _, user := range users {
		a.superUsers[user] = true
	}
	return a, nil
}

// Principals returns the entries of a list with semicolons, such as "User:admin;User:root".
func Principals(list string) (all []string, err error) {
	for name := range strings.SplitSeq(list, ";") {
		name = strings.TrimFunc(name, func(r rune) bool { return r <= ' ' }) // as Java does
		if name == "" {
			continue
		}
		if !strings.Contains(name, ":") {
			return nil, fmt.Errorf("%q is not a principal; write it as User:%[1]s", name)
		}
		all = append(all, name)
	}
	return all, nil
}

// Trusts reports whether the caller may do everything, in spite of any ACL.
func (a *Authorizer) Trusts(from Caller) bool {
	return a == nil || from.Internal || a.superUsers[from.Principal]
}

// Allowed reports whether the caller may do this. An ACL that denies it wins over those that allow
// it. If the resource has no ACL at all, allow.everyone.if.no.acl.found decides.
func (a *Authorizer) Allowed(i *image.Image, from Caller, op Operation, on Resource) bool {
	if a.Trusts(from) {
		return true
	}
	host := NewHost(from.Host)
	found, allowed := false, false
	for acl := range i.MatchingACLs(int8(on.Type), on.Name) {
		found = true
		granted := Operation(acl.Operation)
		switch {
		case !concerns(acl, from.Principal, host):
		case acl.PermissionType != deny:
			allowed = allowed || granted.includes(op)
		case granted == op || granted == All:
			return false
		}
	}
	return allowed || !found && a.allowIfNoACL
}

// AllowedOnAny reports whether the caller may do this on at least one resource of the type. Unlike
// in Allowed, no operation includes another one.
func (a *Authorizer) AllowedOnAny(i *image.Image, from Caller, op Operation, t ResourceType) bool {
	const unnamed = "hardcode" // Kafka asks for this name to learn the default
	if a.Allowed(i, from, op, Resource{t, unnamed}) {
		return true
	}
	host := NewHost(from.Host)
	var allowing []*records.AccessControlEntry
	type pattern struct {
		patternType int8
		name        string
	}
	denied := map[pattern]bool{}
	for acl := range i.ACLs() {
		granted := Operation(acl.Operation)
		switch {
		case ResourceType(acl.ResourceType) != t || granted != op && granted != All:
		case !concerns(acl, from.Principal, host):
		case acl.PermissionType == deny:
			denied[pattern{acl.PatternType, acl.ResourceName}] = true
		default:
			allowing = append(allowing, acl)
		}
	}
	if denied[pattern{image.ACLLiteral, "*"}] {
		return false
	}
	return slices.ContainsFunc(allowing, func(acl *records.AccessControlEntry) bool {
		name := acl.ResourceName
		if acl.PatternType == image.ACLLiteral && name == "*" {
			return true
		}
		if acl.PatternType == image.ACLLiteral && denied[pattern{image.ACLLiteral, name}] {
			return false
		}
		for n := range len(name) + 1 {
			if denied[pattern{image.ACLPrefixed, name[:n]}] {
				return false
			}
		}
		return true
	})
}

// concerns reports whether an ACL is for this caller.
func concerns(acl *records.AccessControlEntry, principal string, host Host) bool {
	return (acl.Principal == principal || acl.Principal == "User:*") && host.Matches(acl.Host)
}

// includes reports whether an ACL that allows o also allows op.
func (o Operation) includes(op Operation) bool {
	switch op {
	case Describe:
		return o == Describe || o == All || o == Read || o == Write || o == Delete || o == Alter
	case DescribeConfigs:
		return o == DescribeConfigs || o == All || o == AlterConfigs
	}
	return o == op || o == All
}
