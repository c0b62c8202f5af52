package risks

// This file judges the creation and the deletion of ACLs. An ACL changes the access of its own principal. It changes that of
// all others only as the first or the last ACL on a resource, because a resource without any follows a default.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/internal/lint"
	"yakt/records"
)

const (
	// DenialAdded says that a new ACL denies a principal something.
	DenialAdded Code = "DENIAL_ADDED"
	// DenialRemoved says that a principal can gain access, because an ACL that denies it is deleted.
	DenialRemoved Code = "DENIAL_REMOVED"
	// GrantRemoved says that a principal can lose access, because an ACL that allows it is deleted.
	GrantRemoved Code = "GRANT_REMOVED"
	// FirstACL says that a resource gets its first ACL, which ends a default that allows everybody.
	FirstACL Code = "FIRST_ACL"
	// LastACL says that a resource loses its last ACL, so that the default can open it to everybody.
	LastACL Code = "LAST_ACL"
	// ACLWithoutEffect says that a new ACL can never match, or that it denies a super user.
	ACLWithoutEffect Code = "ACL_WITHOUT_EFFECT"
	// ACLOverridden says that another ACL still denies what the change allows, or still allows what it revokes.
	ACLOverridden Code = "ACL_OVERRIDDEN"
	// AmbiguousName says that the name of a new user, or one in a new ACL, probably does not mean what its author thinks.
	AmbiguousName Code = "AMBIGUOUS_NAME"
)

const (
	// anyPrincipal is the principal that stands for all others.
	anyPrincipal = "User:*"
	// aclWildcard stands for all resources as a literal name, and for all addresses as a host.
	aclWildcard = "*"
	// unnamed is part of no name in an ACL, because it is not valid UTF-8.
	unnamed = "\xff"
	// maxACLRisks limits the risks with the same code. One request can change 10,000 ACLs.
	maxACLRisks = 100
	// maxACLsCompared limits the ACLs of a change that are each compared with all others on their resource.
	maxACLsCompared = 500
)

// An ACLChange creates or deletes ACLs in one step.
type ACLChange struct {
	// Created has the ACLs that do not exist yet, and Deleted has stored ones.
	Created, Deleted []*records.AccessControlEntry
	// Before and After are the metadata without and with the change.
	Before, After *image.Image
	// Security is nil if the caller may not see the stored ACLs. The images are then not read.
	Security *Security
}

// Risks returns who can lose or gain access, and which ACLs will not do what they seem to.
func (c ACLChange) Risks() []Risk {
	var search *bypassSearch
	if c.Security != nil {
		search = c.Security.searchBypasses(c.After)
	}

	var found []Risk
	for _, acl := range c.Created {
		found = append(found, c.creationRisks(acl, search)...)
	}
	for _, acl := range c.Deleted {
		found = append(found, aclDeletionRisk(acl))
		if search != nil && !denies(acl) {
			found = append(found, c.Security.bypassWarnings(search.find(acl), acl)...)
		}
	}
	if c.Security != nil {
		found = slices.Concat(found, c.firstACLRisks(), c.lockouts(), c.lastACLRisks(), c.overrides(), c.newBypasses(search))
		found = append(found, c.Security.generalWarnings(search)...)
	}
	return firstOfEachCode(found, maxACLRisks)
}

// creationRisks returns what follows from a new ACL. search is nil if the stored ACLs are unknown.
func (c ACLChange) creationRisks(acl *records.AccessControlEntry, search *bypassSearch) []Risk {
	var doubts []Risk
	for _, slip := range lint.ACL(acl) {
		doubts = append(doubts, warning(ACLWithoutEffect, "%s", slip))
	}
	for _, ambiguity := range lint.Ambiguities(acl) {
		doubts = append(doubts, warning(AmbiguousName, "%s", ambiguity))
	}
	if !denies(acl) {
		return doubts
	}

	if c.Security != nil && c.Security.showsSuperUser(acl.Principal) {
		doubts = append(doubts, warning(ACLWithoutEffect, "%s is in the controller's super.users, and no denial applies to a super user",
			principalOf(acl)))
	}
	// Nobody may conclude from the preview that a resource is protected when it is not.
	if len(doubts) > 0 {
		return append(doubts, danger(DenialAdded, "a denial wins over every other ACL, but the one for %s on %s may deny nothing",
			principalOf(acl), resourcesOf(acl)))
	}
	if search == nil {
		return []Risk{c.denialRisk(acl, possibleBypasses(acl))}
	}

	bypasses := search.find(acl)
	var exceptions []string
	if slices.ContainsFunc(bypasses, func(b bypass) bool { return !b.isPartial }) {
		exceptions = []string{"a permission on the cluster wins over that"}
	} else if search.gaveUp() {
		exceptions = possibleBypasses(acl)
	}
	if len(c.Security.BrokersWithoutAuthorizer) > 0 {
		exceptions = append(exceptions, "a broker without an authorizer does not enforce that")
	}
	return append([]Risk{c.denialRisk(acl, exceptions)}, c.Security.bypassWarnings(bypasses, acl)...)
}

