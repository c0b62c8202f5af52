package image

import (
	"slices"
	"strings"
	"testing"

	"yakt/records"
)

// TestLongNamesMatchACLsQuickly has a prefixed ACL after a long name. Any client can send such a
// name, so it must not cost a search for each of its prefixes.
func TestLongNamesMatchACLsQuickly(t *testing.T) {
	e := new(Image).Edit()
	e.Replay(&records.AccessControlEntry{
		ID: records.UUID{1}, ResourceType: 2, PatternType: ACLPrefixed, ResourceName: "orders-",
	}, 0)
	i, name := e.Image(), strings.Repeat("a", 32767)
	allocated := testing.AllocsPerRun(1, func() {
		for range i.MatchingACLs(2, name) {
			t.Error("an ACL for orders- matches")
		}
	})
	if allocated > 100 {
		t.Errorf("%.0f allocations for one name", allocated)
	}
}

func TestACLsOfAPrincipalFollowCreationsAndDeletions(t *testing.T) {
	principals := []string{"User:a", "User:ab", "User:a\x00", "User:a\x02\x03", ""}
	e := new(Image).Edit()
	for n := range 30 {
		e.Replay(&records.AccessControlEntry{
			ID: records.UUID{1, byte(n)}, ResourceType: int8(n % 3), PatternType: ACLLiteral, Principal: principals[n%len(principals)],
		}, int64(n))
	}
	before := e.Image()
	e.Replay(&records.RemoveAccessControlEntry{ID: records.UUID{1, 5}}, 30)

	for _, img := range []*Image{before, e.Image()} {
		for _, principal := range append(principals, "User:") {
			isOther := func(acl *records.AccessControlEntry) bool { return acl.Principal != principal }
			want := slices.DeleteFunc(slices.Collect(img.ACLs()), isOther)
			if got := slices.Collect(img.ACLsOfPrincipal(principal)); !slices.Equal(got, want) {
				t.Errorf("%q: got %v, want %v", principal, got, want)
			}
		}
	}
}
