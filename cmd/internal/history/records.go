package history

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
)

// record notes what one record changes. It names each field that it copies, so no secret can enter
// by default. NoOp, blocks of producer ids and ClearELR have no event.
func (op *operation) record(r records.Record) {
	switch r := r.(type) {
	case *records.Topic:
		put(&op.rowOfGrowth, r.TopicID, len(op.rows))
		op.add(events.Event{Type: events.TopicCreated, Topic: r.Name})
	case *records.RemoveTopic:
		t, _ := op.before().Topic(r.TopicID)
		op.add(events.Event{
			Type: events.TopicDeleted, Topic: t.Name, Count: t.NumPartitions(), Values: events.Definition(op.before(), t),
		})
	case *records.Partition:
		op.partition(r)
	case *records.Config:
		op.config(r)
	case *records.RegisterBroker:
		op.registration(r)
	case *records.UnregisterBroker:
		op.brokerEvent(events.BrokerUnregistered, r.BrokerID, events.Unregistered)
	case *records.FenceBroker:
		op.brokerChange(&records.BrokerRegistrationChange{BrokerID: r.ID, Fenced: 1})
	case *records.UnfenceBroker:
		op.brokerChange(&records.BrokerRegistrationChange{BrokerID: r.ID, Fenced: -1})
	case *records.BrokerRegistrationChange:
		op.brokerChange(r)
	case *records.RegisterController:
		var before *string
		if c, ok := op.before().Controller(r.ControllerID); ok {
			before = listeners(c.EndPoints)
		}
		op.add(events.Event{
			Type: events.ControllerRegistered, Name: decimal(r.ControllerID),
			Values: appendChange(nil, "listeners", before, listeners(r.EndPoints)),
		})
	case *records.UnregisterController:
		op.add(events.Event{Type: events.ControllerUnregistered, Name: decimal(r.ControllerID)})
	case *records.FeatureLevel:
		before := featureLevel(r.Name, op.before().FeatureLevel(r.Name))
		if values := appendChange(nil, "level", before, featureLevel(r.Name, r.Level)); values != nil {
			op.add(events.Event{Type: events.FeatureChanged, Name: r.Name, Values: values})
		}
	default:
		op.securityRecord(r)
	}
}

func (op *operation) securityRecord(r records.Record) {
	switch r := r.(type) {
	case *records.AccessControlEntry:
		op.add(events.Event{Type: events.ACLCreated, Values: aclValues(r, true)})
	case *records.RemoveAccessControlEntry:
		op.add(events.Event{Type: events.ACLDeleted, Values: aclValues(op.removedACL(r.ID), false)})
	case *records.UserScramCredential:
		op.credential(r.Name, r.Mechanism, new(""))
	case *records.RemoveUserScramCredential:
		op.credential(r.Name, r.Mechanism, nil)
	case *records.DelegationToken:
		op.token(r.TokenID, r)
	case *records.RemoveDelegationToken:
		op.token(r.TokenID, nil)
	case *records.ClientQuota:
		op.quota(r)
	}
}

func (op *operation) config(r *records.Config) {
	v := events.Value{Name: r.Name, After: r.Value}
	created := op.createdTopic(r)
	if created == nil {
		if e, own := events.OfBalancer(op.before(), r, op.records[op.current+1:], op.by.API); own {
			if e != nil {
				op.add(*e)
			}
			return
		}
		if before, ok := op.before().Config(r.ResourceType, r.ResourceName, r.Name); ok {
			v.Before = &before
		}
	}
	// A value that is public stays as it is, even an empty one.
	if v.Secret = query.PublicConfig(r.ResourceType, r.Name, "") != ""; v.Secret {
		v.Before, v.After = blank(v.Before), blank(v.After)
	}
	if created != nil {
		created.Values = append(created.Values, v)
		return
	}
	var e events.Event
	switch r.ResourceType {
	case image.ConfigTopic:
		e = events.Event{Type: events.TopicConfigured, Topic: r.ResourceName}
	case image.ConfigBroker:
		e.Type = events.BrokerConfigured
		if id, err := strconv.ParseInt(r.ResourceName, 10, 32); err == nil {
			e.Broker = new(int32(id))
		}
	case image.ConfigGroup:
		e = events.Event{Type: events.GroupConfigured, Name: r.ResourceName}
	case image.ConfigClientMetrics:
		e = events.Event{Type: events.MetricsConfigured, Name: r.ResourceName}
	default:
		return
	}
	op.collect(r.ResourceName, e, v)
}

// createdTopic returns the event of the topic that a config belongs to, if this operation has just
// created it.
func (op *operation) createdTopic(r *records.Config) *row {
	if len(op.rowOfGrowth) == 0 || r.ResourceType != image.ConfigTopic {
		return nil
	}
	if last := &op.rows[len(op.rows)-1]; last.Type == events.TopicCreated && last.Topic == r.ResourceName {
		return last
	}
	return nil
}

func blank(value *string) *string {
	if value == nil {
		return nil
	}
	return new("")
}