// possibleBypasses returns the exceptions to a denial that a search would have to rule out.
func possibleBypasses(acl *records.AccessControlEntry) (exceptions []string) {
	for _, kind := range bypassKindsOf(acl) {
		if !kind.isPartial {
			exceptions = append(exceptions, fmt.Sprintf("%v on the cluster wins over that", kind.onCluster))
		}
		if kind.operation == access.Delete {
			exceptions = append(exceptions, protectionAdvice(acl))
		}
	}
	return exceptions
}

// denialRisk describes a denial that can match. It promises a loss of access only if there is no way around the denial.
func (c ACLChange) denialRisk(acl *records.AccessControlEntry, exceptions []string) Risk {
	op := access.Operation(acl.Operation)
	target := resourcesOf(acl)
	if acl.Host != aclWildcard {
		target += " from the host " + acl.Host
	}
	if exceptions = append(exceptions, otherWaysAround(acl)...); len(exceptions) > 0 {
		return danger(DenialAdded, "%s is denied %s on %s, but %s", principalOf(acl), nameOrNumber(op), target, strings.Join(exceptions, "; "))
	}

	if op != access.All {
		target += " for " + nameOrNumber(op)
	}
	if acl.Principal == anyPrincipal || c.Security == nil || !c.Security.SeesSettings {
		target += "; super users are exempt"
	}
	return danger(DenialAdded, "a denial wins over every other ACL, so %s loses access to %s", principalOf(acl), target)
}

// aclDeletionRisk says what the principal of an ACL can lose or gain without it.
func aclDeletionRisk(acl *records.AccessControlEntry) Risk {
	switch {
	case denies(acl):
		return danger(DenialRemoved, "%s can gain access that is denied now", principalOf(acl))
	case isOnCluster(acl):
		return danger(GrantRemoved, "%s can lose access to the cluster; if that is a broker or you, it may take a super user to restore it",
			principalOf(acl))
	}
	return danger(GrantRemoved, "%s can lose access", principalOf(acl))
}

// firstACLRisks finds the resources for which the default ends. The controller's own default does not excuse any of them,
// because each broker decides with its own.
func (c ACLChange) firstACLRisks() (found []Risk) {
	staysOpen := map[access.Resource]bool{}
	for _, acl := range c.Created {
		isForAll := acl.Principal == anyPrincipal && acl.Host == aclWildcard && access.Operation(acl.Operation) == access.All
		if isForAll && !denies(acl) {
			staysOpen[sampleResource(acl)] = true
		}
	}

	for _, acl := range c.Created {
		if resource := sampleResource(acl); staysOpen[resource] || hasACL(c.Before, resource) {
			continue
		}
		victims := "all other users, operations and hosts"
		if isOnCluster(acl) {
			victims = "all other users except super users, including you and the brokers, which then halt"
		} else if access.ResourceType(acl.ResourceType) == access.TopicType {
			victims += "; CREATE and DELETE on the cluster, by an ACL or by that default, still cover every topic"
		}
		found = append(found, danger(FirstACL, "this is the first ACL on %s; if allow.everyone.if.no.acl.found=true is set, it locks out %s",
			resourcesOf(acl), victims))
	}
	return found
}

