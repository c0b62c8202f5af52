package plan

// This file compares the ACLs of an Apply, principal by principal. Several owners can list one ACL, which then stays until the last
// of them drops it.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
	"yakt/records/text/printed"
)

// PrincipalSpec has the ACLs that a principal is to have.
type PrincipalSpec struct {
	Principal string
	// ACLs all have that principal. They may be repeated.
	ACLs []kmsg.CreateACLsRequestCreation
	// Unmanaged ends the ownership, and leaves the ACLs as they are.
	Unmanaged bool
}

func (s PrincipalSpec) object() Object { return Object{Kind: PrincipalKind, Name: s.Principal} }

// planACLs returns the records that create and delete ACLs.
func (a *applier) planACLs() []records.Record {
	firstChange := len(a.diff.Changes)
	isListed := map[string]bool{}
	for _, spec := range sortedSpecs(a, a.op.Principals) {
		isListed[spec.Principal] = true
		if !a.refuse(spec.object(), a.view.needs(access.Describe, access.Cluster)) {
			a.planPrincipal(spec, Update)
		}
	}
	a.prunePrincipals(isListed)

	var added, removed []*records.AccessControlEntry
	for _, change := range a.diff.Changes[firstChange:] {
		added = append(added, change.AddedACLs...)
		removed = append(removed, change.RemovedACLs...)
	}
	return aclRecordsInSafeOrder(added, removed)
}

// planPrincipal creates the listed ACLs of a principal, and deletes those that only the owner's earlier list has.
func (a *applier) planPrincipal(spec PrincipalSpec, action Action) {
	v := a.view
	change := ObjectChange{Object: spec.object(), Action: action}
	// exists has each listed ACL, and says whether it is stored.
	exists := make(map[aclContent]bool, len(spec.ACLs))
	for i := range spec.ACLs {
		exists[requestedACLContent(&spec.ACLs[i])] = false
	}
	a.witness(spec.Principal)

	var adopted, released int
	var shared, foreign []*records.AccessControlEntry
	hadACLs := false
	for acl := range v.Image.ACLsOfPrincipal(spec.Principal) {
		hadACLs = true
		content := storedACLContent(acl)
		_, isListed := exists[content]
		isOwn := a.acls.owns(acl.ID)
		a.state.Write(acl.ID[:])

		switch {
		case spec.Unmanaged && isOwn:
			released++
		case spec.Unmanaged:
		case isListed:
			exists[content] = true
			a.acls.after[acl.ID] = nil
			if !isOwn && a.op.Owner != "" {
				adopted++
			}
		case !isOwn:
			foreign = append(foreign, acl)
		case a.acls.otherOwner(acl.ID) != "":
			released++
			shared = append(shared, acl)
		default:
			change.RemovedACLs = append(change.RemovedACLs, acl)
			a.witness(acl.ID, "removed")
		}
	}
	a.witness(adopted, released)

	if !spec.Unmanaged && a.refuse(change.Object, a.addMissingACLs(&change, spec, exists)) {
		return
	}
	if !hadACLs && len(change.AddedACLs) > 0 {
		change.Action = Create
	}
	if len(shared)+len(foreign) > 0 {
		change.Action = Update
	}
	if adopted > 0 {
		change.set(ownerField+" of "+printed.Amount(adopted, "ACL"), nil, &a.op.Owner)
	}
	if released > 0 {
		change.set(ownerField+" of "+printed.Amount(released, "ACL"), &a.op.Owner, nil)
	}
	a.noteACLs(change.Object, "keeps the ACLs that another owner lists too", shared)
	a.noteACLs(change.Object, "keeps the ACLs that somebody else has created", foreign)

	if len(change.Fields)+len(change.AddedACLs)+len(change.RemovedACLs) > 0 {
		a.refuse(change.Object, v.needs(toOwnAccess.Operation, toOwnAccess.Resource))
	}
	if len(change.RemovedACLs) > 0 && v.Settings.Authorizer == nil {
		a.refuse(change.Object, noAuthorizer())
	}
	a.report(change)
}

// addMissingACLs adds the listed ACLs that do not exist to a change.
func (a *applier) addMissingACLs(change *ObjectChange, spec PrincipalSpec, exists map[aclContent]bool) *Refusal {
	for i := range spec.ACLs {
		creation := &spec.ACLs[i]
		content := requestedACLContent(creation)
		if exists[content] {
			continue
		}
		if refusal := a.view.checkACL(creation); refusal != nil {
			return refusal
		}

		exists[content] = true
		acl := a.view.newACL(creation)
		change.AddedACLs = append(change.AddedACLs, acl)
		a.acls.after[acl.ID] = nil
	}
	return nil
}

func (a *applier) noteACLs(o Object, message string, acls []*records.AccessControlEntry) {
	if len(acls) > 0 {
		a.diff.Notes = append(a.diff.Notes, ObjectNote{Object: o, Message: message, ACLs: acls})
	}
}

// prunePrincipals deletes the owner's ACLs of the principals that are not listed, if the apply prunes. Without that condition, the
// apply of one file would revoke the access that all the owner's other files grant.
func (a *applier) prunePrincipals(isListed map[string]bool) {
	leftovers := map[string][]records.UUID{}
	for id := range a.acls.before {
		if _, isSettled := a.acls.after[id]; isSettled {
			continue
		}
		if acl := a.view.Image.ACL(id); acl != nil && !isListed[acl.Principal] {
			leftovers[acl.Principal] = append(leftovers[acl.Principal], id)
		}
	}

	isVisible := a.view.allowed(access.Describe, access.Cluster)
	for _, principal := range slices.Sorted(maps.Keys(leftovers)) {
		leftover := PrincipalSpec{Principal: principal}
		if isVisible && a.prunes {
			a.planPrincipal(leftover, Delete)
			continue
		}
		for _, id := range leftovers[principal] {
			a.acls.keep(id)
		}
		if isVisible {
			a.noteLeftover(leftover.object())
		}
	}
}

// aclRecordsInSafeOrder returns the records of a change of ACLs. A broker applies them one by one, so the order is: new denials,
// new grants, old grants, old denials. Then no moment allows more than before or after, or denies what both allow.
//
// Among the grants, those for everybody come first and go last. With allow.everyone.if.no.acl.found, the first grant on a resource
// closes it to all others, and only such a grant keeps it open.
func aclRecordsInSafeOrder(added, removed []*records.AccessControlEntry) (recs []records.Record) {
	const denial, grantToAll, grant = 0, 1, 2
	rank := func(acl *records.AccessControlEntry) int {
		switch {
		case kmsg.ACLPermissionType(acl.PermissionType) == kmsg.ACLPermissionTypeDeny:
			return denial
		case acl.Principal == access.AnyPrincipal:
			return grantToAll
		}
		return grant
	}
	byRank := func(x, y *records.AccessControlEntry) int { return cmp.Compare(rank(x), rank(y)) }
	slices.SortStableFunc(added, byRank)
	slices.SortStableFunc(removed, byRank)

	for _, acl := range added {
		recs = append(recs, acl)
	}
	for _, acl := range slices.Backward(removed) {
		recs = append(recs, &records.RemoveAccessControlEntry{ID: acl.ID})
	}
	return recs
}
