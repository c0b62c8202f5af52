package http

import (
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// TestValidationAnswersLikeTheChangeAndStoresNothing sends each change twice, first only to validate it.
func TestValidationAnswersLikeTheChangeAndStoresNothing(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101, 102)
	varying := regexp.MustCompile(`"(offset|timestamp)":\d+|"topicId":"[^"]*"|,"validateOnly":true,"risks":\[.*\]`)
	metadata := func() string { return varying.ReplaceAllString(expect(t, y, "GET", "/get_metadata", "", 200, ""), "") }

	for _, change := range []struct {
		method, path, body string
		status             int
	}{
		{"POST", "/v1/topics?", `{"name":"t"}`, 201},
		{"POST", "/v1/topics?", `{"name":"t"}`, 409},
		{"POST", "/v1/topics?", `{"name":"u","replicationFactor":3}`, 400},
		{"PATCH", "/v1/topics/t?", `{"numPartitions":3,"configs":{"retention.ms":1}}`, 200},
		{"PATCH", "/v1/topics/t?", `{"numPartitions":2}`, 400},
		{"PATCH", "/v1/cluster/configs?", `{"configs":{"log.retention.ms":1000,"plugin.secret":"s"}}`, 200},
		{"PATCH", "/v1/cluster/configs?", `{"configs":{"plugin.secret":null}}`, 200},
		{"PATCH", "/v1/brokers/101/configs?", `{"configs":{"log.retention.ms":"soon"}}`, 400},
		{"DELETE", "/v1/cluster/configs/log.retention.ms?", "", 200},
		{"PATCH", "/v1/quotas?user=a&", `{"quotas":{"producer_byte_rate":1}}`, 200},
		{"DELETE", "/v1/quotas?user=a&", "", 200},
		{"POST", "/v1/topics?", `{"name":"u"}`, 201},
		{"DELETE", "/v1/topics/u?", "", 200},
		{"DELETE", "/v1/topics/u?", "", 404},
	} {
		before := metadata()
		validated := expect(t, y, change.method, change.path+"validateOnly=true", change.body, change.status, "")
		if metadata() != before {
			t.Fatalf("the validation of %v has changed the metadata", change)
		}
		if marked := strings.Contains(validated, `"validateOnly":true`); marked != (change.status < 300) {
			t.Errorf("the validation of %v has the response %s", change, validated)
		}

		made := expect(t, y, change.method, change.path+"validateOnly=false", change.body, change.status, "")
		if varying.ReplaceAllString(validated, "") != varying.ReplaceAllString(made, "") {
			t.Errorf("%v: the validation says %s, but the change %s", change, validated, made)
		}
		if changed := metadata() != before; changed != (change.status < 300) {
			t.Errorf("%v has changed the metadata: %v", change, changed)
		}
	}

	expect(t, y, "PATCH", "/v1/topics/t?validateOnly", `{"numPartitions":4}`, 400, "true or false")
	expect(t, y, "POST", "/v1/policies", `{"protect":["t"]}`, 200, "")
	expect(t, y, "DELETE", "/v1/topics/t?validateOnly=true", "", 400, "protected")
	expect(t, y, "GET", "/v1/topics/t", "", 200, `"numPartitions":3`)
}

func TestPatchOfATopicSaysWhatItChanges(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101)
	expect(t, y, "POST", "/v1/topics", `{"name":"t","configs":{"retention.ms":1000,"flush.ms":5}}`, 201, "")
	expect(t, y, "POST", "/v1/topics", `{"name":"u"}`, 201, "")

	const patch = `{"numPartitions":2,"configs":{"retention.ms":1e3,"flush.ms":null,"segment.ms":null,"cleanup.policy":["compact"]}}`
	const changes = `"changed":true,"changes":[{"name":"numPartitions","before":"1","after":"2"},` +
		`{"name":"cleanup.policy","before":null,"after":"compact"},{"name":"flush.ms","before":"5","after":null}]`
	expect(t, y, "PATCH", "/v1/topics/t?validateOnly=true", patch, 200, changes)
	expect(t, y, "PATCH", "/v1/topics/t", patch, 200, changes)
	expect(t, y, "PATCH", "/v1/topics/t?validateOnly=true", patch, 200, `"changed":false,"changes":[]`)
	expect(t, y, "PATCH", "/v1/topics/t", `{"configs":{"retention.ms":7}}`, 200, `[{"name":"retention.ms","before":"1000","after":"7"}]`)

	list := expect(t, y, "GET", "/v1/topics?include=configs", "", 200, `"configs":{"cleanup.policy":"compact","retention.ms":"7"}`)
	if !strings.Contains(list, `"configs":{}`) || strings.Contains(expect(t, y, "GET", "/v1/topics", "", 200, ""), "configs") {
		t.Errorf("want the configs of both topics, and only on request; got %s", list)
	}
}

func TestReadOnlyNodeValidates(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--http=read")
	const configs, body = "/v1/cluster/configs", `{"configs":{"log.retention.ms":1000}}`
	expect(t, y, "PATCH", configs+"?validateOnly=true", body, 200, `"validateOnly":true`)
	expect(t, y, "PATCH", configs+"?validateOnly=false", body, 403, "--http=read")
	expect(t, y, "POST", "/v1/previews/topics", `{"topics":[{"name":"a/b"}]}`, 200, `"failed":1`)
	expect(t, y, "POST", "/v1/goals?validateOnly=true", `{"add":[{"kind":"rebalance"}],"store":true}`, 400, "Unknown parameter")
}
