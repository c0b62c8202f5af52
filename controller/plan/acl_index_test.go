package plan

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// viewWithACLs has n ACLs, which fill is to describe.
func viewWithACLs(n int, fill func(i int, acl *records.AccessControlEntry)) *View {
	e := new(image.Image).Edit()
	for i := range n {
		acl := &records.AccessControlEntry{
			ID: records.UUID{1, byte(i >> 16), byte(i >> 8), byte(i)}, Host: "*",
			ResourceType: int8(access.TopicType), PatternType: int8(kmsg.ACLResourcePatternTypeLiteral),
			Operation: int8(kmsg.ACLOperationRead), PermissionType: int8(kmsg.ACLPermissionTypeAllow),
		}
		fill(i, acl)
		e.Replay(acl, int64(i))
	}
	return &View{Image: e.Image(), Settings: &Settings{Authorizer: &access.Authorizer{}}}
}

// TestManyFiltersDeleteAmongManyACLs has 2,000 users with 50 topics each, of 500.
func TestManyFiltersDeleteAmongManyACLs(t *testing.T) {
	tier.Gate(t)
	user := func(i int) *string { return kmsg.StringPtr(fmt.Sprint("User:u", i%2000)) }
	topic := func(i int) *string { return kmsg.StringPtr(fmt.Sprint("t", (i/2000+i%10*50)%500)) }
	v := viewWithACLs(100_000, func(i int, acl *records.AccessControlEntry) {
		acl.Principal, acl.ResourceName = *user(i), *topic(i)
	})
	type filter = kmsg.DeleteACLsRequestFilter
	for name, test := range map[string]struct {
		filters, each, records int
		fill                   func(i int, f *filter)
	}{
		"by principal": {200, 50, 10_000, func(i int, f *filter) { f.Principal = user(i) }},
		"overlapping":  {400, 50, 10_000, func(i int, f *filter) { f.Principal = user(i % 200) }},
		"by host":      {5000, 0, 0, func(i int, f *filter) { f.Host = user(i) }},
		"by name":      {50, 200, 10_000, func(i int, f *filter) { f.ResourceName = topic(2000 * i) }},
		"covering a name": {50, 200, 10_000, func(i int, f *filter) {
			f.ResourceName, f.ResourcePatternType = topic(2000*i), kmsg.ACLResourcePatternTypeMatch
		}},
		"one by one": {10_000, 1, 10_000, func(i int, f *filter) {
			f.ResourceType, f.ResourceName, f.Principal = kmsg.ACLResourceTypeTopic, topic(i), user(i)
		}},
	} {
		req := &kmsg.DeleteACLsRequest{Version: 3}
		for i := range test.filters {
			f := filter{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1} // any
			test.fill(i, &f)
			req.Filters = append(req.Filters, f)
		}
		r := DeleteACLs(v, req)
		for i, result := range r.Response.(*kmsg.DeleteACLsResponse).Results {
			if result.ErrorCode != 0 || len(result.MatchingACLs) != test.each {
				t.Fatalf("%s: filter %d has error %d and %d ACLs", name, i, result.ErrorCode, len(result.MatchingACLs))
			}
		}
		if len(r.Records) != test.records {
			t.Errorf("%s: %d records, want %d", name, len(r.Records), test.records)
		}
	}
}

func TestACLIndexFindsAllMatches(t *testing.T) {
	names := []string{"*", "a", "ab", "b", ""}
	v := viewWithACLs(2*2*4*5*2*2*2, func(i int, acl *records.AccessControlEntry) {
		acl.ResourceType, acl.PatternType = int8(2+i%2), int8(3+i/2%2)
		acl.Operation, acl.PermissionType = int8(2+i/4%2), int8(2+i/8%2)
		acl.Host, acl.ResourceName, acl.Principal = names[i/16%2], names[i/32%4], names[i/128]
	})
	text := rapid.Ptr(rapid.SampledFrom(names), true)
	filter := rapid.Custom(func(t *rapid.T) kmsg.DeleteACLsRequestFilter {
		number := func(most int8) int8 { return rapid.Int8Range(1, most).Draw(t, "number") }
		return kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(number(3)), ResourcePatternType: kmsg.ACLResourcePatternType(number(4)),
			Operation: kmsg.ACLOperation(number(3)), PermissionType: kmsg.ACLPermissionType(number(3)),
			ResourceName: text.Draw(t, "name"), Principal: text.Draw(t, "principal"), Host: text.Draw(t, "host"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		filters := rapid.SliceOfN(filter, 1, 20).Draw(t, "filters")
		x := newACLIndex(v.Image, filters)
		for i := range filters {
			f, missing := (*access.Filter)(&filters[i]), 0
			for acl := range v.Image.ACLs() {
				missing += valueOrZero(f.Matches(acl), 1)
			}
			for acl := range x.candidates(f) {
				missing -= valueOrZero(f.Matches(acl), 1)
			}
			if missing != 0 {
				t.Fatalf("filter %d lacks %d ACLs", i, missing)
			}
		}
	})
}
