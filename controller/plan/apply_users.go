package plan

// This file compares the SCRAM users of an Apply.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored/owners"
	"yakt/records"
)

// UserSpec is the state that a SCRAM user is to have.
type UserSpec struct {
	Name string
	// Mechanisms are sorted.
	Mechanisms []int8
	// Salted has the password for some of the mechanisms. It equals the stored one only if it has the same salt.
	Salted []kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	// Unmanaged ends the ownership, and leaves the user as it is.
	Unmanaged bool
}

func (s UserSpec) object() Object { return Object{Kind: UserKind, Name: s.Name} }

// These stand for passwords in a diff.
var (
	storedPassword = new("(password)")
	newPassword    = new("(new password)")
)

// toOwnAccess is what a caller needs to change the owner of a user or an ACL.
var toOwnAccess = access.Permission{Operation: access.Alter, Resource: access.Cluster}

// planUsers returns the records that change credentials, or the refusal of all.
func (a *applier) planUsers() (recs []records.Record, _ *Refusal) {
	isListed := map[string]bool{}
	for _, spec := range sortedSpecs(a, a.op.Users) {
		isListed[spec.Name] = true
		recs = append(recs, a.planUser(spec)...)
	}
	recs = append(recs, a.pruneUsers(isListed)...)
	return recs, a.checkBrokersKeepUsers(recs)
}

func (a *applier) planUser(spec UserSpec) []records.Record {
	v := a.view
	if a.refuse(spec.object(), v.needs(access.Describe, access.Cluster)) {
		return nil
	}
	listed := listing{id: owners.UserID(spec.Name), toOwn: toOwnAccess}
	change := ObjectChange{Object: spec.object(), Action: Update, User: UserChange{Name: spec.Name}}
	if spec.Unmanaged {
		a.release(a.users, listed, change)
		return nil
	}

	existing := v.mechanismsOf(spec.Name)
	if len(existing) == 0 {
		change.Action = Create
	}
	a.witnessUser(spec.Name)
	for _, mechanism := range spec.Mechanisms {
		listed.parts = append(listed.parts, image.ScramMechanismName(mechanism))
		if a.refuse(change.Object, a.compareCredential(&change, spec, mechanism)) {
			return nil
		}
	}

	for _, mechanism := range existing {
		name := image.ScramMechanismName(mechanism)
		wasListed := slices.Contains(a.users.before[listed.id], name)
		switch {
		case slices.Contains(spec.Mechanisms, mechanism):
		case wasListed && a.prunes:
			change.deleteCredential(mechanism)
		case wasListed:
			listed.parts = append(listed.parts, name)
			a.note(change.Object, "keeps its password for %s, which is no longer listed, until an apply with --prune", name)
		default:
			a.note(change.Object, "keeps its password for %s, which somebody else has set", name)
		}
	}
	slices.Sort(listed.parts)

	a.claim(a.users, listed, change)
	return a.credentialRecords(change)
}

// witnessUser adds the salts of a user to the fingerprint. A new password comes with a new salt, and a salt confirms no guess.
func (a *applier) witnessUser(name string) {
	a.witness(name)
	for _, mechanism := range a.view.mechanismsOf(name) {
		credential, _ := a.view.Image.ScramCredential(name, mechanism)
		a.witness(mechanism, []byte(credential.Salt))
	}
}

