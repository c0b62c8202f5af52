package httpapi

import (
	"net/url"
	"slices"
	"testing"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/records"
)

func TestSearchFindsTheQuotasAndTheUserOfAName(t *testing.T) {
	type part = records.QuotaEntity
	alice, bob := part{Type: image.QuotaUser, Name: new("alice")}, part{Type: image.QuotaUser, Name: new("bob")}
	anyClient := part{Type: image.QuotaClientID}
	all := []records.Record{&records.UserScramCredential{Name: "alice", Mechanism: image.ScramSHA256, Iterations: 4096}}

	// The value of each quota is its index here.
	for i, entity := range [][]part{{alice}, {{Type: image.QuotaUser}}, {anyClient}, {anyClient, bob}, {{Type: image.QuotaIP}}} {
		all = append(all, &records.ClientQuota{Entity: entity, Key: "rate", Value: float64(i)})
	}
	s := serverWithACLs(new(fakeController), []access.Operation{access.Describe, access.DescribeConfigs}, all...)

	for name, want := range map[string][]float64{
		"User:alice": {0, 1, 2}, "ALI": {0, 1, 2}, "carol": {1, 2}, "bob": {1, 2, 3}, "10.0.0.1": {4}, "": {0, 1, 2, 3, 4},
	} {
		var got []float64
		for _, entity := range read[api.QuotaPage](t, s, "/v1/quotas?about="+url.QueryEscape(name)).Entities {
			got = append(got, entity.Quotas["rate"])
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%q: got the entities %v, want %v", name, got, want)
		}
	}
	if users := read[api.UserPage](t, s, "/v1/users?search=User:alice").Users; len(users) != 1 {
		t.Errorf("got the users %v", users)
	}
}
