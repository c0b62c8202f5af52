package events

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestEventsSayWhichConfigsTheControllerHasSet(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	n, _ := cmdtest.RunNode(t, cmdtest.Settings(t, "", "-d", t.TempDir()))
	c := cmdtest.NewCluster(t, 3, n)
	await := func(text string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "an event says "+text, func() error {
			if all := c.Send("GET", "/v1/events", ""); !strings.Contains(all, text) {
				return fmt.Errorf("the events are %s", all)
			}
			return nil
		})
	}
	addReplicas := func(topic string) {
		c.Send("POST", "/v1/topics", `{"name":%q,"numPartitions":1,"replicationFactor":1}`, topic)
		c.Send("POST", "/v1/reassignments", `{"partitions":[{"topic":%q,"partition":0,"replicas":[101,102,103]}]}`, topic)
		await("The controller keeps topic " + topic + " writable while replicas are being added: min.insync.replicas = 1.")
	}
	await("The controller set an automatic default for all brokers: min.insync.replicas = 2.")

	addReplicas("cancelled")
	c.Send("DELETE", "/v1/reassignments?topic=cancelled", "")
	await("The controller restored the minimum of topic cancelled after its moves")

	addReplicas("chosen")
	c.Send("PATCH", "/v1/topics/chosen", `{"configs":{"min.insync.replicas":3}}`)
	await("The configs of topic chosen changed: min.insync.replicas 1 → 3.")

	c.Send("POST", "/v1/topics", `{"name":"grown","numPartitions":1,"replicationFactor":2}`)
	c.Send("POST", "/v1/goals", `{"store":true,"add":[{"kind":"replicas","topic":"grown","replicas":3}]}`)
	await("The balancer changed the default configs of all brokers: follower.replication.throttled.rate = ")
}