// removedACL finds all ACLs that the operation removes in one pass over the image.
func (op *operation) removedACL(id records.UUID) *records.AccessControlEntry {
	if op.removedACLs[id] == nil {
		for _, r := range op.records[op.current:] {
			if r, ok := r.(*records.RemoveAccessControlEntry); ok {
				put(&op.removedACLs, r.ID, nil)
			}
		}
		for acl := range op.before().ACLs() {
			if _, ok := op.removedACLs[acl.ID]; ok {
				op.removedACLs[acl.ID] = acl
			}
		}
	}
	return op.removedACLs[id]
}

func aclValues(acl *records.AccessControlEntry, created bool) []events.Value {
	var values []events.Value
	for _, field := range [][2]string{
		{"permission", kmsg.ACLPermissionType(acl.PermissionType).String()},
		{"principal", acl.Principal},
		{"host", acl.Host},
		{"operation", kmsg.ACLOperation(acl.Operation).String()},
		{"resourceType", kmsg.ACLResourceType(acl.ResourceType).String()},
		{"resourceName", acl.ResourceName},
		{"patternType", kmsg.ACLResourcePatternType(acl.PatternType).String()},
	} {
		if created {
			values = appendChange(values, field[0], nil, &field[1])
		} else {
			values = appendChange(values, field[0], &field[1], nil)
		}
	}
	return values
}

func (op *operation) credential(user string, mechanism int8, after *string) {
	v := events.Value{Name: "SCRAM-SHA-256", After: after, Secret: true}
	if mechanism == image.ScramSHA512 {
		v.Name = "SCRAM-SHA-512"
	}
	if _, ok := op.before().ScramCredential(user, mechanism); ok {
		v.Before = new("")
	}
	op.collect(user, events.Event{Type: events.UserChanged, Name: user}, v)
}

// token leaves out the token's id, because its password derives from that.
func (op *operation) token(id string, after *records.DelegationToken) {
	before, _ := op.before().DelegationToken(id)
	e := events.Event{Type: events.TokenChanged}
	expiry := func(t *records.DelegationToken) *string {
		if t == nil {
			return nil
		}
		e.Name = t.Owner
		return new(timeOf(image.TokenExpiry(t)).Format(time.RFC3339))
	}
	values := appendChange(nil, "expiry", expiry(before), expiry(after))
	if e.Values = values; values != nil {
		op.add(e)
	}
}

func (op *operation) quota(r *records.ClientQuota) {
	entity := slices.SortedFunc(slices.Values(r.Entity), func(a, b records.QuotaEntity) int {
		return strings.Compare(a.Type, b.Type)
	})
	var parts []string
	for _, part := range entity {
		name := "<default>"
		if part.Name != nil {
			name = *part.Name
		}
		parts = append(parts, part.Type+"="+name)
	}
	v := events.Value{Name: r.Key}
	q, _ := op.before().Quota(entity...)
	if before, ok := q.Value(r.Key); ok {
		v.Before = new(strconv.FormatFloat(before, 'f', -1, 64))
	}
	if !r.Remove {
		v.After = new(strconv.FormatFloat(r.Value, 'f', -1, 64))
	}
	op.collect(image.QuotaKey(entity), events.Event{Type: events.QuotaChanged, Name: strings.Join(parts, ",")}, v)
}

// controlEvents returns the events of a control batch.
func controlEvents(s *replayState, b records.Batch) []row {
	op := operation{batch: b, base: b.BaseOffset()}
	for i, c := range must(b.DecodeControl()) {
		op.current = i
		switch c := c.(type) {
		case *records.LeaderChange:
			kind := events.ControllerElected
			if c.Continues != nil {
				kind = events.ClusterContinued
			}
			op.add(events.Event{Type: kind, Name: decimal(c.LeaderID)})
		case *records.KRaftVoters:
			if values := appendChange(nil, "voters", voters(s.image().Voters()), voters(c)); values != nil {
				op.add(events.Event{Type: events.VotersChanged, Values: values})
			}
		}
	}
	return op.rows
}

// appendChange appends a value unless it stays the same.
func appendChange(values []events.Value, name string, before, after *string) []events.Value {
	if same(before, after) {
		return values
	}
	return append(values, events.Value{Name: name, Before: before, After: after})
}

func same[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }

// joinTexts joins the texts of some items. It returns nil for none.
func joinTexts[T any](items []T, text func(T) string) *string {
	if len(items) == 0 {
		return nil
	}
	parts := make([]string, len(items))
	for i, item := range items {
		parts[i] = text(item)
	}
	return new(strings.Join(parts, ","))
}

// listeners sorts by name, as an image does for brokers.
func listeners(all []records.Endpoint) *string {
	byName := func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) }
	return joinTexts(slices.SortedFunc(slices.Values(all), byName), func(e records.Endpoint) string {
		return e.Name + "://" + net.JoinHostPort(e.Host, decimal(e.Port))
	})
}

func directories(all []records.UUID) *string { return joinTexts(all, records.UUID.String) }

func voters(all *records.KRaftVoters) *string {
	if all == nil {
		return nil
	}
	return joinTexts(all.Voters, func(v records.Voter) string {
		address, _ := all.Address(v.ID)
		return decimal(v.ID) + "@" + address
	})
}

func featureLevel(name string, level int16) *string {
	switch {
	case level == 0:
		return nil
	case name == records.FeatureMetadataVersion:
		return new(records.MetadataVersion(level).String())
	}
	return new(decimal(level))
}

func decimal[T int | int16 | int32 | uint16](n T) string { return strconv.Itoa(int(n)) }
