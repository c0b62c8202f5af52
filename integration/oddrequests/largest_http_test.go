package oddrequests

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

// maxBodyBytes limits the body of an HTTP request. No list in it can reach the limit of entries.
const maxBodyBytes = 1 << 20

// largestBodies has the lists and maps of the routes. LIST stands for as many entries as fit, and # for the number of each.
var largestBodies = []struct{ route, body, entry string }{
	{"POST /v1/topics", `{"name":"new","configs":{LIST}}`, `"#":1`},
	{"POST /v1/previews/topics", `{"topics":[LIST]}`, `{}`},
	{"POST /v1/previews/topics", `{"topics":[LIST]}`, `{"name":"#"}`},
	{"PATCH /v1/topics/" + stableTopic, `{"configs":{LIST}}`, `"#":1`},
	{"PATCH /v1/cluster/configs", `{"configs":{LIST}}`, `"#":1`},
	{"PATCH /v1/brokers/1/configs", `{"configs":{LIST}}`, `"#":1`},
	{"POST /v1/acls/batch", `{"acls":[LIST]}`, `{}`},
	{
		"POST /v1/acls/batch", `{"acls":[LIST]}`,
		`{"resourceType":"TOPIC","resourceName":"#","principal":"User:a","operation":"READ","permissionType":"ALLOW"}`,
	},
	{"PATCH /v1/quotas?user=alice", `{"quotas":{LIST}}`, `"#":1`},
	{"POST /v1/diff", `{"topics":[LIST]}`, `{}`},
	{"POST /v1/diff", `{"topics":[LIST]}`, `{"name":"#"}`},
	{"POST /v1/diff/salts", `{"users":[LIST]}`, `"#"`},
	{"PATCH /v1/features", `{"features":{LIST}}`, `"#":1`},
	{"POST /v1/reassignments", `{"version":1,"partitions":[LIST]}`, `{}`},
	{"POST /v1/reassignments", `{"version":1,"partitions":[LIST]}`, `{"topic":"orders","partition":#,"replicas":[1]}`},
	{"POST /v1/reassignments", `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[LIST]}]}`, `#`},
	{"POST /v1/reassignments/cancellations", `{"partitions":[LIST]}`, `{}`},
	{"POST /v1/reassignments/cancellations", `{"partitions":[LIST]}`, `{"topic":"#","partition":0}`},
	{"POST /v1/goals", `{"add":[LIST]}`, `{}`},
	{"POST /v1/goals", `{"add":[LIST]}`, `{"kind":"drain","broker":1}`},
	{"POST /v1/policies", `{"protect":[LIST]}`, `"#"`},
	{"POST /v1/policies", `{"set":{LIST}}`, `"#":""`},
	{"POST /v1/policies/try", `{"dead":[LIST]}`, `1`},
	{"POST /create_topic", `{"name":"new","configs":{LIST}}`, `"#":""`},
	{"POST /create_partition", `{"topicName":"orders","partitionId":2,"replicas":[LIST]}`, `#`},
}

// All requests go to one controller. The peak in the output is the highest so far.
func TestLargestBodiesFitTheAdvisedMemory(t *testing.T) {
	tier.Soak(t, "odd_requests")
	c := startInAdvisedMemory(t)

	for _, largest := range largestBodies {
		var list strings.Builder
		for number := 0; list.Len() < maxBodyBytes-1000; number++ {
			list.WriteString("," + strings.ReplaceAll(largest.entry, "#", fmt.Sprint(number)))
		}
		body := strings.Replace(largest.body, "LIST", list.String()[1:], 1)

		method, path, _ := strings.Cut(largest.route, " ")
		resp, err := c.yakt.Do(method, path, strings.NewReader(body))
		if err != nil {
			t.Fatalf("%s with %s: %v", largest.route, largest.entry, err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()

		unread := resp.StatusCode == http.StatusRequestEntityTooLarge || resp.StatusCode == http.StatusMethodNotAllowed
		if err != nil || unread || resp.StatusCode >= http.StatusInternalServerError {
			t.Errorf("%s with %s: %s, %v: %.300s", largest.route, largest.entry, resp.Status, err, answer)
		}
		c.checkMemory(t, fmt.Sprintf("%s with %.30s: %s", largest.route, largest.entry, resp.Status), len(body), len(answer))
	}
}
