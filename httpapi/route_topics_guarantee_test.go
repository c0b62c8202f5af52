package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/httpapi/api"
	"yakt/records"
)

// Both topics have one replica, but the caller may learn that only of one.
func TestTopicsAreFilteredByTheVerdictThatTheCallerMayLearn(t *testing.T) {
	s := serverWithACLs(new(fakeController), nil, slices.Concat(
		[]records.Record{brokerIn(1, "a")}, topicOn("open", 1, 1), topicOn("closed", 1, 1),
		[]records.Record{
			topicACL(1, "ALLOW", access.Anonymous, access.Describe, "LITERAL", "*"),
			topicACL(2, "ALLOW", access.Anonymous, access.DescribeConfigs, "LITERAL", "open"),
		})...)

	for query, want := range map[string]string{
		"":                                  "closed= open=",
		"guarantee=covered,outside,unknown": "closed=unknown open=outside",
		"guarantee=outside":                 "open=outside",
		"guarantee=unknown,unknown,unknown": "closed=unknown",
		"guarantee=covered":                 "",
	} {
		page := read[api.TopicPage](t, s, "/v1/topics?"+query)
		var got []string
		for _, topic := range page.Topics {
			got = append(got, fmt.Sprint(topic.Name, "=", topic.GuaranteeStatus))
		}
		if strings.Join(got, " ") != want || page.Total != len(got) {
			t.Errorf("%s: got %q of %d, want %q", query, got, page.Total, want)
		}
	}
	checkProblem(t, get(s, "/v1/topics?guarantee=safe"), http.StatusBadRequest)
}
