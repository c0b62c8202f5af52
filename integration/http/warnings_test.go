package http

import (
	"fmt"
	"slices"
	"strings"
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

func TestStatusWarnsOfDamageToTheOffsetsTopic(t *testing.T) {
	t.Parallel()
	y := startWithAuthorizer(t)
	registerBrokers(t, y, 101)
	const create = `{"name": "__consumer_offsets", "numPartitions": 3, "configs": {"cleanup.policy": "compact"}}`

	for _, step := range []struct{ method, path, body, want string }{
		{"POST", "/v1/topics", create, ""},
		{"POST", "/v1/topics", `{"name": "orders", "numPartitions": 3}`, ""},
		{"PATCH", "/v1/topics/orders", `{"numPartitions": 7}`, ""},
		{"DELETE", "/v1/topics/orders", "", ""},
		{"PATCH", "/v1/topics/__consumer_offsets", `{"numPartitions": 7}`, "EXPANDED"},
		{"PATCH", "/v1/topics/__consumer_offsets", `{"configs": {"cleanup.policy": "delete"}}`, "EXPANDED MISCONFIGURED"},
		{"DELETE", "/v1/topics/__consumer_offsets", "", "DELETED"},
		{"POST", "/v1/topics", create, "DELETED"},
	} {
		must[struct{}](t, y, step.method, step.path, step.body)
		harness.Eventually(t, time.Minute, fmt.Sprintf("the status follows %+v", step), func() error {
			var got []string
			for _, check := range must[struct{ Checks []struct{ Code string } }](t, y, "GET", "/v1/health", "").Checks {
				if damage, found := strings.CutPrefix(check.Code, "INTERNAL_TOPIC_"); found {
					got = append(got, damage)
				}
			}
			if !slices.Equal(got, strings.Fields(step.want)) {
				return fmt.Errorf("the checks of internal topics are %v", got)
			}
			return nil
		})
	}
}