// lastACLRisks finds the resources that return to the default.
func (c ACLChange) lastACLRisks() (found []Risk) {
	for _, acl := range c.Deleted {
		resource := sampleResource(acl)
		if isOnCluster(acl) {
			resource = access.Cluster // Even a prefix matches no other.
		}
		if hasACL(c.After, resource) {
			continue
		}

		opened := "it"
		if strings.HasSuffix(resource.Name, unnamed) {
			opened = "those without another ACL"
		} else if resource == access.Cluster {
			opened = "it, and may create and delete any topic"
		}
		const opens = "this deletes the last ACL on %s; %s allow.everyone.if.no.acl.found=true is set, everybody gains full access to %s"
		switch {
		case !c.Security.SeesSettings:
			found = append(found, warning(LastACL, opens, resourcesOf(acl), "if", opened))
		case c.Security.Authorizer.Allowed(c.After, access.Caller{}, access.Describe, resource):
			found = append(found, warning(LastACL, opens, resourcesOf(acl), "because", opened))
		default:
			found = append(found, Unchecked("whether the brokers, like the controller, deny access to what is left without ACLs",
				"they do not report their default"))
		}
	}
	return found
}

// overrides finds the ACLs whose creation or deletion does not have its effect, because another ACL decides.
func (c ACLChange) overrides() (found []Risk) {
	if len(c.Created)+len(c.Deleted) > maxACLsCompared {
		return []Risk{Unchecked("whether other ACLs override the change", fmt.Sprintf("it has more than %d ACLs", maxACLsCompared))}
	}

	for _, acl := range c.Created {
		found = append(found, c.override(acl, !denies(acl))...)
	}
	for _, acl := range c.Deleted {
		found = append(found, c.override(acl, denies(acl))...)
	}
	return found
}

// override returns a risk for the first operation of an ACL about which another ACL decides otherwise than the change means to.
func (c ACLChange) override(acl *records.AccessControlEntry, meantToAllow bool) []Risk {
	authorizer := c.Security.visibleAuthorizer()
	client := access.Caller{Principal: acl.Principal, Host: firstHost(acl.Host)}
	resource := sampleResource(acl)
	operations := operationsOf(acl)
	if meantToAllow && access.NeedsDescribe(access.Operation(acl.Operation), resource.Type) {
		operations = append(operations, access.Describe)
	}

	for _, op := range operations {
		verdict := authorizer.Permits(c.After, client, op, resource)
		if verdict.Basis != access.ByACL || verdict.Allowed == meantToAllow || verdict.Substitute.Resource == access.Cluster {
			continue // The search for bypasses reports the cluster's permission.
		}
		outcome := "denied"
		if verdict.Allowed {
			outcome = "allowed"
		}
		return []Risk{warning(ACLOverridden, "%s is still %s %s on %s, by the ACL %s",
			principalOf(acl), outcome, nameOrNumber(op), resourcesOf(acl), DescribeACL(verdict.ACL))}
	}
	return nil
}

// operationsOf returns the operation of an ACL. ALL is followed by each of the others, because an ACL for one of those does not
// count in a decision about ALL.
func operationsOf(acl *records.AccessControlEntry) []access.Operation {
	operations := []access.Operation{access.Operation(acl.Operation)}
	if operations[0] == access.All {
		for op := access.Read; op.Valid(); op++ {
			operations = append(operations, op)
		}
	}
	return operations
}

// sampleResource returns a resource that stands for the whole pattern of an ACL. Another ACL applies to it only if it
// applies to all resources of that pattern.
func sampleResource(acl *records.AccessControlEntry) access.Resource {
	resource := access.Resource{Type: access.ResourceType(acl.ResourceType), Name: acl.ResourceName}
	if acl.PatternType == image.ACLPrefixed {
		resource.Name += unnamed
	} else if acl.ResourceName == aclWildcard {
		resource.Name = unnamed
	}
	return resource
}

func hasACL(img *image.Image, resource access.Resource) bool {
	for range img.MatchingACLs(int8(resource.Type), resource.Name) {
		return true
	}
	return false
}

func denies(acl *records.AccessControlEntry) bool {
	return kmsg.ACLPermissionType(acl.PermissionType) == kmsg.ACLPermissionTypeDeny
}

func isOnCluster(acl *records.AccessControlEntry) bool {
	return access.ResourceType(acl.ResourceType) == access.ClusterType
}
