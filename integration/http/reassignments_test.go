package http

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const reassignments, cancellations = "/v1/reassignments", "/v1/reassignments/cancellations"

// moves returns the body that reassigns some partitions of a topic to the same replicas.
func moves(topic, replicas string, partitions ...int) string {
	var entries []string
	for _, id := range partitions {
		entries = append(entries, fmt.Sprintf(`{"topic":%q,"partition":%d,"replicas":%s}`, topic, id, replicas))
	}
	return `{"partitions":[` + strings.Join(entries, ",") + `]}`
}

// fencedBroker registers a broker that never catches up, so that reassignments to it stay in progress.
const fencedBroker, fence = `{"brokerId":9,"brokerHost":"h","brokerPort":9}`, `{"brokerId":9,"fenced":true}`

func TestReassignmentsStartTogetherAndCancelSeparately(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101)
	must[any](t, y, "POST", "/register_broker", fencedBroker)
	must[any](t, y, "PUT", "/broker_registration_change", fence)
	must[any](t, y, "POST", "/v1/topics", `{"name":"t","numPartitions":11,"replicationFactor":1}`)
	must[any](t, y, "POST", "/v1/topics", `{"name":"t-1","replicationFactor":1}`)

	for body, part := range map[string]string{
		moves("t", "[9]", 0, 0):                         "repeats partition 0",
		moves("t", "null", 0):                           "no field replicas",
		moves("t", "[]", 0):                             "at least one broker",
		moves("t", "[null]", 0):                         "Entry 1",
		moves("t", "[7]", 0):                            "Broker 7 is not registered",
		`{"partitions":[{"topic":"t","replicas":[9]}]}`: "partition is missing",
		`{"partitions":[null]}`:                         "Entry 1",
		`{"version":2}`:                                 "must be 1",
	} {
		expect(t, y, "POST", reassignments, body, 400, part)
	}
	expect(t, y, "POST", reassignments, moves("t", "[9]", 0, 11), 404, "because of t-11")
	expect(t, y, "POST", reassignments+"?allowReplicationFactorChange=false", moves("t", "[101,9]", 0), 400, "INVALID_REPLICATION_FACTOR")
	expect(t, y, "POST", reassignments+"?validateOnly=true", moves("t", "[9]", 0), 200, `"validateOnly":true`)
	expect(t, y, "POST", reassignments+"?validateOnly=true", moves("t", "[101]", 0), 200, `"risks":[]`)
	expect(t, y, "POST", reassignments, moves("t", `[101],"log_dirs":["/data"]`, 0), 400, "as log_dirs asks")
	expect(t, y, "POST", reassignments, moves("t", `[101],"log_dirs":["any","any"]`, 0), 400, "for each replica")
	expect(t, y, "GET", reassignments, "", 200, `"total":0`)

	expect(t, y, "POST", reassignments, moves("t", `[9],"log_dirs":["any"]`, 10, 2, 0), 200, `"accepted":3`)
	expect(t, y, "POST", reassignments, moves("t-1", "[101,9]", 0), 200, "")
	expect(t, y, "GET", "/v1/events?topic=t", "", 200, "reassignment.started")
	expect(t, y, "GET", reassignments+"?topic=t-1", "", 200,
		`[{"topic":"t-1","partition":0,"replicas":[101,9],"addingReplicas":[9],"removingReplicas":[],"isr":[101],"byBalancer":false}]`)

	var listed []string
	for after := new(""); after != nil; {
		page := must[struct {
			Next          *string
			Reassignments []struct {
				Topic     string
				Partition int
			}
		}](t, y, "GET", reassignments+"?limit=1&after="+*after, "")
		listed = append(listed, fmt.Sprint(page.Reassignments))
		after = page.Next
	}
	if want := []string{"[{t 0}]", "[{t 2}]", "[{t 10}]", "[{t-1 0}]"}; !slices.Equal(listed, want) {
		t.Errorf("the pages have %q, want %q", listed, want)
	}

	for _, query := range []string{"", "?topic=", "?partition=0", "?all=true&topic=t", "?all=true&partition=0", "?topic=t&partition="} {
		expect(t, y, "DELETE", reassignments+query, "", 400, "")
	}
	expect(t, y, "DELETE", reassignments+"?topic=none", "", 404, "")
	expect(t, y, "DELETE", reassignments+"?topic=t&partition=1", "", 409, "NO_REASSIGNMENT_IN_PROGRESS")
	expect(t, y, "DELETE", reassignments+"?topic=t&partition=2", "", 200, `"cancelled":1`)
	expect(t, y, "DELETE", reassignments+"?topic=t&validateOnly=true", "", 200, `"risks":[]`)
	expect(t, y, "GET", reassignments+"?limit=1&after=t*0000099999", "", 200, `"total":3,"next":null,"reassignments":[{"topic":"t-1"`)

	const list = `{"partitions":[{"topic":"none","partition":0},{"topic":"t","partition":-1},{"topic":"t","partition":10}]}`
	expect(t, y, "POST", cancellations, `{"partitions":[]}`, 400, "no partition")
	expect(t, y, "POST", cancellations, `{"partitions":[{"topic":"t"}]}`, 400, "partition is missing")
	expect(t, y, "POST", cancellations+"?validateOnly=true", list, 200, `"cancelled":1,"failed":2`)
	expect(t, y, "POST", cancellations, list, 200, `"cancelled":1,"failed":2`)
	expect(t, y, "DELETE", reassignments+"?topic=t", "", 200, `"cancelled":1`)
	expect(t, y, "DELETE", reassignments+"?all=true", "", 200, `"cancelled":1`)
	expect(t, y, "GET", reassignments, "", 200, `"total":0`)
}

