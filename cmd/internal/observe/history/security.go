package history

// This file makes the events for ACLs, SCRAM credentials, delegation tokens and quotas. Events are kept for long and
// shown to many, so none of them has a password, a salt or anything that one derives from.

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// securityRecord adds the event for the current record of an operation, if it is of one of these kinds.
func (op *operation) securityRecord(r records.Record) {
	switch r := r.(type) {
	case *records.AccessControlEntry:
		op.add(events.Event{Type: events.ACLCreated, Values: aclValues(r, true)})
	case *records.RemoveAccessControlEntry:
		op.add(events.Event{Type: events.ACLDeleted, Values: aclValues(op.before().ACL(r.ID), false)})

	case *records.UserScramCredential:
		if !op.before().HasCredential(r) { // The controller repeats credentials for brokers that have loaded a snapshot.
			op.credential(r.Name, r.Mechanism, true)
		}
	case *records.RemoveUserScramCredential:
		op.credential(r.Name, r.Mechanism, false)

	case *records.DelegationToken:
		op.token(r.TokenID, r)
	case *records.RemoveDelegationToken:
		op.token(r.TokenID, nil)

	case *records.ClientQuota:
		op.quota(r)
	}
}

// aclValues returns the fields of an ACL: as the values after the event if it is created, and otherwise as those before.
func aclValues(acl *records.AccessControlEntry, created bool) []events.Value {
	fields := []struct{ name, text string }{
		{"permission", kmsg.ACLPermissionType(acl.PermissionType).String()},
		{"principal", acl.Principal},
		{"host", acl.Host},
		{"operation", kmsg.ACLOperation(acl.Operation).String()},
		{"resourceType", kmsg.ACLResourceType(acl.ResourceType).String()},
		{"resourceName", acl.ResourceName},
		{"patternType", kmsg.ACLResourcePatternType(acl.PatternType).String()},
	}

	var values []events.Value
	for _, field := range fields {
		if created {
			values = append(values, events.Value{Name: field.name, After: new(field.text)})
		} else {
			values = append(values, events.Value{Name: field.name, Before: new(field.text)})
		}
	}
	return values
}

// credential adds to a user's event that the credential of a SCRAM mechanism is set, or else removed.
func (op *operation) credential(user string, mechanism int8, isSet bool) {
	v := events.Value{Name: image.ScramMechanismName(mechanism), Secret: true}
	if _, wasSet := op.before().ScramCredential(user, mechanism); wasSet {
		v.Before = new("")
	}
	if isSet {
		v.After = new("")
	}
	op.collect(user, events.Event{Type: events.UserChanged, Name: user}, v)
}

// token adds an event if a delegation token is created or removed, or gets another expiry. after is nil for a removal.
// The event names the owner. It leaves out the token's id, because the token's password derives from that.
func (op *operation) token(id string, after *records.DelegationToken) {
	before, _ := op.before().DelegationToken(id)
	values := appendChange(nil, "expiry", tokenExpiry(before), tokenExpiry(after))
	if values == nil {
		return
	}

	newest := after
	if newest == nil {
		newest = before
	}
	op.add(events.Event{Type: events.TokenChanged, Name: newest.Owner, Values: values})
}

// tokenExpiry returns the time at which a token expires, or nil for no token.
func tokenExpiry(t *records.DelegationToken) *string {
	if t == nil {
		return nil
	}
	return new(timeOf(image.TokenExpiry(t)).Format(time.RFC3339))
}

// quota adds a changed quota to the event of its entity, which is a user, a client id, both of them, or an address.
func (op *operation) quota(r *records.ClientQuota) {
	byType := func(a, b records.QuotaEntity) int { return strings.Compare(a.Type, b.Type) }
	entity := slices.SortedFunc(slices.Values(r.Entity), byType)

	v := events.Value{Name: r.Key}
	quotas, _ := op.before().Quota(entity...)
	if before, wasSet := quotas.Value(r.Key); wasSet {
		v.Before = new(strconv.FormatFloat(before, 'f', -1, 64))
	}
	if !r.Remove {
		v.After = new(strconv.FormatFloat(r.Value, 'f', -1, 64))
	}

	op.collect(image.QuotaKey(entity), events.Event{Type: events.QuotaChanged, Name: entityName(entity)}, v)
}

// entityName returns a name such as client-id=app,user=alice.
func entityName(entity []records.QuotaEntity) string {
	var parts []string
	for _, part := range entity {
		name := "<default>"
		if part.Name != nil {
			name = *part.Name
		}
		parts = append(parts, part.Type+"="+name)
	}
	return strings.Join(parts, ",")
}
