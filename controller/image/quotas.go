package image

// This file stores the client quotas (KIP-546). A quota applies to an entity, which has one or two parts, such as a user
// and a client id. A part without a name stands for the default of its type.

import (
	"iter"
	"slices"
	"strings"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// The types of the parts of an entity. A user can be combined with a client id.
const (
	QuotaClientID = "client-id"
	QuotaIP       = "ip"
	QuotaUser     = "user"
)

// Quota holds the quotas of one entity (KIP-546). It is immutable.
type Quota struct {
	// Entity has the parts of the entity, sorted by type.
	Entity []records.QuotaEntity
	// Values are sorted by key. There is at least one.
	Values []QuotaValue
}

// QuotaValue is one quota of an entity.
type QuotaValue struct {
	Key   string
	Value float64
}

// Quotas iterates over all entities with quotas, in a fixed order.
func (i *Image) Quotas() iter.Seq[*Quota] { return cow.Values(&i.quotas) }

// NumQuotas returns the number of entities with quotas.
func (i *Image) NumQuotas() int { return cow.Len(&i.quotas) }

// Quota returns the quotas of an entity. Its parts must be sorted by type.
func (i *Image) Quota(entity ...records.QuotaEntity) (*Quota, bool) {
	return cow.Get(&i.quotas, QuotaKey(entity))
}

// Value returns one quota of the entity. The receiver may be nil.
func (q *Quota) Value(key string) (float64, bool) {
	if q == nil {
		return 0, false
	}
	at, found := findQuota(q.Values, key)
	if !found {
		return 0, false
	}
	return q.Values[at].Value, true
}

// findQuota returns the position of a key, or the one where it belongs.
func findQuota(values []QuotaValue, key string) (int, bool) {
	return slices.BinarySearchFunc(values, key, func(v QuotaValue, key string) int {
		return strings.Compare(v.Key, key)
	})
}

// QuotaKey returns a text that identifies an entity. Its parts must be sorted by type.
func QuotaKey(entity []records.QuotaEntity) string {
	var key []byte
	for _, part := range entity {
		key = appendKeyPart(key, part.Type)

		// One byte says whether a name follows, so that the default differs from the empty name.
		if part.Name == nil {
			key = append(key, 0)
		} else {
			key = append(key, 1)
			key = appendKeyPart(key, *part.Name)
		}
	}
	return string(key)
}

// replayClientQuota sets or removes one quota of an entity. With its last quota, the entity leaves the image.
func (e *Edit) replayClientQuota(o *cow.Owner, r *records.ClientQuota) {
	entity := sortedEntity(r.Entity)
	key := QuotaKey(entity)

	var values []QuotaValue
	if old, ok := cow.Get(&e.head.quotas, key); ok {
		values = slices.Clone(old.Values) // Earlier images keep the old list.
	}

	at, found := findQuota(values, r.Key)
	switch {
	case r.Remove && found:
		values = slices.Delete(values, at, at+1)
	case r.Remove:
		// The removal of a quota that is not set is no contradiction.
	case found:
		values[at].Value = r.Value
	default:
		values = slices.Insert(values, at, QuotaValue{Key: r.Key, Value: r.Value})
	}

	if len(values) == 0 {
		cow.Delete(&e.head.quotas, o, key)
		return
	}
	cow.Set(&e.head.quotas, o, key, &Quota{Entity: entity, Values: values})
}

// sortedEntity returns a copy of the parts of an entity, sorted by type and without unknown tags. Records that list the
// same parts in another order mean the same entity.
func sortedEntity(parts []records.QuotaEntity) []records.QuotaEntity {
	entity := append([]records.QuotaEntity{}, parts...)
	for i := range entity {
		entity[i].Unknown = nil
	}
	slices.SortStableFunc(entity, func(a, b records.QuotaEntity) int { return strings.Compare(a.Type, b.Type) })
	return entity
}
