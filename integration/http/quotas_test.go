package http

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// quotasByKafka returns a line for each quota that a Kafka client gets. A default has no name there.
func quotasByKafka(t *testing.T, y *harness.Yakt) (all []string) {
	t.Helper()
	client, ctx := admin(t, y)
	defer client.Close()
	described, err := client.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range described {
		var parts []string
		for _, part := range d.Entity {
			if part.Name != nil {
				part.Type += "=" + *part.Name
			}
			parts = append(parts, part.Type)
		}
		for _, quota := range d.Values {
			all = append(all, fmt.Sprint(strings.Join(parts, " "), ": ", quota.Value))
		}
	}
	return all
}

func TestEachEntityHasItsOwnQuotas(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	const odd = "CN=a b,OU=c/d+e&f;*"
	entities := []struct{ query, inKafka, inResponse string }{
		{"defaultUser=true", "user", `"defaultUser":true`},
		{"user=default", "user=default", `"user":"default"`},
		{"user=%3Cdefault%3E", "user=<default>", `"user":"<default>"`},
		{"user=" + url.QueryEscape(odd), "user=" + odd, `"user":"` + odd + `"`},
		{"user=alice", "user=alice", `"user":"alice"`},
		{"user=alice&clientId=app", "client-id=app user=alice", `"user":"alice","clientId":"app"`},
		{"user=alice&defaultClientId=true", "client-id user=alice", `"user":"alice","defaultClientId":true`},
		{"defaultUser=true&defaultClientId=true", "client-id user", `"defaultUser":true,"defaultClientId":true`},
		{"clientId=app&defaultUser=false", "client-id=app", `"clientId":"app"`},
		{"ip=2001:db8::1", "ip=2001:db8::1", `"ip":"2001:db8::1"`},
		{"defaultIp=true", "ip", `"defaultIp":true`},
	}
	quotaOf := func(i int) string {
		if strings.HasPrefix(entities[i].inKafka, "ip") {
			return fmt.Sprintf(`{"connection_creation_rate":%d}`, 100+i)
		}
		return fmt.Sprintf(`{"producer_byte_rate":%d}`, 100+i)
	}

	var inKafka, inList []string
	for i, e := range entities {
		entry := "{" + e.inResponse + `,"quotas":` + quotaOf(i)
		expect(t, y, "PATCH", "/v1/quotas?"+e.query, `{"quotas":`+quotaOf(i)+"}", 200, entry)
		inKafka = append(inKafka, fmt.Sprint(e.inKafka, ": ", 100+i))
		inList = append(inList, entry+"}")
	}
	checkEntries(t, "Kafka's list", quotasByKafka(t, y), inKafka)

	for filter, want := range map[string][]string{
		"":                 inList,
		"user=alice":       inList[4:7],
		"user=default":     inList[1:2],
		"defaultUser=true": {inList[0], inList[7]},
		"clientId=app":     {inList[5], inList[8]},
		"search=DEFAULT":   inList[1:3],
		"user=nobody":      nil,
	} {
		var listed []string
		for after := new(""); after != nil; {
			page := must[struct {
				Next     *string
				Entities []json.RawMessage
			}](t, y, "GET", "/v1/quotas?limit=2&after="+*after+"&"+filter, "")
			for _, entity := range page.Entities {
				listed = append(listed, string(entity))
			}
			after = page.Next
		}
		checkEntries(t, "listed by "+filter, listed, want)
	}

	for i, e := range entities {
		expect(t, y, "DELETE", "/v1/quotas?"+e.query, "", 200, "{"+e.inResponse+`,"deleted":`+quotaOf(i))
		expect(t, y, "DELETE", "/v1/quotas?"+e.query, "", 200, `"deleted":{}`)
		checkEntries(t, "left by "+e.query, quotasByKafka(t, y), inKafka[i+1:])
	}
}

func TestQuotasChangeTogetherOrNotAtAll(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	const alice = "/v1/quotas?user=alice"
	must[any](t, y, "PATCH", alice, `{"quotas":{"producer_byte_rate":1e3,"consumer_byte_rate":2000}}`)
	expect(t, y, "PATCH", alice, `{"quotas":{"consumer_byte_rate":null,"request_percentage":12.5}}`,
		200, `"quotas":{"producer_byte_rate":1000,"request_percentage":12.5}`)
	before := y.MustMetadata(t).Offset

	for body, message := range map[string]string{
		`{}`: "no change",
		`{"quotas":{"consumer_byte_rate":1,"producer_bytes":1}}`:        "has no quota",
		`{"quotas":{"request_percentage":null,"producer_byte_rate":0}}`: "greater than 0",
		`{"quotas":{"producer_byte_rate":1.5}}`:                         "whole number",
		`{"quotas":{"producer_byte_rate":1e999}}`:                       "in quotas must be a number",
		`{"quotas":{"producer_byte_rate":"1"}}`:                         "in quotas must be a number",
		`{"quotas":{"producer_byte_rate":1,"producer_byte_rate":null}}`: "each name once",
		`{"quotas":{"producer_byte_rate":1},"clientId":"app"}`:          "Unknown field",
	} {
		expect(t, y, "PATCH", alice, body, 400, message)
	}
	for query, message := range map[string]string{
		"":                            "names no entity",
		"defaultUser=false":           "names no entity",
		"defaultUser":                 "true or false",
		"user=":                       "user is empty",
		"user=alice&clientId=":        "clientId is empty",
		"user=alice&client-id=app":    "Unknown parameter",
		"user=alice&user=bob":         "occurs twice",
		"user=alice&defaultUser=true": "exclude each other",
		"user=alice&ip=192.0.2.1":     "cannot be combined",
		"ip=10.0.0.0/8":               "not an IP address",
	} {
		expect(t, y, "PATCH", "/v1/quotas?"+query, `{"quotas":{"producer_byte_rate":null}}`, 400, message)
		expect(t, y, "DELETE", "/v1/quotas?"+query, "", 400, message)
	}
	if after := y.MustMetadata(t).Offset; after != before {
		t.Errorf("the requests moved the offset from %d to %d", before, after)
	}

	expect(t, y, "DELETE", alice, "", 200, `"deleted":{"producer_byte_rate":1000,"request_percentage":12.5}`)
	checkEntries(t, "Kafka's list", quotasByKafka(t, y), nil)
}
