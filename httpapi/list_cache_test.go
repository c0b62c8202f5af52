package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/records"
)

func numberedACL(n int, topic string) *records.AccessControlEntry {
	return &records.AccessControlEntry{
		ID: records.UUID{1, byte(n >> 8), byte(n)}, ResourceType: 2, ResourceName: topic, PatternType: image.ACLLiteral,
		Principal: fmt.Sprint("User:", n%2), Host: "*", Operation: 3, PermissionType: 3,
	}
}

// The test counts looks at entries instead of time. Other metadata changes between any two pages.
func TestPagingDoesLinearWork(t *testing.T) {
	const entries, limit = 2000, 100
	e := new(image.Image).Edit()
	for n := range entries {
		e.Replay(numberedACL(n, fmt.Sprint("t", n)), int64(n))
	}

	var cache listCache[records.AccessControlEntry]
	looks, listed := 0, 0
	list := listing[records.AccessControlEntry]{
		candidates: (*image.Image).ACLs,
		matches:    func(*records.AccessControlEntry) bool { looks++; return true },
		fieldsOf:   func(acl *records.AccessControlEntry) []string { looks++; return []string{acl.ResourceName} },
	}
	for after := new(""); after != nil; {
		e.Replay(new(records.NoOp), e.View().EndOffset())
		list.image = e.Image()
		r := httptest.NewRequest("GET", "/v1/acls?after="+*after, nil)
		acls, position := cache.page(r, list, pageRequest{after: *after, limit: limit})
		listed += len(acls)
		after = position.Next
	}
	if listed != entries || looks > 3*entries {
		t.Errorf("listed %d of %d entries with %d looks", listed, entries, looks)
	}
}

func TestCachedListsFollowChangesAndQueries(t *testing.T) {
	e := new(image.Image).Edit()
	fake := new(fakeController)
	s := serverOf(fake)
	replay := func(r records.Record) {
		e.Replay(r, e.View().EndOffset())
		fake.image = e.Image()
	}
	check := func(query string, want ...string) {
		t.Helper()
		var got []string
		for after := new(""); after != nil; {
			var page api.ACLPage
			w := get(s, "/v1/acls?limit=1&after="+*after+query)
			if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || page.Total != len(want) {
				t.Fatalf("%s: %s, want a total of %d", query, w.Body, len(want))
			}
			for _, acl := range page.ACLs {
				got = append(got, acl.ResourceName)
			}
			after = page.Next
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: listed %q, want %q", query, got, want)
		}
	}

	long := strings.Repeat("x", 300) // Only the hashes of their cursors order such names.
	for n, name := range []string{"a", "b", long + "1", long + "2", long + "3"} {
		replay(numberedACL(n, name))
	}
	check("", "a", "b", long+"1", long+"2", long+"3")
	check("&principal=User:1", "b", long+"2")
	for n := range 2 * maxCachedLists {
		check(fmt.Sprint("&search=none", n))
	}
	check("&search=B", "b")

	// The number of ACLs stays the same.
	replay(&records.RemoveAccessControlEntry{ID: numberedACL(1, "b").ID})
	replay(numberedACL(1, "bc"))
	check("&search=B", "bc")
	replay(&records.RemoveAccessControlEntry{ID: numberedACL(4, "").ID})
	check("", "a", "bc", long+"1", long+"2")
}

func TestCachedQuotasShowNewValues(t *testing.T) {
	e := new(image.Image).Edit()
	fake := new(fakeController)
	s := serverOf(fake)
	for value := 1; value <= 2; value++ {
		entity := []records.QuotaEntity{{Type: image.QuotaUser}}
		e.Replay(&records.ClientQuota{Entity: entity, Key: "request_percentage", Value: float64(value)}, int64(value))
		fake.image = e.Image()
		checkJSON(t, get(s, "/v1/quotas"), 200, fmt.Sprintf(`{"offset": %d, "total": 1, "next": null,
			"entities": [{"defaultUser": true, "quotas": {"request_percentage": %d}}]}`, value+1, value))
	}
}
