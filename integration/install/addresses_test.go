package install

// When all controller pods are deleted, they return with new addresses. CoreDNS and a broker's JVM each keep the old ones
// for up to 30 seconds, and the broker's heartbeats go nowhere meanwhile. This file checks that such a broker is not fenced.

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// brokerPod runs the broker 101 with the settings that the chart's notes give. It stays down once it is killed.
const brokerPod = `
apiVersion: v1
kind: Pod
metadata: {name: broker}
spec:
  enableServiceLinks: false
  restartPolicy: Never
  containers:
    - name: kafka
      image: ` + kafkaImage + `
      env:
        - {name: ADDRESS, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: CLUSTER_ID, value: ` + clusterID + `}
        - {name: KAFKA_NODE_ID, value: "101"}
        - {name: KAFKA_PROCESS_ROLES, value: broker}
        - {name: KAFKA_LISTENERS, value: "PLAINTEXT://$(ADDRESS):9092"}
        - {name: KAFKA_LOG_DIRS, value: ` + dataDir + `}
        - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
        - name: KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS
          value: yakt-1` + podDomain + `:9093,yakt-2` + podDomain + `:9093,yakt-3` + podDomain + `:9093
`

// waitForBroker waits until the first controller has the broker as fenced, or as unfenced.
func (c *cluster) waitForBroker(fenced bool) {
	c.t.Helper()
	await(c.t, fmt.Sprint("the broker has fenced=", fenced), func() error {
		body, err := c.get(c.url(c.pod("yakt-1")) + "/get_metadata")
		if err != nil {
			return err
		}
		var metadata harness.Metadata
		if err := json.Unmarshal(body, &metadata); err != nil {
			return err
		}
		if broker, ok := metadata.Broker(101); !ok || broker.Fenced != fenced {
			return fmt.Errorf("the brokers are %+v", metadata.Brokers)
		}
		return nil
	})
}

// waitForHeartbeat waits until one of the present pods has accepted a broker's heartbeat.
func (c *cluster) waitForHeartbeat() {
	c.t.Helper()
	const accepted = `kafka_network_requestmetrics_errors_total{error="NONE",request="BrokerHeartbeat"}`
	await(c.t, "a heartbeat arrives", func() error {
		pods, failures := c.pods()
		for _, p := range pods {
			metrics, err := c.get(c.url(p) + "/metrics")
			if strings.Contains(string(metrics), accepted) {
				return nil
			}
			failures = errors.Join(failures, err)
		}
		return errors.Join(errors.New("no controller counts one"), failures)
	})
}

func TestNewAddressesFenceOnlyADeadBroker(t *testing.T) {
	tier.Soak(t, "kubernetes")
	const (
		tries      = 10
		deletePods = "kubectl delete pod yakt-1 yakt-2 yakt-3 --wait=false" // see Kubernetes issue 135562
		events     = "kubectl exec yakt-1 -- yakt events"
		fenced     = "101 was fenced"
	)
	c := startCluster(t, 1)
	c.buildKafka()
	c.rig.Load(t, kafkaImage)
	c.installChart("")
	write(t, filepath.Join(c.dir, "broker.yaml"), brokerPod)
	c.sh("kubectl create -f broker.yaml")
	c.waitForBroker(false)
	c.commit()

	for try := 1; try <= tries; try++ {
		before := c.pod("yakt-1").Status.PodIP
		c.sh(deletePods)
		c.waitFor(state, "Ready Ready Ready")
		if c.pod("yakt-1").Status.PodIP == before {
			t.Fatal("the pod has kept its address")
		}

		c.waitForHeartbeat()
		c.checkQuorum(3) // After this, the first controller knows of a fencing before that heartbeat.
		if history := c.retry(events); strings.Contains(history, fenced) {
			t.Fatalf("try %d has fenced the running broker:\n%s", try, history)
		}
	}

	// The broker dies while no controller runs, so the new ones cannot tell that from a broker that still searches.
	c.sh(upgrade + "maintenance=true; " + deletePods)
	c.waitFor(state, "Running Running Running")
	c.sh("kubectl delete pod broker --grace-period=1")
	c.sh(upgrade + "maintenance=false; " + deletePods)
	c.waitFor(state, "Ready Ready Ready")
	c.waitForBroker(true)
	c.retry(events + " | grep '" + fenced + "'")
}
