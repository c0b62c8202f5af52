package strimzi

// This file rolls controllers whose volumes end with their pods. Each returns with an empty directory, so the metadata
// survives only if the operator waits until that controller votes again.

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

func TestEphemeralControllersRollTwice(t *testing.T) {
	tier.Soak(t, "strimzi")
	c := newCluster(t)
	const controllersVolume = "type: persistent-claim, size: 5Gi"
	resources := example(t, "kind: KafkaNodePool")
	if strings.Count(resources, controllersVolume) != 1 {
		t.Fatalf("the manual's cluster does not have one volume with %q", controllersVolume)
	}
	c.write(t, "cluster.yaml", strings.Replace(resources, controllersVolume, "type: ephemeral", 1))
	c.follow(t, "kubectl apply")
	c.startOperator(t)
	c.awaitYakt(t)
	load := c.startLoad(t)
	load.check(t, c)

	for roll := 1; roll <= 2; roll++ {
		before := c.lives(t)
		load.takePause()
		c.rollControllers(t, before)
		c.awaitYakt(t)
		load.check(t, c)
		t.Logf("in roll %d, changes have paused for %v", roll, load.takePause())

		// The broker would keep its topics even if the controllers had lost them. The command fails for an unknown topic.
		c.awaitOutput(t, yakt(controllers[0], "why "+recordsTopic), recordsTopic)
		c.awaitOutput(t, yakt(controllers[0], "status"), "ealthy")
		if restarted := c.restartedSince(t, before); !slices.Equal(restarted, controllers) {
			t.Fatalf("the pods %v have restarted, want only the controllers", restarted)
		}
	}
}

// rollControllers lets Strimzi replace each controller's pod, and waits for that. before is a result of lives.
func (c *cluster) rollControllers(t *testing.T, before map[string]string) {
	t.Helper()

	// An annotation ends with its pod. So a reconciliation that gives up on one pod does not restart the others again.
	for _, pod := range controllers {
		c.kubectl(t, "annotate", "pod", pod, "strimzi.io/manual-rolling-update=true")
	}
	await(t, "each controller has restarted", func() error {
		if restarted := c.restartedSince(t, before); len(restarted) < len(controllers) {
			return fmt.Errorf("only %v have", restarted)
		}
		return nil
	})
	c.settle(t)
}
