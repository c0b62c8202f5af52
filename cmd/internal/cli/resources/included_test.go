package resources

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
)

func TestDummyBrokersHaveUnknownSizesAndDefaults(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -p 1 -r 3 -c cleanup.policy=compact")
	const why = "Dummy brokers have no sizes or configs."

	c.wantRows("topics describe orders", "SIZE unknown", "cleanup.policy compact DYNAMIC_TOPIC_CONFIG -",
		"retention.ms unknown UNKNOWN -", "Some sizes are unknown. "+why, "Some values are unknown. "+why)
	c.wantRows("topics describe orders --all-configs", "flush.ms unknown UNKNOWN -")
	c.wantRows("topics --sort=size --state=ok", "orders 1 3 unknown unknown ok", "Some sizes are unknown. "+why)
	c.wantRows("topics --state=offline", "Found no matching topics at "+c.addr+".")
	c.wantRows("brokers describe 101", "STATE active(dummy)", "MAINTENANCE -", "DISK unknown")

	_, err := c.run("topics", "--state=bad")
	cmdtest.CheckRefused(t, err, "is not a state")
}

// mock returns a cluster whose controller answers by a function of the request. A body that begins with Denied is the
// detail of a refusal.
func mock(t *testing.T, respond func(*http.Request) string) *cluster {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body := respond(r)
		if strings.HasPrefix(body, "Denied") {
			http.Error(w, `{"detail": "`+body+`"}`, http.StatusForbidden)
			return
		}
		io.WriteString(w, body)
	})
	return &cluster{t: t, flags: []string{"--server", addr}}
}

func TestTopicsAreSortedBySizeAcrossPages(t *testing.T) {
	c := mock(t, func(r *http.Request) string {
		if r.URL.Query().Get("after") == "" {
			return `{"next": "b", "sizesAgeMs": 1000, "topics": [{"name": "a", "sizeBytes": 5}, {"name": "b", "sizeBytes": 0}]}`
		}
		return `{"next": null, "sizesAgeMs": 9000, "whySizesUnknown": "Broker 1: it is fenced.",
			"topics": [{"name": "c", "sizeBytes": null}, {"name": "d", "sizeBytes": 2048}, {"name": "e", "sizeBytes": 5}]}`
	})
	for order, want := range map[string]string{"size": "baedc", "-size": "daebc", "-name": "edcba"} {
		var listed struct{ Topics []struct{ Name string } }
		c.decode("topics --sort="+order, &listed)
		got := ""
		for _, topic := range listed.Topics {
			got += topic.Name
		}
		if got != want {
			t.Errorf("by %s: got %s, want %s", order, got, want)
		}
	}
	c.wantRows("topics --sizes", "The sizes were collected 9s ago.", "Some sizes are unknown. Broker 1: it is fenced.")
}

func TestDescriptionSaysWhatItMayNotShow(t *testing.T) {
	const (
		size      = "SIZE 5B"
		retention = "retention.ms 1 STATIC_BROKER_CONFIG 1,2"
		dissent   = "retention.ms 2 DEFAULT_CONFIG 3"
		noSizes   = "Sizes are not shown: you need the Describe permission on the cluster."
		noConfigs = "Not shown: you need the DescribeConfigs permission on the topic."
	)
	for denied, rows := range map[string][]string{
		"":                       {size, retention, dissent, "The brokers disagree about retention.ms, so each replica follows its own broker."},
		"sizes":                  {noSizes, retention},
		"effectiveConfigs":       {size, noConfigs},
		"sizes effectiveConfigs": {noSizes, noConfigs},
	} {
		c := mock(t, func(r *http.Request) string {
			for part := range strings.FieldsSeq(denied) {
				if strings.Contains(r.URL.RawQuery, part) {
					return "Denied."
				}
			}
			return `{"name": "t", "configs": {}, "sizeBytes": 5, "effectiveConfigs": [{"name": "retention.ms", "value": "1",
				"source": "STATIC_BROKER_CONFIG", "brokers": [1, 2], "brokersDisagree": true,
				"otherValues": [{"value": "2", "source": "DEFAULT_CONFIG", "brokers": [3]}]}]}`
		})
		c.wantRows("topics describe t", append(rows, "NAME t")...)
	}

	_, err := mock(t, func(*http.Request) string { return "Denied." }).run("topics", "describe", "t")
	cmdtest.CheckRefused(t, err, "Denied.")
}

func TestBrokersShowWhoDrainsOrDemotesThem(t *testing.T) {
	c := mock(t, func(*http.Request) string {
		return `{"next": null, "brokers": [{"brokerId": 1, "draining": true, "drainingBy": ["operator"], "demotedBy": ["operator", "demote.after"]},
			{"brokerId": 2, "numReplicas": 1, "draining": true, "drainingBy": ["repair.after"]}]}`
	})
	c.wantRows("brokers", "1 - - 0 0 - drained,demoted,demoted(demote.after)", "2 - - 1 0 - draining(repair.after)")
}