func TestStandbyReassignsAndChangesFeaturesAsItsCaller(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	_, expect := startSecuredQuorum(t)
	const denied, downgrade = "CLUSTER_AUTHORIZATION_FAILED", `{"features":{"group.version":0},"allowDowngrade":true}`
	expect("admin", "POST", "/register_broker", newBroker, 200, "")
	expect("admin", "POST", "/v1/topics", `{"name":"t","replicationFactor":1}`, 201, "")
	expect("admin", "POST", "/register_broker", fencedBroker, 200, "")
	expect("admin", "PUT", "/broker_registration_change", fence, 200, "")

	grantOnCluster(expect, "ALLOW", "DESCRIBE")
	expect("alice", "PATCH", "/v1/features?validateOnly=true", downgrade, 403, denied)
	expect("alice", "POST", reassignments+"?validateOnly=true", moves("none", "[9]", 0), 403, denied)
	expect("alice", "DELETE", reassignments+"?topic=none", "", 403, denied) // not 404, which would tell her too much
	expect("alice", "DELETE", reassignments+"?topic=none&partition=0", "", 403, denied)
	expect("alice", "DELETE", reassignments+"?topic=none&partition=0&validateOnly=true", "", 403, denied)

	grantOnCluster(expect, "ALLOW", "ALTER")
	expect("alice", "POST", reassignments+"?validateOnly=true", moves("t", "[9]", 0), 200,
		`"accepted":1,"validateOnly":true,"risks":[{"code":"NOT_CHECKED"`) // She may not describe the topic.
	expect("alice", "PATCH", "/v1/features", downgrade, 200, "")
	expect("alice", "GET", "/v1/features", "", 200, `"name":"group.version","level":0`)
	expect("alice", "POST", reassignments, moves("t", "[9]", 0), 200, "")
	expect("alice", "GET", reassignments, "", 200, `"removingReplicas":[5],"isr":null,"byBalancer":null`)

	grantOnCluster(expect, "DENY", "DESCRIBE")
	expect("alice", "DELETE", reassignments+"?all=true", "", 403, denied)
	expect("alice", "DELETE", reassignments+"?topic=t&partition=0", "", 200, `"cancelled":1`)
}
