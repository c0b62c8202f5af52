package httpapi

import (
	"math"
	"net/http"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

// No request to YAKt can store these values, but the log of another controller may have them.
func TestListsShowWhatOnlyOthersCouldStore(t *testing.T) {
	e := new(image.Image).Edit()
	entity := []records.QuotaEntity{{Type: image.QuotaUser}}
	e.Replay(&records.ClientQuota{Entity: entity, Key: "request_percentage", Value: math.Inf(1)}, 0)
	e.Replay(&records.ClientQuota{Entity: entity, Key: "controller_mutation_rate", Value: math.NaN()}, 1)
	e.Replay(&records.AccessControlEntry{
		ID: id(1), ResourceType: 2, ResourceName: "t", PatternType: 3, Principal: "User:a", Operation: 99, PermissionType: 3,
	}, 2)
	s := serverOf(&fakeController{image: e.Image()})

	const unlimited = `{"controller_mutation_rate":1.7976931348623157e+308,"request_percentage":1.7976931348623157e+308}`
	for path, want := range map[string]string{
		"/v1/quotas": unlimited, "/get_metadata": unlimited, "/v1/acls": `"host":"","operation":"99"`,
	} {
		if w := get(s, path); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s, want %s", path, w.Code, w.Body, want)
		}
	}
}
