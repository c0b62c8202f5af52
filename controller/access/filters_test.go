package access

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestCandidatesIncludeAllMatches compares the matches among the candidates with those among all
// ACLs.
func TestCandidatesIncludeAllMatches(t *testing.T) {
	var acls [][7]string
	names := []string{"*", "a", "ab", "abc", "b"}
	for _, kind := range []string{"TOPIC", "GROUP"} {
		for _, pattern := range []string{"LITERAL", "PREFIXED"} {
			for _, name := range names {
				acls = append(acls, [7]string{kind, pattern, name, "User:u", "*", "READ", "ALLOW"})
			}
		}
	}
	i := withACLs(acls)
	matches := 0
	for kind := kmsg.ACLResourceTypeAny; kind <= kmsg.ACLResourceTypeCluster; kind++ {
		for pattern := kmsg.ACLResourcePatternTypeAny; pattern <= kmsg.ACLResourcePatternTypePrefixed; pattern++ {
			for _, name := range append(names, "abcd", "") {
				f := &Filter{
					ResourceType: kind, ResourceName: &name, ResourcePatternType: pattern,
					Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
				}
				want := 0
				for acl := range i.ACLs() {
					if f.Matches(acl) {
						want++
					}
				}
				for acl := range f.Candidates(i) {
					if f.Matches(acl) {
						want--
						matches++
					}
				}
				if want != 0 {
					t.Errorf("type %d, pattern %d, name %q: %d matches are missing", kind, pattern, name, want)
				}
			}
		}
	}
	if matches == 0 {
		t.Error("no filter matches an ACL")
	}
}

func TestFilterWithoutANameSelectsByThePatternType(t *testing.T) {
	i := withACLs([][7]string{{"TOPIC", "PREFIXED", "a", "User:u", "*", "READ", "ALLOW"}})
	for pattern := kmsg.ACLResourcePatternTypeAny; pattern <= kmsg.ACLResourcePatternTypePrefixed; pattern++ {
		f := &Filter{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourcePatternType: pattern,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}
		selected := slices.ContainsFunc(slices.Collect(f.Candidates(i)), f.Matches)
		if want := pattern != kmsg.ACLResourcePatternTypeLiteral; selected != want {
			t.Errorf("the pattern type %v selects a prefixed ACL: %t", pattern, selected)
		}
	}
}
