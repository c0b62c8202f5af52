package http

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// expectFunc sends a request as a user. It ends the test unless the response has a status and contains a text.
type expectFunc func(user, method, path, body string, status int, part string)

// startSecuredQuorum returns a quorum with an authorizer, and a function that sends requests to one of its standbys.
func startSecuredQuorum(t *testing.T) (*harness.Quorum, expectFunc) {
	files := harness.NewSecured(t, "mtls")
	q := files.StartQuorum(t)
	standby := q.Nodes[(q.Leader(t)+1)%len(q.Nodes)]
	return q, func(user, method, path, body string, status int, part string) {
		t.Helper()
		transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: files.Client(t, user)}
		client := &http.Client{Transport: transport}
		a, err := ask(t.Context(), client, method, "https://"+standby.Addr+path, body)
		if err != nil || a.Status != status || !strings.Contains(string(a.Body), part) {
			t.Fatalf("%s %s %s by %s: %v %v, want %d with %s", method, path, body, user, a, err, status, part)
		}
	}
}

// TestStandbyChangesTopicsAsItsCaller gives alice one permission after the other. Each of her
// requests goes to a standby, which must show her own change at once.
func TestStandbyChangesTopicsAsItsCaller(t *testing.T) {
	t.Parallel()
	q, expect := startSecuredQuorum(t)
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
	expect("alice", "PATCH", topic, `{"numPartitions":2}`, 200, `"changes":[{"name":"numPartitions","before":"1","after":"2"}]`)
	expect("alice", "GET", "/v1/topics?include=configs", "", 200, `"configs":null`)
	expect("alice", "POST", "/v1/previews/topics", `{"topics":[{"name":"u"}]}`, 200, denied)
	expect("alice", "GET", topic, "", 200, `"configs":null`)

	allow(kmsg.ACLOperationAlterConfigs)
	expect("alice", "PATCH", topic, both, 200, "")
	for _, part := range []string{`"configs":{"retention.ms":"1000"}`, `"numPartitions":3`} {
		expect("alice", "GET", topic, "", 200, part)
	}

	expect("alice", "GET", "/v1/topics?include=configs", "", 200, `"configs":{"retention.ms":"1000"}`)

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

// TestStandbyChangesACLsQuotasAndConfigsAsItsCaller is the same for the routes that need permissions on the cluster.
func TestStandbyChangesACLsQuotasAndConfigsAsItsCaller(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	_, expect := startSecuredQuorum(t)
	grant := func(permission, operation string) { grantOnCluster(expect, permission, operation) }
	const (
		quotas = "/v1/quotas?user=bob"
		quota  = `{"quotas":{"producer_byte_rate":1000}}`
		ofFive = "/v1/brokers/5/configs"
		config = `{"configs":{"max.connections":1000}}`
		ofBob  = "/v1/acls?principal=User:bob"
		denied = "CLUSTER_AUTHORIZATION_FAILED"
	)
	expect("admin", "POST", "/register_broker", newBroker, 200, "")
	expect("alice", "GET", ofBob, "", 403, denied)
	grant("ALLOW", "DESCRIBE")
	expect("alice", "GET", ofBob, "", 200, `"acls":[]`)
	expect("alice", "GET", quotas, "", 403, denied)
	expect("alice", "GET", "/v1/brokers/6/configs", "", 403, denied) // not 404, which would tell her too much

	grant("ALLOW", "DESCRIBE_CONFIGS")
	expect("alice", "PATCH", quotas, quota, 403, denied)
	expect("alice", "DELETE", quotas, "", 403, denied)
	expect("alice", "PATCH", ofFive, config, 403, denied)
	expect("alice", "DELETE", ofFive+"/max.connections", "", 403, denied)

	grant("ALLOW", "ALTER_CONFIGS")
	expect("alice", "PATCH", quotas, quota, 200, "")
	expect("alice", "GET", quotas, "", 200, `"producer_byte_rate":1000`)
	expect("alice", "PATCH", ofFive, config, 200, "")
	expect("alice", "GET", ofFive, "", 200, `"max.connections":"1000"`)
	expect("alice", "POST", "/v1/acls", newACL, 403, denied)
	expect("alice", "DELETE", ofBob, "", 403, denied)

	// A standby is no broker, which would have checked this value. It would make the broker drop all later changes.
	expect("alice", "PATCH", ofFive, `{"configs":{"log.retention.ms":"soon"}}`, 400, "INVALID_CONFIG")
	expect("alice", "PATCH", ofFive, `{"configs":{"num.io.threads":1000}}`, 400, "Only a broker can check")

	grant("ALLOW", "ALTER")
	expect("alice", "POST", "/v1/acls", newACL, 201, "")
	expect("alice", "DELETE", ofBob+"&resourceName=a;b", "", 400, "invalid") // A proxy would drop that parameter.
	expect("alice", "GET", ofBob, "", 200, `"total":1`)
	expect("alice", "DELETE", ofBob, "", 200, `"resourceName":"g"`)
	expect("alice", "GET", ofBob, "", 200, `"total":0`)

	for eventType, request := range map[string]string{
		"acl.created": "CreateACLs", "acl.deleted": "DeleteACLs",
		"quota.changed": "AlterClientQuotas", "broker.configured": "IncrementalAlterConfigs",
	} {
		expect("admin", "GET", "/v1/events?principal=User:alice&type="+eventType, "", 200, `"request":"`+request+`"`)
	}

	// The response to a change is no way around a denial.
	grant("DENY", "DESCRIBE_CONFIGS")
	expect("alice", "PATCH", quotas, quota, 200, `"quotas":null`)
	expect("alice", "DELETE", quotas, "", 200, `"deleted":null`)
	expect("admin", "GET", quotas, "", 200, `"total":0`)
	expect("alice", "PATCH", ofFive, config, 200, `"configs":null`)
	expect("alice", "DELETE", ofFive+"/max.connections", "", 200, `"deleted":null`)
	expect("admin", "GET", ofFive, "", 200, `"configs":{}`)
}
