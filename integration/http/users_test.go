package http

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// credentialsByKafka returns a user's mechanisms and iterations, as Kafka's protocol describes them.
func credentialsByKafka(t *testing.T, y *harness.Yakt, user string) string {
	t.Helper()
	conn, err := y.Dial(context.Background(), "users")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	req := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}}}
	resp, err := conn.Request(req)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, c := range resp.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results[0].CredentialInfos {
		all = append(all, fmt.Sprint(c.Mechanism, ":", c.Iterations))
	}
	return strings.Join(all, " ")
}

func TestUsersChangeAsAWhole(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	const alice = "/v1/users/alice"
	for _, step := range []struct {
		method, path, body string
		status             int
		part, credentials  string
	}{
		{"GET", alice, "", 404, "RESOURCE_NOT_FOUND", ""},
		{"DELETE", alice, "", 404, "RESOURCE_NOT_FOUND", ""},
		{"PUT", alice + "?validateOnly=true", `{"password":"p4ss"}`, 200, `"risks":[]`, ""},
		{"PUT", alice + "?createOnly=true", `{"password":"p4ss","iterations":5000}`, 200, "", "1:5000 2:5000"},
		{"PUT", alice + "?createOnly=true", `{"password":"p4ss"}`, 409, "already exists", "1:5000 2:5000"},
		{"PUT", alice, `{"password":"p4ss","mechanism":"SCRAM-SHA-512","iterations":8192}`, 200, "SCRAM-SHA-256 keeps", "1:5000 2:8192"},
		{"GET", "/v1/users", "", 200, `"total":1`, "1:5000 2:8192"},
		{"DELETE", alice + "?mechanism=", "", 400, "mechanism must be", "1:5000 2:8192"},
		{"DELETE", alice + "?mechanism=SCRAM-SHA-256", "", 200, "", "2:8192"},
		{"PUT", alice + "?createOnly=true", `{"password":"p4ss","mechanism":"SCRAM-SHA-256"}`, 409, "", "2:8192"},
		{"PUT", alice, `{"password":"p4ss"}`, 200, "", "2:8192"},
		{"DELETE", alice, "", 200, `"credentials":[]`, ""},
	} {
		expect(t, y, step.method, step.path, step.body, step.status, step.part)
		if got := credentialsByKafka(t, y, "alice"); got != step.credentials {
			t.Fatalf("after %v, alice has %q", step, got)
		}
	}
	if history := expect(t, y, "GET", "/v1/events", "", 200, "alice"); strings.Contains(history, "p4ss") {
		t.Errorf("the history has the password: %s", history)
	}
}

// TestStandbyChangesUsersAsItsCaller also has names that need escapes, which must survive the forwarding.
func TestStandbyChangesUsersAsItsCaller(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	_, expect := startSecuredQuorum(t)
	const bob, password, denied = "/v1/users/bob", `{"password":"p"}`, "CLUSTER_AUTHORIZATION_FAILED"
	salted := `{"salted":[{"mechanism":"SCRAM-SHA-256","iterations":4096,"salt":"AA==","saltedPassword":"` +
		strings.Repeat("A", 43) + `="}]}`

	for _, name := range []string{"a/b", "a/", "CN=a b,O=c", "100%", "a%2Fb", "ü/?#", ".."} {
		path := "/v1/users/" + url.PathEscape(name)
		named := `"name":"` + name + `"`
		expect("admin", "PUT", path+"?createOnly=true", password, 200, named)
		expect("admin", "GET", path, "", 200, named)
		expect("admin", "DELETE", path, "", 200, named)
	}

	expect("alice", "GET", bob, "", 403, denied) // not 404, which would tell her too much
	expect("alice", "DELETE", bob, "", 403, denied)
	grantOnCluster(expect, "ALLOW", "DESCRIBE")
	expect("alice", "PUT", bob, password, 403, denied)
	expect("alice", "PUT", bob, salted, 403, denied)

	grantOnCluster(expect, "ALLOW", "ALTER")
	expect("alice", "PUT", bob, password, 200, "SCRAM-SHA-512")
	grantOnCluster(expect, "DENY", "DESCRIBE")
	expect("alice", "PUT", bob, salted, 200, `"credentials":null`)
	expect("alice", "PUT", bob+"?createOnly=true", password, 403, denied) // not 409
}

// grantOnCluster creates an ACL for alice.
func grantOnCluster(expect expectFunc, permission, operation string) {
	expect("admin", "POST", "/v1/acls", `{"resourceType":"CLUSTER","resourceName":"kafka-cluster",`+
		`"principal":"User:alice","operation":"`+operation+`","permissionType":"`+permission+`"}`, 201, "")
}
