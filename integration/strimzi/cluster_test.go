package strimzi

// This file waits for the operator, and looks at the pods that it has made.

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

const (
	// stepTimeout guards against a step that never ends. The longest one rolls all pods three times.
	stepTimeout = 20 * time.Minute
	// lookInterval is the pause between two looks at the cluster. Each starts kubectl, which takes much CPU.
	lookInterval = 2 * time.Second

	// yaktInPod is the program in the manual's image.
	yaktInPod = "/mnt/yakt/usr/bin/yakt"
)

// controllers are the pods of the controllers, in the order of their names.
var controllers = []string{"my-cluster-controller-1", "my-cluster-controller-2", "my-cluster-controller-3"}

// await repeats a check until it passes.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(stepTimeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", what, err)
		}
		harness.Pause(t.Context(), lookInterval)
	}
}

// lives returns for each pod a text that changes whenever the pod or its container is replaced.
func (c *cluster) lives(t *testing.T) map[string]string {
	t.Helper()
	const template = `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid}/{..restartCount}{"\n"}{end}`
	lives := map[string]string{}
	for line := range strings.Lines(c.kubectl(t, "get", "pods", "-o", template)) {
		name, life, _ := strings.Cut(strings.TrimSpace(line), " ")
		lives[name] = life
	}
	return lives
}

// restartedSince returns the pods that have been restarted since an earlier result of lives, sorted.
func (c *cluster) restartedSince(t *testing.T, before map[string]string) []string {
	t.Helper()
	now := c.lives(t)
	maps.DeleteFunc(now, func(name, life string) bool { return before[name] == life })
	return slices.Sorted(maps.Keys(now))
}

// wholeReconciliation matches the operator's log from the beginning of a reconciliation to its end.
var wholeReconciliation = regexp.MustCompile(`(?s)Kafka my-cluster will be checked for creation or modification.*` +
	`Kafka\(kafka/my-cluster\): (reconciled|Failed to reconcile|createOrUpdate failed)`)

// settle waits until a whole reconciliation has restarted no pod, and has left the cluster ready. So an operator that
// rolls without a reason fails the test.
func (c *cluster) settle(t *testing.T) {
	t.Helper()
	await(t, "the cluster is ready, and nothing rolls", func() error {
		before := c.lives(t)
		log := c.operator.Output()
		from := log.Len()

		ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
		defer cancel()
		if err := log.WaitFor(ctx, func(text string) bool { return wholeReconciliation.MatchString(text[from:]) }); err != nil {
			return fmt.Errorf("no reconciliation has ended: %w", err)
		}
		if restarted := c.restartedSince(t, before); len(restarted) > 0 {
			return fmt.Errorf("the last reconciliation has restarted %v", restarted)
		}

		ready := c.kubectl(t, "get", "kafka", "my-cluster", "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].status}`)
		if ready != "True" {
			return fmt.Errorf("the cluster is not ready: %s", c.kubectl(t, "get", "kafka", "-o", "jsonpath={..conditions}"))
		}
		return nil
	})
}

// yakt returns the command line that runs the program in a pod.
func yakt(pod, args string) string {
	return fmt.Sprintf("kubectl exec -n kafka %s -- %s %s", pod, yaktInPod, args)
}

// awaitOutput repeats commands until they succeed and print a text. It returns all that they have printed then.
func (c *cluster) awaitOutput(t *testing.T, script, want string) (output string) {
	t.Helper()
	await(t, "the output has "+want, func() (err error) {
		output, err = c.try(t, script)
		if err == nil && !strings.Contains(output, want) {
			err = fmt.Errorf("%s prints:\n%s", script, output)
		}
		return err
	})
	return output
}

// awaitYakt waits until all controllers vote in YAKt's quorum, and the broker follows it.
func (c *cluster) awaitYakt(t *testing.T) {
	t.Helper()
	c.awaitOutput(t, example(t, "migrate status"), "Next: Nothing. YAKt runs the cluster")
}

// logPods shows the end of the log of each pod. The test's context has ended by then.
func (c *cluster) logPods(t *testing.T) {
	const script = "kubectl get -n kafka pods; kubectl logs -n kafka -l strimzi.io/cluster --prefix --tail 40"
	output, _ := c.rig.Command("bash", "-c", script).CombinedOutput()
	t.Logf("%s", output)
}
