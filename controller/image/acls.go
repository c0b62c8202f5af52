package image

import (
	"iter"
	"strings"

	"yakt/records"
)

// Pattern types of ACLs.
const (
	ACLLiteral  int8 = 3
	ACLPrefixed int8 = 4
)

// acls holds the ACLs of an image.
type acls struct {
	byID      tree[string, *records.AccessControlEntry] // the key is the id's 16 bytes
	byPattern tree[string, *records.AccessControlEntry] // by resource type, pattern type, resource name and id
}

// ACLs iterates over all access control entries. Those with the same pattern follow each other.
// Callers must not modify them.
func (i *Image) ACLs() iter.Seq[*records.AccessControlEntry] { return i.acls.byPattern.values() }

// ACLsOf iterates over the access control entries with exactly this pattern.
func (i *Image) ACLsOf(resourceType, patternType int8, resourceName string) iter.Seq[*records.AccessControlEntry] {
	return func(yield func(*records.AccessControlEntry) bool) {
		i.acls.eachWithPattern(patternPrefix(resourceType, patternType, resourceName), yield)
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
		if resourceName != "*" && !i.acls.eachWithPattern(patternPrefix(resourceType, ACLLiteral, "*"), yield) {
			return
		}
		i.acls.eachPrefixed(resourceType, resourceName, yield)
	}
}

// eachWithPattern calls yield for all ACLs with one pattern, which is a prefix of their keys.
func (a *acls) eachWithPattern(pattern string, yield func(*records.AccessControlEntry) bool) bool {
	more := true
	a.byPattern.scanFrom(pattern, func(key string, acl *records.AccessControlEntry) bool {
		if !strings.HasPrefix(key, pattern) {
			return false
		}
		more = yield(acl)
		return more
	})
	return more
}

// eachPrefixed calls yield for all prefixed ACLs that match. It skips from one match to the next
// possible one. So its cost depends on the matches and the length of the name, not on the number of
// ACLs.
func (a *acls) eachPrefixed(resourceType int8, name string, yield func(*records.AccessControlEntry) bool) {
	for n := 0; n <= len(name); {
		var next *records.AccessControlEntry
		pattern := patternPrefix(resourceType, ACLPrefixed, name[:n])
		a.byPattern.scanFrom(pattern, func(_ string, acl *records.AccessControlEntry) bool {
			next = acl
			return false
		})
		if next == nil || next.ResourceType != resourceType || next.PatternType != ACLPrefixed ||
			next.ResourceName > name { // no later one is a prefix
			return
		}
		if next.ResourceName == name[:n] && !a.eachWithPattern(pattern, yield) {
			return
		}
		// No ACL lies between name[:n] and next. So the next match is longer than n, and at least
		// as long as the common prefix of name and next.
		n = max(n+1, commonPrefixLength(next.ResourceName, name))
	}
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
	var buf [64]byte
	return string(appendKeyPart(append(buf[:0], byte(resourceType), byte(patternType)), name))
}

// patternKey returns the key of an ACL in acls.byPattern.
func patternKey(a *records.AccessControlEntry) string {
	return patternPrefix(a.ResourceType, a.PatternType, a.ResourceName) + string(a.ID[:])
}

func (e *Edit) replayAccessControlEntry(o *owner, r *records.AccessControlEntry, offset int64) {
	if _, ok := e.head.acls.byID.get(string(r.ID[:])); ok {
		fail(r, offset, "ACL %v exists already", r.ID)
	}
	a := *r
	a.Unknown = nil
	e.head.acls.byID.set(o, string(a.ID[:]), &a)
	e.head.acls.byPattern.set(o, patternKey(&a), &a)
}

func (e *Edit) replayRemoveAccessControlEntry(o *owner, r *records.RemoveAccessControlEntry, offset int64) {
	a, ok := e.head.acls.byID.get(string(r.ID[:]))
	if !ok {
		fail(r, offset, "there is no ACL %v", r.ID)
	}
	e.head.acls.byID.delete(o, string(r.ID[:]))
	e.head.acls.byPattern.delete(o, patternKey(a))
}
