package access

// This file decides whether a caller may do an operation on a resource, by the rules of Kafka's StandardAuthorizer.
// Each ACL in the metadata allows or denies one operation, for a principal at a host, on the resources that match a
// pattern. A pattern is a literal name, the literal "*" for all names, or a prefix.

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

const (
	// deny is the permission type of an ACL that forbids something. The only other type allows.
	deny = int8(kmsg.ACLPermissionTypeDeny)
	// wildcard stands for all resources as the literal name in an ACL, and for all addresses as its host.
	wildcard = "*"
	// AnyPrincipal stands for all callers as the principal of an ACL.
	AnyPrincipal = "User:*"
)

// Authorizer decides by ACLs, as Kafka's StandardAuthorizer does. A nil Authorizer allows everything. It never
// changes, so any goroutine may use it.
type Authorizer struct {
	// superUsers has the principals that no ACL restricts.
	superUsers map[string]bool
	// allowIfNoACL opens each resource without any ACL to all callers. It is allow.everyone.if.no.acl.found.
	allowIfNoACL bool
}

// New returns an authorizer for the values of super.users and allow.everyone.if.no.acl.found. The
// first is a list of principals. As in Kafka, any other value than true turns the second off.
func New(superUsers, open string) (*Authorizer, error) {
	users, err := Principals(superUsers)
	if err != nil {
		return nil, err
	}

	a := &Authorizer{
		superUsers:   map[string]bool{},
		allowIfNoACL: strings.EqualFold(configs.Trim(open), "true"),
	}
	for _, user := range users {
		a.superUsers[user] = true
	}
	return a, nil
}

