package plan

// A DeleteAcls request can have thousands of filters, and a cluster can have very many ACLs. Comparing each filter with
// each ACL would hold up all other changes of metadata. This file has a hash index that one such request builds for
// itself.
//
// A filter compares some fields of an ACL for equality, and accepts any value in the others. The fields that it
// compares are its shape. An ACL can only match if it has the filter's values in those fields, so they are the key.

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// aclShape says which fields of an ACL a filter compares for equality.
type aclShape struct {
	resourceType, patternType, name bool
	principal, host                 bool
	operation, permission           bool
}

// aclKey is the content of an ACL or a filter, reduced to the fields of a shape. The other fields are zero.
type aclKey struct {
	shape   aclShape
	content aclContent
}

// key returns the key of an ACL in this shape.
func (s aclShape) key(acl *records.AccessControlEntry) aclKey {
	content := aclContent{
		pattern: aclPattern{
			resourceType: valueOrZero(s.resourceType, acl.ResourceType),
			patternType:  valueOrZero(s.patternType, acl.PatternType),
			name:         valueOrZero(s.name, acl.ResourceName),
		},
		principal:  valueOrZero(s.principal, acl.Principal),
		host:       valueOrZero(s.host, acl.Host),
		operation:  valueOrZero(s.operation, acl.Operation),
		permission: valueOrZero(s.permission, acl.PermissionType),
	}
	return aclKey{shape: s, content: content}
}

// valueOrZero returns the value if it is wanted, and otherwise the zero value of its type.
func valueOrZero[T any](wanted bool, value T) T {
	if wanted {
		return value
	}
	var zero T
	return zero
}

// aclFilterShape returns the fields that a filter compares for equality.
func aclFilterShape(filter *access.Filter) aclShape {
	// The pattern type MATCH selects all ACLs that apply to a resource: those for its name, for a prefix of it,
	// and for "*". So such a filter compares neither the pattern type nor the name for equality.
	isMatch := filter.ResourcePatternType == kmsg.ACLResourcePatternTypeMatch
	return aclShape{
		resourceType: filter.ResourceType != kmsg.ACLResourceTypeAny,
		patternType:  filter.ResourcePatternType != kmsg.ACLResourcePatternTypeAny && !isMatch,
		name:         filter.ResourceName != nil && !isMatch,
		principal:    filter.Principal != nil,
		host:         filter.Host != nil,
		operation:    filter.Operation != kmsg.ACLOperationAny,
		permission:   filter.PermissionType != kmsg.ACLPermissionTypeAny,
	}
}

// aclFilterKey returns the key that every ACL has if it matches the filter.
func aclFilterKey(filter *access.Filter) aclKey {
	textOf := func(field *string) string {
		if field == nil {
			return ""
		}
		return *field
	}
	filterAsACL := records.AccessControlEntry{
		ResourceType:   int8(filter.ResourceType),
		PatternType:    int8(filter.ResourcePatternType),
		ResourceName:   textOf(filter.ResourceName),
		Principal:      textOf(filter.Principal),
		Host:           textOf(filter.Host),
		Operation:      int8(filter.Operation),
		PermissionType: int8(filter.PermissionType),
	}
	return aclFilterShape(filter).key(&filterAsACL)
}

// aclIndex finds the ACLs for the filters of one request. It passes over all ACLs once for each
// shape, however many filters have that shape. Most requests have one shape.
type aclIndex struct {
	image *image.Image
	// indexedShapes has the shapes for which that pass is done.
	indexedShapes map[aclShape]bool
	// byKey has an entry for the key of each filter of the request, and for no other key. The entry lists the ACLs with
	// that key once its shape is indexed.
	byKey map[aclKey][]*records.AccessControlEntry
}

// newACLIndex returns the index for the filters of a request. It reads no ACL yet.
func newACLIndex(img *image.Image, filters []kmsg.DeleteACLsRequestFilter) *aclIndex {
	index := &aclIndex{
		image:         img,
		indexedShapes: map[aclShape]bool{},
		byKey:         map[aclKey][]*records.AccessControlEntry{},
	}
	for i := range filters {
		filter := (*access.Filter)(&filters[i])
		index.byKey[aclFilterKey(filter)] = nil
	}
	return index
}

// candidates iterates over the ACLs that match a filter of the request, and over few others. The first call for a
// shape fills the index for it.
func (x *aclIndex) candidates(filter *access.Filter) iter.Seq[*records.AccessControlEntry] {
	key := aclFilterKey(filter)
	if !x.indexedShapes[key.shape] {
		x.indexShape(key.shape)
	}
	indexed := x.byKey[key]

	// The key of a MATCH filter lacks the name, so its list can be long. By that name the image can find fewer ACLs.
	const maxShortList = 100
	keyLacksName := filter.ResourceName != nil && !key.shape.name
	if keyLacksName && len(indexed) > maxShortList {
		return x.applyingTo(*filter.ResourceName)
	}
	return slices.Values(indexed)
}

// indexShape passes over all ACLs, and adds each one to the list of its key in this shape if a filter has that key.
func (x *aclIndex) indexShape(shape aclShape) {
	x.indexedShapes[shape] = true
	for acl := range x.image.ACLs() {
		key := shape.key(acl)
		if list, wanted := x.byKey[key]; wanted {
			x.byKey[key] = append(list, acl)
		}
	}
}

// applyingTo iterates over the ACLs that apply to a resource with this name, whatever the type of the resource.
func (x *aclIndex) applyingTo(resourceName string) iter.Seq[*records.AccessControlEntry] {
	return func(yield func(*records.AccessControlEntry) bool) {
		for resourceType := access.TopicType; resourceType.Valid(); resourceType++ {
			for acl := range x.image.MatchingACLs(int8(resourceType), resourceName) {
				if !yield(acl) {
					return
				}
			}
		}
	}
}
