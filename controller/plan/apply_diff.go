package plan

// This file has the result of an Apply: what it changes, what it leaves alone, and what it refuses.

import (
	"fmt"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/printed"
)

// A Diff has only objects that the caller may describe, and no secret.
type Diff struct {
	// Fingerprint identifies the request and the state of its objects. It is empty if any is refused.
	Fingerprint string
	Changes     []ObjectChange
	// Unchanged counts the listed objects that stay as they are.
	Unchanged int
	Notes     []ObjectNote
	// Refused has the first objects that keep the apply from being made, and NumRefused counts all.
	Refused    []ObjectRefusal
	NumRefused int
	// OwnedTopics counts the owner's topics before the apply.
	OwnedTopics int
}

// ObjectKind is the type of an Object.
type ObjectKind string

// A principal stands for its ACLs.
const (
	TopicKind     ObjectKind = "topic"
	UserKind      ObjectKind = "user"
	PrincipalKind ObjectKind = "principal"
	QuotaKind     ObjectKind = "quota"
)

// An Object is a listed object, or one that the owner has listed before.
type Object struct {
	Kind ObjectKind
	Name string
	// Entity replaces the name of quotas. Its parts are sorted by type.
	Entity []records.QuotaEntity
}

// key identifies an object among those of its kind.
func (o Object) key() string { return o.Name + image.QuotaKey(o.Entity) }

// Action says what happens to an object.
type Action string

// These are all actions.
const (
	Create Action = "create"
	Update Action = "update"
	Delete Action = "delete"
)

// The names of the fields that are no config, quota or mechanism.
const (
	partitionsField = "numPartitions"
	factorField     = "replicationFactor"
	ownerField      = "owner"
)

// An ObjectChange says what happens to one object.
type ObjectChange struct {
	Object
	Action Action
	// Fields has the values that change, for people.
	Fields []ConfigDiff
	// AdoptsDifferent says that the owner changes an object which it has not listed before.
	AdoptsDifferent bool

	// The other fields have the change in the form in which risks judge it. Only those of the object's kind are set.

	Topic TopicChange
	// Factor is the number of replicas of a new topic, or the goal of an existing one. It is 0 if that stays.
	Factor int
	User   UserChange
	// Quotas has the quotas to set. A nil value removes one.
	Quotas                 map[string]*float64
	AddedACLs, RemovedACLs []*records.AccessControlEntry
}

// set notes the change of a field. Nil means that it is not set.
func (c *ObjectChange) set(name string, before, after *string) {
	c.Fields = append(c.Fields, ConfigDiff{Name: name, Before: before, After: after})
}

// An ObjectNote says what stays although it is not listed, or what could not be compared.
type ObjectNote struct {
	Object
	Message string
	// ACLs has the ACLs that stay.
	ACLs []*records.AccessControlEntry
}

// An ObjectRefusal says why an object keeps the apply from being made.
type ObjectRefusal struct {
	Object
	*Refusal
}

// maxListedRefusals limits the refused objects that a diff names. One missing permission can refuse all.
const maxListedRefusals = 100

// summaryOfRefusals returns the first refusal, with its object and the number of the others.
func (d *Diff) summaryOfRefusals() *Refusal {
	first := d.Refused[0]
	subject := fmt.Sprintf("the %s %.300q", first.Kind, first.Name)
	if first.Kind == QuotaKind {
		subject = "a quota"
	}
	if d.NumRefused > 1 {
		subject += " " + printed.AndMore(d.NumRefused-1)
	}
	return refuse(first.Err, "Nothing was changed, because of %s. %s", subject, first.Message)
}

// refuse adds a refusal to the diff, and reports whether there is one.
func (a *applier) refuse(o Object, refusal *Refusal) bool {
	if refusal == nil {
		return false
	}
	a.diff.NumRefused++
	if len(a.diff.Refused) < maxListedRefusals {
		a.diff.Refused = append(a.diff.Refused, ObjectRefusal{o, refusal})
	}
	return true
}

func (a *applier) note(o Object, format string, args ...any) {
	a.diff.Notes = append(a.diff.Notes, ObjectNote{Object: o, Message: fmt.Sprintf(format, args...)})
}

// report adds the change of a listed object to the diff, or counts the object as unchanged.
func (a *applier) report(c ObjectChange) {
	if c.Action == Update && len(c.Fields)+len(c.AddedACLs)+len(c.RemovedACLs) == 0 {
		a.diff.Unchanged++
		return
	}
	a.diff.Changes = append(a.diff.Changes, c)
}

// fieldText returns a value for a field of a change.
func fieldText(value any) *string { return new(fmt.Sprint(value)) }

// lookUp returns the value of a key, or nil.
func lookUp[V any](values map[string]V, key string) *V {
	if value, isSet := values[key]; isSet {
		return &value
	}
	return nil
}