// Principals returns the entries of a list with semicolons, such as "User:admin;User:root". It skips empty ones.
func Principals(list string) (all []string, err error) {
	for name := range strings.SplitSeq(list, ";") {
		name = configs.Trim(name)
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

// Trusts reports whether the caller may do everything, in spite of any ACL. That holds for controllers and super
// users, and for everybody if there is no authorizer.
func (a *Authorizer) Trusts(from Caller) bool {
	return a == nil || from.Internal || a.superUsers[from.Principal]
}

// A Basis is what a decision rests on.
type Basis int8

const (
	// ByTrust means that the caller needs no ACL; see [Authorizer.Trusts].
	ByTrust Basis = iota + 1
	// ByDefault means that the resource has no ACL at all, so allow.everyone.if.no.acl.found decides.
	ByDefault
	// ByACL means that an ACL allows or denies the operation.
	ByACL
	// ByOmission means that the resource has ACLs, but none for this caller and operation.
	ByOmission
	// ByOwnership means that the request is about the caller's own delegation tokens. Only a [Verdict] has this basis.
	ByOwnership
)

// A Decision says whether an operation is allowed, and why.
type Decision struct {
	Allowed bool
	Basis   Basis
	// ACL is one of the ACLs that decide, if the basis is ByACL. Callers must not modify it.
	ACL *records.AccessControlEntry
}

// Allowed reports whether the caller may do an operation on a resource.
func (a *Authorizer) Allowed(i *image.Image, from Caller, op Operation, on Resource) bool {
	return a.Decide(i, from, op, on).Allowed
}

// Decide is Allowed with the reason. An ACL that denies the operation wins over those that allow it.
func (a *Authorizer) Decide(i *image.Image, from Caller, op Operation, on Resource) Decision {
	if a.Trusts(from) {
		return Decision{Allowed: true, Basis: ByTrust}
	}

	host := NewHost(from.Host)
	resourceHasACL := false
	var allowing *records.AccessControlEntry
	for acl := range from.aclsIn(i).MatchingACLs(int8(on.Type), on.Name) {
		// Even an ACL for another caller ends the default for resources without ACLs.
		resourceHasACL = true
		if !concerns(acl, from.Principal, host) {
			continue
		}

		// A denial implies no other denial: a caller that must not READ may still be allowed to DESCRIBE.
		granted := Operation(acl.Operation)
		if acl.PermissionType == deny && granted.standsFor(op) {
			return Decision{Basis: ByACL, ACL: acl}
		}
		if acl.PermissionType != deny && allowing == nil && granted.includes(op) {
			allowing = acl
		}
	}

	switch {
	case !resourceHasACL:
		return Decision{Allowed: a.allowIfNoACL, Basis: ByDefault}
	case allowing == nil:
		return Decision{Basis: ByOmission}
	}
	return Decision{Allowed: true, Basis: ByACL, ACL: allowing}
}

// decideOnAny decides whether the caller may do an operation on at least one resource of a type, with the reason if it
// may. Unlike in Allowed, no operation includes another one.
func (a *Authorizer) decideOnAny(i *image.Image, from Caller, op Operation, t ResourceType) Decision {
	// Kafka asks for a resource with this name to learn the default, which applies where no ACL names a resource.
	const unnamed = "hardcode"
	if decision := a.Decide(i, from, op, Resource{Type: t, Name: unnamed}); decision.Allowed {
		return decision
	}

	host := NewHost(from.Host)
	var allowing []*records.AccessControlEntry
	denied := deniedPatterns{}
	for acl := range from.aclsIn(i).ACLs() {
		relevant := ResourceType(acl.ResourceType) == t && Operation(acl.Operation).standsFor(op)
		if !relevant || !concerns(acl, from.Principal, host) {
			continue
		}
		if acl.PermissionType == deny {
			denied[pattern{acl.PatternType, acl.ResourceName}] = true
		} else {
			allowing = append(allowing, acl)
		}
	}

	// One ACL that allows the operation is enough, unless a denial takes back all that it allows.
	for _, acl := range allowing {
		if !denied.overrule(acl) {
			return Decision{Allowed: true, Basis: ByACL, ACL: acl}
		}
	}
	return Decision{}
}

// pattern is the part of an ACL that selects resources by their names.
type pattern struct {
	// patternType is image.ACLLiteral or image.ACLPrefixed.
	patternType int8
	name        string
}

// deniedPatterns has the patterns of the ACLs that deny a caller some operation.
type deniedPatterns map[pattern]bool

// overrule reports whether a denial covers all the resources that an allowing ACL covers.
func (denied deniedPatterns) overrule(allowing *records.AccessControlEntry) bool {
	if denied[pattern{image.ACLLiteral, wildcard}] {
		return true
	}

	name := allowing.ResourceName
	if allowing.PatternType == image.ACLLiteral {
		// Only the denial of all names, which is ruled out above, takes back the permission for all names.
		if name == wildcard {
			return false
		}
		if denied[pattern{image.ACLLiteral, name}] {
			return true
		}
	}

	// A denied prefix covers each name, and each longer prefix, that begins with it.
	for length := range len(name) + 1 {
		if denied[pattern{image.ACLPrefixed, name[:length]}] {
			return true
		}
	}
	return false
}

// concerns reports whether an ACL is for the caller with this principal and this address.
func concerns(acl *records.AccessControlEntry, principal string, host Host) bool {
	return IsFor(acl, principal) && host.IsCoveredBy(acl)
}

// IsFor reports whether an ACL applies to a principal, by its name or as one for everybody.
func IsFor(acl *records.AccessControlEntry, principal string) bool {
	return acl.Principal == principal || acl.Principal == AnyPrincipal
}

// standsFor reports whether the operation of an ACL is exactly op, or ALL.
func (o Operation) standsFor(op Operation) bool { return o == op || o == All }

// includes reports whether an ACL that allows o also allows op. Whoever may use or change something may describe it.
func (o Operation) includes(op Operation) bool {
	if o.standsFor(op) {
		return true
	}

	switch o {
	case Read, Write, Delete, Alter:
		return op == Describe
	case AlterConfigs:
		return op == DescribeConfigs
	}
	return false
}
