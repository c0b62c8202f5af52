package promises

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// call sends an HTTP request and returns the status and the body of the response.
func call(t *testing.T, y *harness.Yakt, method, path, body string) (int, string) {
	t.Helper()
	response, err := y.Do(method, path, strings.NewReader(body))
	must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(t, err)
	return response.StatusCode, string(text)
}

// ask sends a Kafka request. The test fails if the response has an error code at any level.
func ask(t *testing.T, y *harness.Yakt, req kmsg.Request) kmsg.Response {
	t.Helper()
	conn, err := y.Dial(t.Context(), "promises")
	must(t, err)
	defer conn.Close()
	return askOn(t, conn, req)
}

// askOn is ask on an open connection.
func askOn(t *testing.T, conn *harness.Conn, req kmsg.Request) kmsg.Response {
	t.Helper()
	resp, err := conn.Request(req)
	must(t, err)
	text, err := json.Marshal(resp)
	must(t, err)
	if bytes.Count(text, []byte(`"ErrorCode":`)) != bytes.Count(text, []byte(`"ErrorCode":0`)) {
		t.Fatalf("%s: %s", kmsg.NameForKey(req.Key()), text)
	}
	return resp
}

// changeTopics writes the records that every release has: brokers, topics, partitions, configs and
// producer ids. Each round uses other names.
func changeTopics(t *testing.T, y *harness.Yakt, round int) {
	t.Helper()
	change := func(method, path, body string, args ...any) {
		t.Helper()
		if status, text := call(t, y, method, path, fmt.Sprintf(body, args...)); status >= 300 {
			t.Fatalf("%s %s: %d %s", method, path, status, text)
		}
	}
	first := 200 + 10*round
	for id := first; id < first+3; id++ {
		change("POST", "/register_broker",
			`{"brokerId":%d,"brokerHost":"broker.invalid","brokerPort":9092,"rackId":"r%[1]d"}`, id)
	}
	change("POST", "/create_topic",
		`{"name":"kept-%d","numPartitions":3,"replicationFactor":3,"configs":{"retention.ms":"1000"}}`, round)
	change("POST", "/create_topic", `{"name":"deleted-%d"}`, round)
	change("POST", "/create_partition", `{"topicName":"kept-%d"}`, round)
	change("POST", fmt.Sprint("/register_producer/", first), "")
	change("PUT", "/broker_registration_change", `{"brokerId":%d,"fenced":true}`, first+1)
	change("PUT", fmt.Sprint("/delete_broker/", first+2), "")
	ask(t, y, &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 60_000,
		TopicNames: []string{fmt.Sprint("deleted-", round)},
	})
	topic := []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: fmt.Sprint("kept-", round),
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}}
	ask(t, y, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: topic})
}

// changeSecurity writes the records that came after the first release: ACLs, quotas, users and
// feature levels.
func changeSecurity(t *testing.T, y *harness.Yakt, round int) {
	t.Helper()
	kept, deleted := fmt.Sprint("kept-", round), fmt.Sprint("deleted-", round)
	for _, name := range []string{kept, deleted} {
		ask(t, y, &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, Principal: "User:" + name, Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Operation:           kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}})
		ask(t, y, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: name, Mechanism: 1, Iterations: 4096, Salt: []byte(name), SaltedPassword: make([]byte, 32),
		}}})
	}
	ask(t, y, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &deleted,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
	ask(t, y, &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: deleted, Mechanism: 1}},
	})
	ask(t, y, &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &kept}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "request_percentage", Value: 12.5}},
	}}})
	ask(t, y, &kmsg.UpdateFeaturesRequest{Version: 1, TimeoutMillis: 60_000,
		FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: "transaction.version", MaxVersionLevel: int16(round % 2), UpgradeType: 2},
		},
	})
	createToken(t, y, kept)
	ask(t, y, envelope(deleted, &kmsg.ExpireDelegationTokenRequest{
		Version: 2, HMAC: createToken(t, y, deleted), ExpiryPeriodMillis: -1,
	}))
}

// createToken returns the secret of a new delegation token.
func createToken(t *testing.T, y *harness.Yakt, user string) []byte {
	forwarded := ask(t, y, envelope(user, &kmsg.CreateDelegationTokenRequest{Version: 2, MaxLifetimeMillis: -1}))
	created := kmsg.CreateDelegationTokenResponse{Version: 2}
	const header = 5 // the correlation id, and no tagged fields
	must(t, created.ReadFrom(forwarded.(*kmsg.EnvelopeResponse).ResponseData[header:]))
	if created.ErrorCode != 0 {
		t.Fatalf("no token: %+v", created)
	}
	return created.HMAC
}

// envelope returns a request as a broker forwards it for an authenticated user.
func envelope(user string, req kmsg.Request) *kmsg.EnvelopeRequest {
	const size = 4
	return &kmsg.EnvelopeRequest{
		RequestData:       new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)[size:],
		RequestPrincipal:  fmt.Appendf(nil, "\x00\x00\x05User%c%s\x00\x00", len(user)+1, user),
		ClientHostAddress: []byte{127, 0, 0, 1},
	}
}

// withSecurity lets a node store ACLs and tokens. It still allows everything.
var withSecurity = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true", "delegation.token.secret.key=key",
	"delegation.token.max.lifetime.ms=" + centuryMs, "delegation.token.expiry.time.ms=" + centuryMs,
}

// walkJSON calls visit for each value in a sequence of JSON documents, also for lists and objects.
// A path is like .topics[2].name.
func walkJSON(t *testing.T, text string, visit func(path string, value any)) {
	t.Helper()
	var walk func(path string, value any)
	walk = func(path string, value any) {
		visit(path, value)
		switch value := value.(type) {
		case map[string]any:
			for name, member := range value {
				walk(path+"."+name, member)
			}
		case []any:
			for i, element := range value {
				walk(fmt.Sprintf("%s[%d]", path, i), element)
			}
		}
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	for decoder.More() {
		var document any
		must(t, decoder.Decode(&document))
		walk("", document)
	}
}
