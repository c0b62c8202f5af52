package image

// This file stores the ACLs, and finds those that apply to a resource. An ACL names its resources by a pattern (KIP-290):
// a resource type, a pattern type and a name. Package access decides what the ACLs allow.

import (
	"iter"
	"strings"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// The pattern types of ACLs, with their numbers in Kafka's protocol.
const (
	// ACLLiteral matches the resource with exactly the pattern's name. The name "*" matches all resources of the type.
	ACLLiteral int8 = 3
	// ACLPrefixed matches the resources whose names begin with the pattern's name.
	ACLPrefixed int8 = 4
)

// acls holds the ACLs of an image. Each is in all trees.
type acls struct {
	// byID has the ACLs by the 16 bytes of their ids, which is how a record removes one.
	byID cow.Map[string, *records.AccessControlEntry]
	// byPattern has the ACLs by patternKey, so in the order of resource type, pattern type, resource name and id.
	byPattern cow.Map[string, *records.AccessControlEntry]
	// byPrincipal has the ACLs by principalKey, so that the deletion of one user's ACLs need not read all others.
	byPrincipal cow.Map[string, *records.AccessControlEntry]
}

// ACLs iterates over all access control entries. Those with the same pattern follow each other.
// Callers must not modify them.
func (i *Image) ACLs() iter.Seq[*records.AccessControlEntry] { return cow.Values(&i.acls.byPattern) }

// ACL returns the access control entry with an id, or nil. Callers must not modify it.
func (i *Image) ACL(id records.UUID) *records.AccessControlEntry {
	acl, _ := cow.Get(&i.acls.byID, string(id[:]))
	return acl
}

// HasACLs reports whether the image contains any ACL.
func (i *Image) HasACLs() bool {
	for range i.ACLs() {
		return true
	}
	return false
}

// ACLState identifies a set of ACLs. Two images with equal states have the same ACLs.
type ACLState struct{ lastWriter *cow.Owner }

// ACLState returns the state of the image's ACLs.
func (i *Image) ACLState() ACLState { return ACLState{cow.LastWriter(&i.acls.byID)} }

// ACLsOf iterates over the access control entries with exactly this pattern.
func (i *Image) ACLsOf(resourceType, patternType int8, resourceName string) iter.Seq[*records.AccessControlEntry] {
	return func(yield func(*records.AccessControlEntry) bool) {
		i.acls.eachWithPattern(patternPrefix(resourceType, patternType, resourceName), yield)
	}
}

// ACLsOfPrincipal iterates over the access control entries with exactly this principal, in the order of [Image.ACLs].
func (i *Image) ACLsOfPrincipal(principal string) iter.Seq[*records.AccessControlEntry] {
	return func(yield func(*records.AccessControlEntry) bool) {
		cow.ScanFrom(&i.acls.byPrincipal, principalKey(principal, ""), func(_ string, acl *records.AccessControlEntry) bool {
			return acl.Principal == principal && yield(acl)
		})
	}
}

// MatchingACLs iterates over the access control entries whose pattern matches the resource. These
// are the literal entries for its name and for "*", and the prefixed entries for a prefix of its
// name.
func (i *Image) MatchingACLs(resourceType int8, resourceName string) iter.Seq[*records.AccessControlEntry] {
	return func(yield func(*records.AccessControlEntry) bool) {
		if !i.acls.eachWithPattern(patternPrefix(resourceType, ACLLiteral, resourceName), yield) {
			return
		}

		// For a resource that is called "*", the entries above were those of the wildcard already.
		if resourceName != "*" {
			if !i.acls.eachWithPattern(patternPrefix(resourceType, ACLLiteral, "*"), yield) {
				return
			}
		}

		i.acls.eachPrefixed(resourceType, resourceName, yield)
	}
}

// eachWithPattern calls yield for all ACLs with one pattern, which is a result of patternPrefix. It returns false if
// yield has ended the iteration.
func (a *acls) eachWithPattern(pattern string, yield func(*records.AccessControlEntry) bool) bool {
	more := true
	cow.ScanFrom(&a.byPattern, pattern, func(key string, acl *records.AccessControlEntry) bool {
		if !strings.HasPrefix(key, pattern) {
			return false
		}
		more = yield(acl)
		return more
	})
	return more
}

// eachPrefixed calls yield for all prefixed ACLs that match the name of a resource.
//
// Any client can send a long name, so that must not cost a search for each of its prefixes. Each search therefore
// skips to the next prefix that can have an ACL. The cost depends on the matches and the length of the name, not on
// the number of ACLs.
func (a *acls) eachPrefixed(resourceType int8, name string, yield func(*records.AccessControlEntry) bool) {
	for length := 0; length <= len(name); {
		prefix := name[:length]
		pattern := patternPrefix(resourceType, ACLPrefixed, prefix)
		next := a.firstFrom(pattern)

		if next == nil || next.ResourceType != resourceType || next.PatternType != ACLPrefixed {
			return // The prefixed ACLs of this resource type have ended.
		}
		if next.ResourceName > name {
			return // A prefix never sorts after the whole name, so no later ACL matches.
		}

		if next.ResourceName == prefix {
			if !a.eachWithPattern(pattern, yield) {
				return
			}
		}

		// No ACL lies between prefix and next. So the next match is longer than prefix, and at least as long as what
		// name and next have in common.
		length = max(length+1, commonPrefixLength(next.ResourceName, name))
	}
}

// firstFrom returns the first ACL of byPattern whose key is not less than key, or nil.
func (a *acls) firstFrom(key string) *records.AccessControlEntry {
	var first *records.AccessControlEntry
	cow.ScanFrom(&a.byPattern, key, func(_ string, acl *records.AccessControlEntry) bool {
		first = acl
		return false
	})
	return first
}

// commonPrefixLength returns the length of the common prefix of a and b.
func commonPrefixLength(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// patternPrefix returns the prefix of the keys of all ACLs with one pattern.
func patternPrefix(resourceType, patternType int8, name string) string {
	var buf [keyBufferSize]byte
	key := append(buf[:0], byte(resourceType), byte(patternType))
	key = appendKeyPart(key, name)
	return string(key)
}

// patternKey returns the key of an ACL in acls.byPattern.
func patternKey(acl *records.AccessControlEntry) string {
	return patternPrefix(acl.ResourceType, acl.PatternType, acl.ResourceName) + string(acl.ID[:])
}

// principalKey returns the key of an ACL in acls.byPrincipal, given its key in acls.byPattern.
func principalKey(principal, byPattern string) string {
	var buf [keyBufferSize]byte
	return string(appendKeyPart(buf[:0], principal)) + byPattern
}

func (e *Edit) replayAccessControlEntry(o *cow.Owner, r *records.AccessControlEntry, offset int64) {
	if _, ok := cow.Get(&e.head.acls.byID, string(r.ID[:])); ok {
		fail(r, offset, "ACL %v exists already", r.ID)
	}

	acl := *r
	acl.Unknown = nil // An image drops unknown tagged fields.
	cow.Set(&e.head.acls.byID, o, string(acl.ID[:]), &acl)
	key := patternKey(&acl)
	cow.Set(&e.head.acls.byPattern, o, key, &acl)
	cow.Set(&e.head.acls.byPrincipal, o, principalKey(acl.Principal, key), &acl)
}

func (e *Edit) replayRemoveAccessControlEntry(o *cow.Owner, r *records.RemoveAccessControlEntry, offset int64) {
	acl, ok := cow.Get(&e.head.acls.byID, string(r.ID[:]))
	if !ok {
		fail(r, offset, "there is no ACL %v", r.ID)
	}

	cow.Delete(&e.head.acls.byID, o, string(r.ID[:]))
	key := patternKey(acl)
	cow.Delete(&e.head.acls.byPattern, o, key)
	cow.Delete(&e.head.acls.byPrincipal, o, principalKey(acl.Principal, key))
}
