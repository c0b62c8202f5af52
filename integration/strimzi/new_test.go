package strimzi

// This file takes a cluster that begins with YAKt through the changes that Strimzi makes in its life.

import (
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/integration/harness/tier"
)

// allPods are the pods of the manual's cluster, in the order of their names.
var allPods = append([]string{"my-cluster-broker-101"}, controllers...)

func TestNewClusterLivesThroughStrimzisChanges(t *testing.T) {
	tier.Soak(t, "strimzi")
	c := newCluster(t)
	c.write(t, "cluster.yaml", example(t, "kind: KafkaNodePool"))
	c.follow(t, "kubectl apply")
	c.follow(t, "metricsConfig")
	c.startOperator(t)
	c.awaitYakt(t)
	load := c.startLoad(t)

	// Each step names the pods that have a reason to restart, and leaves the cluster ready.
	steps := []struct {
		name      string
		restarted []string
		run       func(t *testing.T)
	}{
		{"commands", nil, c.checkCommands},
		{"metrics", nil, c.checkMetrics},
		{"secrets", nil, c.checkSecretStaysInMemory},
		{"metadata.version", nil, c.raiseMetadataVersion},
		{"deleted pod", controllers[1:2], func(t *testing.T) { c.kubectl(t, "delete", "pod", controllers[1]) }},
		{"lost volume", controllers[2:], func(t *testing.T) { c.follow(t, "delete -n kafka pvc") }},
		{"changed setting", allPods, func(t *testing.T) { c.forbidDeletions(t, load) }},
		{"renewed CA", allPods, func(t *testing.T) { c.changeCA(t, "my-cluster-cluster-ca-cert", "force-renew") }},
		{"replaced CA key", allPods, func(t *testing.T) { c.changeCA(t, "my-cluster-cluster-ca", "force-replace") }},
	}
	for _, step := range steps {
		passed := t.Run(step.name, func(t *testing.T) {
			before := c.lives(t)
			step.run(t)
			c.settle(t)
			c.awaitYakt(t)
			load.check(t, c)
			if restarted := c.restartedSince(t, before); !slices.Equal(restarted, step.restarted) {
				t.Errorf("the pods %v have restarted, want %v", restarted, step.restarted)
			}
		})
		if !passed {
			return
		}
	}

	t.Run("variable taken out", func(t *testing.T) {
		c.takeVariableOutAndPutItBack(t)
		load.check(t, c)
	})
}

// checkCommands runs commands of YAKt and one of Kafka's tools in a controller's pod.
func (c *cluster) checkCommands(t *testing.T) {
	t.Log(c.awaitOutput(t, example(t, "yakt status"), "ealthy"))
	c.awaitOutput(t, yakt(controllers[1], "quorum status"), controllers[2])
	c.awaitOutput(t, yakt(controllers[2], "events"), recordsTopic)

	const uuidLength = 22
	uuid := c.kubectl(t, "exec", controllers[0], "--", "bin/kafka-storage.sh", "random-uuid")
	if len(uuid) != uuidLength {
		t.Errorf("Kafka's tool prints %q, want an id", uuid)
	}
}

// checkMetrics scrapes each controller as Prometheus would.
func (c *cluster) checkMetrics(t *testing.T) {
	prometheus := http.Client{Transport: &http.Transport{DialContext: c.rig.Dial, DisableKeepAlives: true}}
	for _, pod := range controllers {
		ip := c.kubectl(t, "get", "pod", pod, "-o", "jsonpath={.status.podIP}")
		response, err := prometheus.Get("http://" + ip + ":9404/metrics")
		if err != nil {
			t.Fatal(err)
		}
		page, err := io.ReadAll(response.Body)
		response.Body.Close()

		const want = "kafka_controller_kafkacontroller_activebrokercount 1"
		if err != nil || !strings.Contains(string(page), want) {
			t.Errorf("%s has no line %q: %v\n%.2000s", pod, want, err, page)
		}
	}
}

// checkSecretStaysInMemory looks for a controller's private key in its log, on its disks, and in what commands print.
func (c *cluster) checkSecretStaysInMemory(t *testing.T) {
	pod := controllers[0]
	key, err := base64.StdEncoding.DecodeString(c.kubectl(t, "get", "secret", pod, "-o", `jsonpath={.data.`+pod+`\.key}`))
	lines := strings.Split(string(key), "\n")
	if err != nil || len(lines) < 4 {
		t.Fatalf("the Secret has no key: %v", err)
	}

	for _, script := range []string{
		"kubectl logs -n kafka " + pod,
		"kubectl exec -n kafka " + pod + " -- find /tmp /var/lib/kafka/data-0/kafka-log1 -type f -size +0 -exec cat {} +",
		yakt(pod, "config /tmp/strimzi.properties"),
		yakt(pod, "status --json"),
	} {
		if output := c.awaitOutput(t, script, "my-cluster"); strings.Contains(output, lines[2]) {
			t.Errorf("the output of %s has the private key", script)
		}
	}
}

// raiseMetadataVersion lets Strimzi raise the version, and waits until the cluster has it.
func (c *cluster) raiseMetadataVersion(t *testing.T) {
	const version = "jsonpath={.status.kafkaMetadataVersion}"
	if first := c.kubectl(t, "get", "kafka", "my-cluster", "-o", version); first != "4.2-IV1" {
		t.Fatalf("the cluster has begun with the version %s, and not with that of its resource", first)
	}
	c.patchKafka(t, `{"metadataVersion": "4.3-IV0"}`)
	c.awaitOutput(t, "kubectl get -n kafka kafka my-cluster -o "+version, "4.3-IV0")
}

// forbidDeletions changes a setting that only the active controller applies.
func (c *cluster) forbidDeletions(t *testing.T, load *load) {
	const topic = "kept"
	if _, err := load.admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	c.patchKafka(t, `{"config": {"delete.topic.enable": false}}`)
	c.settle(t)

	await(t, "the deletion is refused", func() error {
		_, err := load.admin.DeleteTopic(t.Context(), topic)
		if err == nil {
			t.Fatal("the topic was deleted")
		}
		if errors.Is(err, kerr.TopicDeletionDisabled) {
			return nil
		}
		return err
	})
}

// changeCA asks Strimzi for another certificate or key of the cluster's CA, by an annotation on a Secret.
func (c *cluster) changeCA(t *testing.T, secret, annotation string) {
	certificate := func() string { return c.kubectl(t, "get", "secret", controllers[0], "-o", "jsonpath={.data}") }
	before := certificate()

	// Only a new certificate shows that the operator has seen the annotation, so it is set until there is one.
	await(t, "the controller has a new certificate", func() error {
		t.Log(c.kubectl(t, "annotate", "--overwrite", "secret", secret, "strimzi.io/"+annotation+"=true"))
		c.settle(t)
		if certificate() == before {
			return errors.New("it has the old one")
		}
		return nil
	})
}

// takeVariableOutAndPutItBack makes the mistake against which the manual warns, and mends it.
func (c *cluster) takeVariableOutAndPutItBack(t *testing.T) {
	c.kubectl(t, "patch", "kafkanodepool", "controller", "--type", "json",
		"-p", `[{"op": "remove", "path": "/spec/template/kafkaContainer/env"}]`)
	c.awaitOutput(t, "kubectl get -n kafka pods", "CrashLoopBackOff")
	c.awaitOutput(t, "kubectl logs -n kafka -l strimzi.io/controller-role=true --tail 200", "meta.properties")

	c.follow(t, `"value": "/mnt/yakt/java-home"`)
	c.settle(t)
	c.awaitYakt(t)
}
