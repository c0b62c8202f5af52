package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"yakt/httpapi/api"
	"yakt/records"
)

func TestTopicsAreSortedAcrossPages(t *testing.T) {
	offline := records.NewPartitionChange(topicID("d"), 0)
	offline.Leader = records.NoLeader
	img := with(emptyImage(), slices.Concat(
		[]records.Record{brokerIn(1, "a")},
		topicOn("a", 2, 1), topicOn("b", 10, 1), topicOn("c", 1, 1), topicOn("d", 2, 1), topicOn("e", 9, 1),
		[]records.Record{offline})...)
	s := newServer(Config{Controller: &fakeController{image: img}})

	for order, want := range map[string]string{
		"name": "abcde", "-name": "edcba", "partitions": "cadeb", "-partitions": "beadc", "state": "dabce", "-state": "abced",
	} {
		got := ""
		for after := new(""); after != nil && len(got) <= len(want); {
			page := read[api.TopicPage](t, s, "/v1/topics?limit=1&sort="+order+"&after="+*after)
			got += strings.Join(namesOf(page), "")
			after = page.Next
		}
		if got != want {
			t.Errorf("by %s: got %s, want %s", order, got, want)
		}
	}
	if w := get(s, "/v1/topics?sort=age"); w.Code != http.StatusBadRequest {
		t.Errorf("an unknown order gets the status %d", w.Code)
	}
}
