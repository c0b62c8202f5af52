package plan

// This file compares the quotas of an Apply.

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored/owners"
	"yakt/records"
	"yakt/records/collections"
)

// QuotaSpec has the quotas that an entity is to have. Without any, it claims nothing, and only removes the owner's earlier ones.
type QuotaSpec struct {
	// Entity has its parts sorted by type.
	Entity []records.QuotaEntity
	Quotas map[string]float64
	// Unmanaged ends the ownership, and leaves the quotas as they are.
	Unmanaged bool
}

func (s QuotaSpec) object() Object { return Object{Kind: QuotaKind, Entity: s.Entity} }

// toOwnQuotas is what a caller needs to change quotas, or their owner.
var toOwnQuotas = access.Permission{Operation: access.AlterConfigs, Resource: access.Cluster}

// planQuotas returns the records that change quotas.
func (a *applier) planQuotas() (recs []records.Record) {
	isVisible := a.view.allowed(access.DescribeConfigs, access.Cluster)
	isListed := map[records.UUID]bool{}
	for _, spec := range sortedSpecs(a, a.op.Quotas) {
		switch {
		case isVisible:
			isListed[owners.QuotaID(spec.Entity)] = true
			recs = append(recs, a.planEntity(spec)...)
		case len(spec.Quotas) > 0:
			a.refuse(spec.object(), a.view.needs(access.DescribeConfigs, access.Cluster))
		}
	}
	if len(a.quotas.before) == 0 {
		return recs
	}

	for quota := range a.view.Image.Quotas() {
		id := owners.QuotaID(quota.Entity)
		leftover := QuotaSpec{Entity: quota.Entity}
		switch {
		case isListed[id] || !a.quotas.owns(id):
		case !isVisible:
			a.quotas.keep(id)
		case !a.prunes:
			a.quotas.keep(id)
			a.noteLeftover(leftover.object())
		default:
			recs = append(recs, a.planEntity(leftover)...)
		}
	}
	return recs
}

// planEntity sets the listed quotas of an entity, and removes those that only the owner's earlier list has.
func (a *applier) planEntity(spec QuotaSpec) []records.Record {
	listed := listing{id: owners.QuotaID(spec.Entity), parts: slices.Sorted(maps.Keys(spec.Quotas)), toOwn: toOwnQuotas}
	change := ObjectChange{Object: spec.object(), Action: Update}
	if spec.Unmanaged {
		a.release(a.quotas, listed, change)
		return nil
	}

	current := map[string]float64{}
	if quota, exists := a.view.Image.Quota(spec.Entity...); exists {
		current = quotaValues(quota)
	}
	for _, key := range listed.parts {
		if before := lookUp(current, key); before == nil || *before != spec.Quotas[key] {
			change.setQuota(key, before, lookUp(spec.Quotas, key))
		}
	}
	var foreign []string
	for _, key := range slices.Sorted(maps.Keys(current)) {
		switch {
		case slices.Contains(listed.parts, key):
		case slices.Contains(a.quotas.before[listed.id], key):
			change.setQuota(key, lookUp(current, key), nil)
		default:
			foreign = append(foreign, key)
		}
	}
	if len(foreign) > 0 {
		a.note(change.Object, "keeps the quotas that somebody else has set: %s", strings.Join(foreign, ", "))
	}

	if len(spec.Quotas) == 0 && !a.quotas.owns(listed.id) {
		return nil
	}
	a.witness(change.key(), current)
	switch {
	case len(spec.Quotas) == 0 && len(foreign) == 0:
		change.Action = Delete
		a.release(a.quotas, listed, change)
	case len(spec.Quotas) == 0:
		a.release(a.quotas, listed, change)
	case len(current) == 0:
		change.Action = Create
		a.claim(a.quotas, listed, change)
	default:
		a.claim(a.quotas, listed, change)
	}
	return a.quotaRecords(change)
}

func quotaValues(quota *image.Quota) map[string]float64 {
	values := map[string]float64{}
	for _, v := range quota.Values {
		values[v.Key] = v.Value
	}
	return values
}

// setQuota notes the change of one quota.
func (c *ObjectChange) setQuota(key string, before, after *float64) {
	text := func(value *float64) *string {
		if value == nil {
			return nil
		}
		return new(strconv.FormatFloat(*value, 'f', -1, 64))
	}
	c.set(key, text(before), text(after))
	collections.Put(&c.Quotas, key, after)
}

func (a *applier) quotaRecords(change ObjectChange) []records.Record {
	if len(change.Quotas) == 0 || a.refuse(change.Object, a.view.needs(toOwnQuotas.Operation, toOwnQuotas.Resource)) {
		return nil
	}

	var ops []kmsg.AlterClientQuotasRequestEntryOp
	for _, key := range slices.Sorted(maps.Keys(change.Quotas)) {
		op := kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: change.Quotas[key] == nil}
		if !op.Remove {
			op.Value = *change.Quotas[key]
		}
		ops = append(ops, op)
	}
	recs, refusal := a.view.alterQuotas(change.Entity, ops)
	a.refuse(change.Object, refusal)
	return recs
}
