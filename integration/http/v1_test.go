package http

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// TestStandbyChangesTopicsAsItsCaller gives alice one permission after the other. Each of her
// requests goes to a standby, which must show her own change at once.
func TestStandbyChangesTopicsAsItsCaller(t *testing.T) {
	t.Parallel()
	files := harness.NewSecured(t, "mtls")
	q := files.StartQuorum(t)
	standby := q.Nodes[(q.Leader(t)+1)%len(q.Nodes)]
	expect := func(user, method, path, body string, status int, part string) {
		t.Helper()
		transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: files.Client(t, user)}
		client := &http.Client{Transport: transport}
		a, err := ask(t.Context(), client, method, "https://"+standby.Addr+path, body)
		if err != nil || a.Status != status || !strings.Contains(string(a.Body), part) {
			t.Fatalf("%s %s %s by %s: %v %v, want %d with %s", method, path, body, user, a, err, status, part)
		}
	}
	allow := func(op kmsg.ACLOperation) {
		t.Helper()
		req := kmsg.NewPtrCreateACLsRequest()
		req.Version, req.Creations = 3, []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", Principal: "User:alice", Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Operation:           op, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}
		resp, err := q.Ask(t.Context(), q.Leader(t), req)
		if err != nil || resp.(*kmsg.CreateACLsResponse).Results[0].ErrorCode != 0 {
			t.Fatal(resp, err)
		}
	}
	const (
		topic  = "/v1/topics/t"
		both   = `{"numPartitions":3,"configs":{"retention.ms":1000,"cleanup.policy":null}}`
		create = `{"name":"t","replicationFactor":1,"configs":{"cleanup.policy":["compact"]}}`
		denied = "TOPIC_AUTHORIZATION_FAILED"
	)
	expect("admin", "POST", "/register_broker", newBroker, 200, "")
	expect("alice", "POST", "/v1/topics", create, 403, denied)
	expect("alice", "PATCH", topic, both, 403, denied) // not 404, which would tell her too much
	allow(kmsg.ACLOperationCreate)
	expect("alice", "POST", "/v1/topics", `{"name":"t","configs":{"retention.mss":null}}`, 400, "Unknown topic config name")
	expect("alice", "POST", "/v1/topics", create, 201, `"name":"t"`)
	expect("alice", "GET", "/v1/topics", "", 200, `"total":0`)

	allow(kmsg.ACLOperationAlter)
	expect("alice", "PATCH", topic, both, 403, denied)
	expect("admin", "GET", topic, "", 200, `"numPartitions":1`)
	expect("alice", "PATCH", topic, `{"numPartitions":2}`, 200, "")
	expect("alice", "GET", topic, "", 200, `"configs":null`)

	allow(kmsg.ACLOperationAlterConfigs)
	expect("alice", "PATCH", topic, both, 200, "")
	for _, part := range []string{`"configs":{"retention.ms":"1000"}`, `"numPartitions":3`} {
		expect("alice", "GET", topic, "", 200, part)
	}

	// Broker 5 has the only replicas, so their partitions stay offline.
	const elections, broker, notHers = "/v1/elections", "/v1/brokers/5", "CLUSTER_AUTHORIZATION_FAILED"
	expect("admin", "PUT", "/broker_registration_change", `{"brokerId":5,"fenced":true}`, 200, "")
	expect("alice", "POST", elections, `{"topic":"t","unclean":true}`, 403, notHers)
	expect("alice", "DELETE", broker, "", 403, notHers)
	expect("admin", "POST", elections, `{"unclean":true}`, 200, `"dryRun":true,"elected":0,"failed":3`)
	expect("admin", "DELETE", broker, "", 409, "such as t-0")

	expect("alice", "DELETE", topic, "", 403, denied)
	allow(kmsg.ACLOperationDelete)
	expect("alice", "DELETE", topic, "", 200, `"name":"t"`)
	expect("alice", "GET", topic, "", 404, "UNKNOWN_TOPIC_OR_PARTITION")
	expect("alice", "DELETE", topic, "", 404, "UNKNOWN_TOPIC_OR_PARTITION")
	expect("admin", "DELETE", broker, "", 200, `"brokerId":5`)
	expect("admin", "GET", broker, "", 404, "BROKER_ID_NOT_REGISTERED")
}
