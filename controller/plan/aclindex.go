package plan

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// aclShape says which fields of an ACL a filter compares for equality.
type aclShape struct{ resourceType, patternType, name, principal, host, operation, permission bool }

// aclKey is the content of an ACL or a filter, reduced to the fields of a shape.
type aclKey struct {
	shape   aclShape
	content aclContent
}

// key returns the key of an ACL in this shape.
func (s aclShape) key(a *records.AccessControlEntry) aclKey {
	return aclKey{s, aclContent{
		aclPattern{valueOrZero(s.resourceType, a.ResourceType), valueOrZero(s.patternType, a.PatternType), valueOrZero(s.name, a.ResourceName)},
		valueOrZero(s.principal, a.Principal), valueOrZero(s.host, a.Host),
		valueOrZero(s.operation, a.Operation), valueOrZero(s.permission, a.PermissionType),
	}}
}

// valueOrZero returns the value if it is wanted, else zero.
func valueOrZero[T any](wanted bool, value T) (zero T) {
	if wanted {
		return value
	}
	return zero
}

// filterKey returns the key that all ACLs have that match the filter.
func filterKey(f *access.Filter) aclKey {
	text := func(s *string) string {
		if s == nil {
			return ""
		}
		return *s
	}
	covering := f.ResourcePatternType == kmsg.ACLResourcePatternTypeMatch
	return aclShape{
		resourceType: f.ResourceType != kmsg.ACLResourceTypeAny,
		patternType:  f.ResourcePatternType != kmsg.ACLResourcePatternTypeAny && !covering,
		name:         f.ResourceName != nil && !covering,
		principal:    f.Principal != nil,
		host:         f.Host != nil,
		operation:    f.Operation != kmsg.ACLOperationAny,
		permission:   f.PermissionType != kmsg.ACLPermissionTypeAny,
	}.key(&records.AccessControlEntry{
		ResourceType: int8(f.ResourceType), PatternType: int8(f.ResourcePatternType), ResourceName: text(f.ResourceName),
		Principal: text(f.Principal), Host: text(f.Host),
		Operation: int8(f.Operation), PermissionType: int8(f.PermissionType),
	})
}

// aclIndex finds the ACLs for the filters of one request. It passes over all ACLs once for each
// shape, however many filters have that shape. Most requests have one shape.
type aclIndex struct {
	image *image.Image
	read  map[aclShape]bool
	found map[aclKey][]*records.AccessControlEntry // has the keys of all filters
}

func newACLIndex(i *image.Image, filters []kmsg.DeleteACLsRequestFilter) *aclIndex {
	x := &aclIndex{image: i, read: map[aclShape]bool{}, found: map[aclKey][]*records.AccessControlEntry{}}
	for n := range filters {
		x.found[filterKey((*access.Filter)(&filters[n]))] = nil
	}
	return x
}

// candidates iterates over the ACLs that match a filter of the request, and over few others.
func (x *aclIndex) candidates(f *access.Filter) iter.Seq[*records.AccessControlEntry] {
	key := filterKey(f)
	if !x.read[key.shape] {
		x.read[key.shape] = true
		for acl := range x.image.ACLs() {
			k := key.shape.key(acl)
			if list, ok := x.found[k]; ok {
				x.found[k] = append(list, acl)
			}
		}
	}
	// The key of a MATCH filter lacks the name, by which the image can find fewer ACLs.
	const few = 100
	if f.ResourceName == nil || key.shape.name || len(x.found[key]) <= few {
		return slices.Values(x.found[key])
	}
	return func(yield func(*records.AccessControlEntry) bool) {
		for kind := access.TopicType; kind.Valid(); kind++ {
			for acl := range x.image.MatchingACLs(int8(kind), *f.ResourceName) {
				if !yield(acl) {
					return
				}
			}
		}
	}
}