// compareCredential adds the password of one mechanism to a change, unless the user has it already.
func (a *applier) compareCredential(change *ObjectChange, spec UserSpec, mechanism int8) *Refusal {
	v := a.view
	if refusal := checkScramUser(spec.Name, mechanism); refusal != nil {
		return refusal
	}
	name := image.ScramMechanismName(mechanism)
	exists := v.hasCredential(spec.Name, mechanism)
	at := slices.IndexFunc(spec.Salted, func(u kmsg.AlterUserSCRAMCredentialsRequestUpsertion) bool { return u.Mechanism == mechanism })
	hasPassword := at >= 0

	// Whether a password differs must not show to a caller that may not replace it, or a diff would be a way to guess passwords.
	if exists && !a.seesSecrets(access.Alter, access.Cluster) {
		a.note(change.Object, "its password for %s was not compared, because you lack ALTER on the cluster", name)
		if hasPassword {
			return v.needs(access.Alter, access.Cluster) // An apply must not pass over a password in silence.
		}
		return nil
	}

	switch {
	case !hasPassword && exists:
		return nil
	case !hasPassword && a.op.ComparesOnly:
		change.set(name, nil, newPassword)
		a.note(change.Object, "needs a password for %s in the apply", name)
		return nil
	case !hasPassword:
		if denied := v.needs(access.Alter, access.Cluster); denied != nil {
			return denied
		}
		return refuse(kerr.UnacceptableCredential, "The user has no password for %s yet, and the input has none; "+
			"add its Secret to the input, or pass the password in a file or a variable.", name)
	}

	upsertion := spec.Salted[at]
	upsertion.Name = spec.Name
	wanted, refusal := ScramCredential(&upsertion)
	if refusal != nil || v.Image.HasCredential(wanted) {
		return refusal
	}
	change.User.Set = append(change.User.Set, upsertion)
	if exists {
		change.set(name, storedPassword, newPassword)
	} else {
		change.set(name, nil, newPassword)
	}
	return nil
}

func (c *ObjectChange) deleteCredential(mechanism int8) {
	c.User.Delete = append(c.User.Delete, mechanism)
	c.set(image.ScramMechanismName(mechanism), storedPassword, nil)
}

func (a *applier) credentialRecords(change ObjectChange) []records.Record {
	if len(change.User.Set)+len(change.User.Delete) == 0 {
		return nil
	}
	recs, refusal := a.view.changeUser(change.User)
	a.refuse(change.Object, refusal)
	return recs
}

// pruneUsers returns the records that delete the owner's users which are not listed, if the apply prunes. A user loses all its
// credentials, or else it could still log in.
func (a *applier) pruneUsers(isListed map[string]bool) (recs []records.Record) {
	if len(a.users.before) == 0 {
		return nil
	}
	v := a.view
	isVisible := v.allowed(access.Describe, access.Cluster)

	previous := ""
	for credential := range v.Image.ScramCredentials() {
		name := credential.User
		isFirstOfUser := name != previous
		previous = name
		if !isFirstOfUser || isListed[name] || !a.users.owns(owners.UserID(name)) {
			continue
		}

		change := ObjectChange{Object: Object{Kind: UserKind, Name: name}, Action: Delete, User: UserChange{Name: name}}
		if !isVisible || !a.prunes {
			a.users.keep(owners.UserID(name))
			if isVisible {
				a.noteLeftover(change.Object)
			}
			continue
		}

		for _, mechanism := range v.mechanismsOf(name) {
			change.deleteCredential(mechanism)
		}
		a.witnessUser(name)
		a.report(change)
		recs = append(recs, a.credentialRecords(change)...)
	}
	return recs
}

// checkBrokersKeepUsers refuses to replace all users of a mechanism with others. A restarted broker would forget the new ones
// (KAFKA-20774). The writer splits such a request in two, which an apply must not be.
func (a *applier) checkBrokersKeepUsers(recs []records.Record) *Refusal {
	for _, mechanism := range scramMechanisms {
		ofMechanism := slices.DeleteFunc(slices.Clone(recs), func(r records.Record) bool { return mechanismIn(r) != mechanism })
		if slices.ContainsFunc(ofMechanism, RemovesCredential) && AddsToEmptyMechanism(a.view.Image, ofMechanism) {
			return refuse(kerr.PolicyViolation, "The apply replaces all users of %s with new ones, which a restarted broker can forget "+
				"(KAFKA-20774). Nothing was changed; apply without --prune first, and then with it.", image.ScramMechanismName(mechanism))
		}
	}
	return nil
}

// mechanismIn returns the mechanism of a record that sets or removes a credential.
func mechanismIn(r records.Record) int8 {
	if removal, isRemoval := r.(*records.RemoveUserScramCredential); isRemoval {
		return removal.Mechanism
	}
	return r.(*records.UserScramCredential).Mechanism
}
