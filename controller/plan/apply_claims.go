package plan

// This file decides who owns the objects of an Apply. A topic, a SCRAM user and a quota entity have one owner at most. An ACL can
// have several (apply_acls.go). An owner prevents accidents only: the caller's permissions still decide what it may change.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/owners"
	"yakt/records"
)

// permissionCheck reports whether the caller has a permission.
type permissionCheck func(access.Operation, access.Resource) bool

// ledger has the claims of one kind that the owner of an apply has before and after it. Without an owner, both are empty.
type ledger struct {
	image *image.Image
	kind  stored.ClaimKind
	owner string

	before stored.Claims
	// after starts empty. So a claim ends unless its object is listed or kept, which drops those of deleted objects too.
	after stored.Claims
	// taken has the objects that pass from other owners to this one.
	taken []records.UUID
	// others has the objects of the other owners. It is nil until an object is not the owner's own.
	others map[records.UUID]string
}

func newLedger(img *image.Image, kind stored.ClaimKind, owner string) *ledger {
	before := owners.ClaimsOf(img, kind, owner)
	return &ledger{image: img, kind: kind, owner: owner, before: before, after: make(stored.Claims, len(before))}
}

// owns reports whether the owner has listed an object before.
func (l *ledger) owns(id records.UUID) bool {
	_, isClaimed := l.before[id]
	return isClaimed
}

// otherOwner returns somebody else who has listed an object, or "".
func (l *ledger) otherOwner(id records.UUID) string {
	if l.others == nil {
		l.others = owners.Others(l.image, l.kind, l.owner)
	}
	return l.others[id]
}

// keep leaves the claim on an object that is not listed as it is.
func (l *ledger) keep(id records.UUID) { l.after[id] = l.before[id] }

// records returns the records that store the claims.
func (l *ledger) records() []records.Record {
	if l.owner == "" {
		return nil
	}
	return append(owners.Store(l.image, l.kind, l.owner, l.after), owners.Release(l.image, l.kind, l.taken, l.owner)...)
}

// listing is a listed topic, user or quota entity.
type listing struct {
	id records.UUID
	// parts has the sorted configs, mechanisms or quotas that the owner is to have.
	parts []string
	// toOwn is what a caller needs to change the owner. Otherwise any reader could hand an object to the next prune.
	toOwn access.Permission
}

// claim gives a listed object to the owner, and reports its change, which has all fields but the owner so far.
func (a *applier) claim(l *ledger, listed listing, change ObjectChange) {
	differs := len(change.Fields) > 0
	isAdopted := change.Action == Update && !l.owns(listed.id)
	other := ""
	if isAdopted && (differs || l.owner != "") {
		other = l.otherOwner(listed.id)
	}
	if other != "" && !a.op.TakeOver {
		a.refuse(change.Object, l.refuseForeign(other))
	}
	if l.owner == "" {
		a.report(change)
		return
	}

	l.after[listed.id] = listed.parts
	valueChanges := len(change.Fields)
	switch {
	case other != "":
		l.taken = append(l.taken, listed.id)
		change.set(ownerField, &other, &l.owner)
	case isAdopted:
		change.set(ownerField, nil, &l.owner)
	case change.Action == Update:
		l.noteChangedParts(&change, l.before[listed.id], listed.parts)
	}
	change.AdoptsDifferent = isAdopted && differs
	a.witness(l.owns(listed.id), l.before[listed.id], other)

	if len(change.Fields) > valueChanges {
		a.refuse(change.Object, a.view.needs(listed.toOwn.Operation, listed.toOwn.Resource))
	}
	a.report(change)
}

// refuseForeign refuses an object that belongs to somebody else.
func (l *ledger) refuseForeign(other string) *Refusal {
	if l.owner == "" {
		return refuse(kerr.PolicyViolation, "It belongs to the owner %s; change it in that owner's files, or add --owner %[1]s.", other)
	}
	return refuse(kerr.PolicyViolation, "It belongs to the owner %s; remove it from one of the two inputs, or add --take-over.", other)
}

// noteChangedParts adds the parts that the owner begins or ceases to list although their values stay. That is a change too, because
// it decides what a later apply removes.
func (l *ledger) noteChangedParts(change *ObjectChange, before, after []string) {
	valueStays := func(part string) bool {
		return !slices.ContainsFunc(change.Fields, func(field ConfigDiff) bool { return field.Name == part })
	}
	for _, part := range after {
		if !slices.Contains(before, part) && valueStays(part) {
			change.set(ownerField+" of "+part, nil, &l.owner)
		}
	}
	for _, part := range before {
		if !slices.Contains(after, part) && valueStays(part) {
			change.set(ownerField+" of "+part, &l.owner, nil)
		}
	}
}

// release ends the owner's claim on a listed object, if there is one, and reports the change.
func (a *applier) release(l *ledger, listed listing, change ObjectChange) {
	a.witness(change.key(), "released", l.owns(listed.id))
	if l.owns(listed.id) {
		change.set(ownerField, &l.owner, nil)
		a.refuse(change.Object, a.view.needs(listed.toOwn.Operation, listed.toOwn.Resource))
	}
	a.report(change)
}

// noteLeftover says that one of the owner's objects stays although it is not listed.
func (a *applier) noteLeftover(o Object) {
	if a.op.Prune {
		a.note(o, "stays, because an input without objects prunes nothing")
		return
	}
	a.note(o, "is no longer listed, and stays until an apply with --prune")
}

// WithEndedClaims appends to some records those that end the ownership of the users and quota entities which they delete. One that is
// created again by hand would otherwise fall to the owner's next prune. Topics and ACLs need none, because they return with new ids.
func (v *View) WithEndedClaims(recs []records.Record) []records.Record {
	if !slices.ContainsFunc(recs, removesUserOrQuota) || !stored.ClaimPages.Any(v.Image) {
		return recs
	}

	after := v.afterRecords(recs)
	var users, entities []records.UUID
	for _, r := range recs {
		switch r := r.(type) {
		case *records.RemoveUserScramCredential:
			if len(after.mechanismsOf(r.Name)) == 0 {
				users = append(users, owners.UserID(r.Name))
			}
		case *records.ClientQuota:
			if _, remains := after.Image.Quota(r.Entity...); !remains {
				entities = append(entities, owners.QuotaID(r.Entity))
			}
		}
	}
	return slices.Concat(recs, owners.Release(v.Image, stored.UserClaims, users, ""), owners.Release(v.Image, stored.QuotaClaims, entities, ""))
}

func removesUserOrQuota(r records.Record) bool {
	quota, isQuota := r.(*records.ClientQuota)
	return RemovesCredential(r) || isQuota && quota.Remove
}
