package image

import (
	"iter"
	"slices"
	"strings"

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
	Entity []records.QuotaEntity // the parts of the entity, by type
	Values []QuotaValue          // by key; never empty
}

// QuotaValue is one quota of an entity.
type QuotaValue struct {
	Key   string
	Value float64
}

// Quotas iterates over all entities with quotas, in a fixed order.
func (i *Image) Quotas() iter.Seq[*Quota] { return i.quotas.values() }

// NumQuotas returns the number of entities with quotas.
func (i *Image) NumQuotas() int { return i.quotas.len() }

// Quota returns the quotas of an entity. Its parts must be sorted by type.
func (i *Image) Quota(entity ...records.QuotaEntity) (*Quota, bool) {
	return i.quotas.get(QuotaKey(entity))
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
		if part.Name == nil {
			key = append(key, 0)
		} else {
			key = appendKeyPart(append(key, 1), *part.Name)
		}
	}
	return string(key)
}

func (e *Edit) replayClientQuota(o *owner, r *records.ClientQuota) {
	entity := append([]records.QuotaEntity{}, r.Entity...)
	for i := range entity {
		entity[i].Unknown = nil
	}
	slices.SortStableFunc(entity, func(a, b records.QuotaEntity) int { return strings.Compare(a.Type, b.Type) })
	key := QuotaKey(entity)
	var values []QuotaValue
	if old, ok := e.head.quotas.get(key); ok {
		values = slices.Clone(old.Values)
	}
	at, found := findQuota(values, r.Key)
	switch {
	case r.Remove && found:
		values = slices.Delete(values, at, at+1)
	case r.Remove:
	case found:
		values[at].Value = r.Value
	default:
		values = slices.Insert(values, at, QuotaValue{r.Key, r.Value})
	}
	if len(values) == 0 {
		e.head.quotas.delete(o, key)
		return
	}
	e.head.quotas.set(o, key, &Quota{Entity: entity, Values: values})
}
