package http

import (
	"net/url"
	"strings"
	"testing"

	"yakt/integration/harness"
)

const clusterConfigs, brokerConfigs = "/v1/cluster/configs", "/v1/brokers/101/configs"

func TestBrokerAndClusterHaveTheirOwnConfigs(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--override", "log.retention.hours=5")
	registerBrokers(t, y, 101, 102)
	expect(t, y, "PATCH", clusterConfigs, `{"configs":{"log.retention.ms":8.64e7,"log.cleanup.policy":["compact","delete"]}}`,
		200, `"log.cleanup.policy":"compact,delete","log.retention.ms":"86400000"`)
	expect(t, y, "PATCH", "/v1/brokers/0101/configs", `{"configs":{"log.retention.ms":1000,"max.connections":50}}`, 200, "")

	// Neither the controller's properties nor the defaults of all brokers count as those of one.
	expect(t, y, "GET", brokerConfigs, "", 200, `"configs":{"log.retention.ms":"1000","max.connections":"50"}`)
	expect(t, y, "GET", "/v1/brokers/102/configs", "", 200, `"configs":{}`)
	expect(t, y, "GET", "/v1/brokers/1/configs", "", 200, `"configs":{}`)
	expect(t, y, "PATCH", "/v1/brokers/1/configs", `{"configs":{"max.connections":500}}`, 200, `{"max.connections":"500"}`)

	expect(t, y, "PATCH", brokerConfigs, `{"configs":{"max.connections":null}}`, 200, `"configs":{"log.retention.ms":"1000"}`)
	expect(t, y, "DELETE", brokerConfigs+"/log.retention.ms", "", 200, `"deleted":{"log.retention.ms":"1000"}`)
	expect(t, y, "DELETE", brokerConfigs+"/log.retention.ms", "", 200, `"deleted":{}`)
	expect(t, y, "DELETE", clusterConfigs+"/log.retention.ms", "", 200, `"deleted":{"log.retention.ms":"86400000"}`)
	expect(t, y, "GET", clusterConfigs, "", 200, `{"log.cleanup.policy":"compact,delete","min.insync.replicas":"2"}`)
}

func TestMistakesChangeNoConfig(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101)
	must[any](t, y, "PATCH", clusterConfigs, `{"configs":{"max.connections":500}}`)
	must[any](t, y, "POST", "/v1/policies", `{"set":{"repair.after":"30m"},"protect":["billing"]}`)
	before := y.MustMetadata(t).Offset

	const ofBalancer = "/v1/brokers/2147483647/configs" // The goals and the policies are stored there.
	const unknown, valid = "BROKER_ID_NOT_REGISTERED", `{"configs":{"max.connections":1000}}`
	for _, test := range []struct {
		method, path, body string
		status             int
		message            string
	}{
		{"GET", "/v1/brokers/999/configs", "", 404, unknown},
		{"PATCH", "/v1/brokers/999/configs", valid, 404, unknown},
		{"DELETE", "/v1/brokers/999/configs/max.connections", "", 404, unknown},
		{"GET", ofBalancer, "", 404, unknown},
		{"PATCH", ofBalancer, `{"configs":{"yakt.balance.drain.101":"true"}}`, 404, unknown},
		{"DELETE", ofBalancer + "/yakt.balance.policy.repair.after", "", 404, unknown},
		{"POST", "/register_broker", `{"brokerId":2147483647,"brokerHost":"h","brokerPort":1}`, 400, "node.id"},

		// In Kafka's request, an empty id stands for all brokers.
		{"PATCH", "/v1/brokers//configs", valid, 400, "not a broker id"},
		{"DELETE", "/v1/brokers//configs/max.connections", "", 400, "not a broker id"},
		{"DELETE", clusterConfigs + "/", "", 405, "accepts GET, PATCH"},
		{"DELETE", brokerConfigs + "/", "", 405, "accepts GET, PATCH"},

		{"PATCH", brokerConfigs, `{}`, 400, "no change"},
		{"PATCH", brokerConfigs, `{"configs":{"max.connections":1000,"log.dirs":"/x"}}`, 400, "cannot change at run time"},
		{"PATCH", brokerConfigs, `{"configs":{"log.retention.ms":"soon"}}`, 400, "INVALID_CONFIG"},
		{"PATCH", brokerConfigs, `{"configs":{"num.io.threads":1000}}`, 400, "Only a broker can check"},
		{"PATCH", clusterConfigs, `{"configs":{"listeners":"A://:1"}}`, 400, "cannot be a default"},
		{"DELETE", clusterConfigs + "/min.insync.replicas", "", 400, "cannot be removed"},
	} {
		expect(t, y, test.method, test.path, test.body, test.status, test.message)
	}
	if after := y.MustMetadata(t).Offset; after != before {
		t.Errorf("the requests moved the offset from %d to %d", before, after)
	}
}

// TestSecretConfigsAreNeverShown stores the config of a plug-in, which counts as a secret because Kafka does not know it.
func TestSecretConfigsAreNeverShown(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101)
	const name, secret, hidden = "a/b c%", "hunter2", `"a/b c%":"redacted"`
	for _, test := range []struct {
		method, path, body string
		status             int
		part               string
	}{
		{"PATCH", brokerConfigs, `{"configs":{"a/b c%":"hunter2"}}`, 200, hidden},
		{"PATCH", clusterConfigs, `{"configs":{"a/b c%":"hunter2"}}`, 200, hidden},
		{"GET", brokerConfigs, "", 200, hidden},
		{"GET", clusterConfigs, "", 200, hidden},
		{"PATCH", brokerConfigs, `{"configs":{` + hidden + `}}`, 400, "placeholder for secrets"},
		{"PATCH", brokerConfigs, `{"configs":{"ssl.key.password":"hunter2"}}`, 400, "Only a broker can check"},
		{"PATCH", clusterConfigs, `{"configs":{"ssl.key.password":"hunter2"}}`, 400, "cannot be a default"},
		{"PATCH", "/v1/brokers/1/configs", `{"configs":{"ssl.key.password":"hunter2"}}`, 400, "is a controller"},
		{"PATCH", brokerConfigs, `{"configs":{"a":"hunter2","a":"hunter2"}}`, 400, "each name once"},
		{"PATCH", brokerConfigs, `{"configs":{"a":{"value":"hunter2"}}}`, 400, "must be a string"},
		{"PATCH", brokerConfigs, `{"configs":"a=hunter2"}`, 400, "must be an object"},
		{"PATCH", brokerConfigs, `a=hunter2`, 400, "not valid JSON"},
		{"DELETE", brokerConfigs + "/" + url.PathEscape(name), "", 200, `"deleted":{` + hidden},
		{"GET", "/v1/events?type=broker.configured", "", 200, `"secret":true`},
		{"GET", "/broker_mgmt/0", "", 200, hidden},
	} {
		if body := expect(t, y, test.method, test.path, test.body, test.status, test.part); strings.Contains(body, secret) {
			t.Errorf("%s %s %s shows the secret: %s", test.method, test.path, test.body, body)
		}
	}
	if output := y.Process().Output().String(); strings.Contains(output, secret) {
		t.Errorf("the log shows the secret:\n%s", output)
	}
}
