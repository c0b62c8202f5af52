package http

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"yakt/integration/harness"
)

func TestRulesWithoutEffectAreStoredWithAWarning(t *testing.T) {
	t.Parallel()
	y := startWithAuthorizer(t)
	registerBrokers(t, y, 101)
	const deny = `{"resourceType": "TOPIC", "principal": "User:alice", "operation": "READ", "permissionType": "DENY", `
	type check struct {
		Code  string
		Total int
	}

	for _, step := range []struct {
		method, path, body string
		warnings           int
		// noted is the number of rules in the note of the status after the step.
		noted int
	}{
		{"POST", "/v1/acls", deny + `"resourceName": "orders-", "patternType": "PREFIXED"}`, 0, 0},
		{"PATCH", "/v1/quotas?user=alice", `{"quotas": {"producer_byte_rate": 1000}}`, 0, 0},
		{"PATCH", "/v1/cluster/configs", `{"configs": {"log.retention.ms": 1000, "my.plugin.size": 1}}`, 0, 0},

		{"POST", "/v1/acls", deny + `"resourceName": "orders-*", "host": "::1"}`, 2, 1},
		{"PATCH", "/v1/quotas?user=User:alice", `{"quotas": {"producer_byte_rate": 1000}}`, 1, 2},
		{"PATCH", "/v1/cluster/configs", `{"configs": {"retention.ms": 1000}}`, 1, 3},
		{"PATCH", "/v1/brokers/101/configs", `{"configs": {"max.conections": 1000}}`, 1, 4},

		{"PATCH", "/v1/brokers/101/configs", `{"configs": {"max.conections": null}}`, 0, 3},
		{"DELETE", "/v1/cluster/configs/retention.ms", "", 0, 2},
		{"PATCH", "/v1/quotas?user=User:alice", `{"quotas": {"producer_byte_rate": null}}`, 0, 1},
		{"DELETE", "/v1/acls?resourceName=orders-*", "", 0, 0},
	} {
		warnings := must[struct{ Warnings []string }](t, y, step.method, step.path, step.body).Warnings
		checks := must[struct{ Checks []check }](t, y, "GET", "/v1/health", "").Checks
		noted := 0
		if i := slices.IndexFunc(checks, func(c check) bool { return c.Code == "RULES_WITHOUT_EFFECT" }); i >= 0 {
			noted = checks[i].Total
		}
		if len(warnings) != step.warnings || noted != step.noted {
			t.Errorf("%+v: the warnings are %q, and the status notes %d rules", step, warnings, noted)
		}
	}
}

func TestStatusWarnsOfPartitionsAddedToTheOffsetsTopic(t *testing.T) {
	t.Parallel()
	y := startWithAuthorizer(t)
	registerBrokers(t, y, 101)
	type check struct{ Code string }

	for _, step := range []struct {
		method, path, body string
		warns              bool
	}{
		{"POST", "/v1/topics", `{"name": "__consumer_offsets", "numPartitions": 3}`, false},
		{"POST", "/v1/topics", `{"name": "orders", "numPartitions": 3}`, false},
		{"PATCH", "/v1/topics/orders", `{"numPartitions": 7}`, false},
		{"PATCH", "/v1/topics/__consumer_offsets", `{"numPartitions": 7}`, true},
		{"DELETE", "/v1/topics/__consumer_offsets", "", false},
		{"POST", "/v1/topics", `{"name": "__consumer_offsets", "numPartitions": 7}`, false},
	} {
		must[struct{}](t, y, step.method, step.path, step.body)
		harness.Eventually(t, time.Minute, fmt.Sprintf("the status follows %+v", step), func() error {
			checks := must[struct{ Checks []check }](t, y, "GET", "/v1/health", "").Checks
			if slices.Contains(checks, check{"INTERNAL_TOPIC_EXPANDED"}) != step.warns {
				return fmt.Errorf("the checks are %v", checks)
			}
			return nil
		})
	}
}
