package http

import (
	"strings"
	"testing"

	"yakt/httpapi/api"
	"yakt/integration/harness"
)

func TestApplyRefusesTheRisksThatItDoesNotAccept(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101)
	expect(t, y, "POST", "/v1/apply", `{"owner":"shop","topics":[{"name":"a"},{"name":"b"},{"name":"c"},{"name":"d"}]}`, 200, `"applied":true`)

	const half = `"owner":"shop","prune":true,"topics":[{"name":"a"},{"name":"b","numPartitions":2}]`
	expect(t, y, "POST", "/v1/apply?validateOnly=true", `{`+half+`}`, 200, `"unaccepted":["PARTITIONS_ADDED","TOPIC_DELETED"]`)
	expect(t, y, "POST", "/v1/apply", `{`+half+`,"acceptRisks":["TOPIC_DELETED"]}`, 400, "risks PARTITIONS_ADDED.")
	expect(t, y, "GET", "/v1/topics", "", 200, `"total":4`)
	expect(t, y, "POST", "/v1/apply", `{`+half+`,"yes":true}`, 200, `"applied":true`)
	expect(t, y, "GET", "/v1/topics/b", "", 200, `"owner":"shop"`)

	// A rename deletes only half of the topics, but also creates one.
	const rename = `"owner":"shop","prune":true,"yes":true,"topics":[{"name":"a"},{"name":"renamed"}]`
	expect(t, y, "POST", "/v1/apply", `{`+rename+`,"acceptRisks":["MANY_TOPICS_PRUNED"]}`, 400, "risks MANY_TOPICS_PRUNED.")
	expect(t, y, "POST", "/v1/apply", `{`+rename+`,"pruneTopics":["b"]}`, 200, `"applied":true`)

	const all = `"owner":"shop","prune":true,"yes":true,"principals":[{"principal":"User:a"}]`
	expect(t, y, "POST", "/v1/apply", `{`+all+`,"pruneTopics":["a"]}`, 400, "risks MANY_TOPICS_PRUNED.")
	expect(t, y, "POST", "/v1/apply", `{`+all+`,"plan":"guessed"}`, 409, "INVALID_UPDATE_VERSION")
	reviewed := must[api.Diff](t, y, "POST", "/v1/diff", `{`+all+`}`)
	expect(t, y, "POST", "/v1/apply", `{`+all+`,"plan":"`+reviewed.Plan+`"}`, 200, `"applied":true`)
	expect(t, y, "GET", "/v1/topics", "", 200, `"total":0`)
}

func TestApplyThatLocksOutItsCallerNeedsTheCode(t *testing.T) {
	t.Parallel()
	_, expect := startSecuredQuorum(t)
	const acls = `"acls":[{"resourceType":"CLUSTER","resourceName":"kafka-cluster","operation":"ALL","permissionType":"ALLOW"}]`
	expect("admin", "POST", "/v1/apply", `{"owner":"ci","yes":true,"principals":[{"principal":"User:alice",`+acls+`}]}`, 200, `"applied":true`)

	const revoke = `"owner":"ci","yes":true,"principals":[{"principal":"User:alice"}]`
	expect("alice", "POST", "/v1/apply", `{`+revoke+`}`, 400, "risks CALLER_LOCKED_OUT.")
	expect("alice", "POST", "/v1/apply", `{`+revoke+`,"acceptRisks":["CALLER_LOCKED_OUT"]}`, 200, `"applied":true`)
	expect("alice", "POST", "/v1/diff/salts", `{"users":["bob"]}`, 403, "ALTER")
}

func TestAnotherFactorBecomesAGoalOfTheSameApply(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101, 102, 103)
	topic := func(fields string) string {
		return `{"yes":true,"topics":[{"name":"t",` + fields + `},{"name":"new"}]}`
	}
	expect(t, y, "POST", "/v1/topics", `{"name":"t","replicationFactor":2,"configs":{"min.insync.replicas":2}}`, 201, "")

	expect(t, y, "POST", "/v1/apply", topic(`"replicationFactor":4`), 400, "too few brokers")
	expect(t, y, "POST", "/v1/apply", topic(`"replicationFactor":1`), 400, "min.insync.replicas")
	expect(t, y, "GET", "/v1/topics/new", "", 404, "")
	expect(t, y, "POST", "/v1/diff", topic(`"replicationFactor":1,"configs":{"min.insync.replicas":"1"}`), 200, "copies 0 replicas and drops 1")

	expect(t, y, "POST", "/v1/apply", topic(`"replicationFactor":3`), 200, "REPLICAS_MOVE")
	expect(t, y, "GET", "/v1/goals", "", 200, `"topic":"t","replicas":3`)
	expect(t, y, "POST", "/v1/diff", topic(`"replicationFactor":3`), 200, `"changes":[]`) // These brokers never finish the move.
}

func TestApplyNamesTheMistakesOfItsBodyWithoutTheirValues(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	for body, detail := range map[string]string{
		``:                                 "not valid JSON",
		`[]`:                               "JSON object",
		`{"topic":[]}`:                     `Unknown field \"/topic\"`,
		`{"owner":"a","owner":"b"}`:        "occurs twice",
		`{"topics":{}}`:                    "must be a list",
		`{"topics":["SECRET"]}`:            "must be an object",
		`{"topics":[{"configs":{"a":1}}]}`: `/topics/0/configs/a\" must be a string`,
		`{"topics":[{"numPartitions":0}]}`: "at least 1",
		`{"users":[{"name":"a"}]}`:         "mechanisms is missing",
		`{"principals":[{"acls":[{}]}]}`:   "resourceType cannot be",
		`{"quotas":[{"ip":"a","defaultIp":true}]}`:             "give one of them",
		`{"users":[{"salted":[{"saltedPassword":"SECRET"}]}]}`: "in base64",
		`{"users":[{"salted":[{"saltedPassword":SECRET}]}]}`:   "not valid JSON",

		`{"topics":[` + strings.Repeat("{},", api.MaxApplyObjects) + `{}]}`: "send at most",
		`{"topics":[` + strings.Repeat("{},", 1_500_000) + `{}]}`:           "more than 1500000 values",
	} {
		if got := expect(t, y, "POST", "/v1/diff", body, 400, detail); strings.Contains(got, "SECRET") {
			t.Errorf("the problem quotes a value: %s", got)
		}
	}
}
