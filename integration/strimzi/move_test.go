package strimzi

// This file moves a cluster from Apache's controllers to YAKt and back. It does so twice, and the second time it kills a
// pod after each step.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestRunningClusterMovesInAndBack(t *testing.T) {
	tier.Soak(t, "strimzi_migration")
	c := newCluster(t)
	linesForYakt := regexp.MustCompile(`(?m)^.* # .*YAKt\n`)
	c.write(t, "cluster.yaml", linesForYakt.ReplaceAllString(example(t, "kind: KafkaNodePool"), ""))
	c.follow(t, "kubectl apply")
	c.startOperator(t)
	load := c.startLoad(t)

	c.write(t, "yakt", read(t, harness.Binary(t)))
	t.Log(c.awaitOutput(t, example(t, "migrate check"), "Next: give the cluster an image with YAKt"))

	before := c.lives(t)
	c.follow(t, `"image":`)
	c.settle(t)
	if restarted := c.restartedSince(t, before); !slices.Equal(restarted, allPods) {
		t.Fatalf("the pods %v have restarted for the new image, want all", restarted)
	}

	for _, withKills := range []bool{false, true} {
		for _, way := range []struct {
			name string
			move func(*testing.T, bool)
		}{{"in", c.moveIn}, {"back", c.moveBack}} {
			passed := t.Run(fmt.Sprintf("%s, kills=%t", way.name, withKills), func(t *testing.T) {
				before := c.lives(t)
				load.takePause()
				way.move(t, withKills)
				load.check(t, c)
				t.Logf("changes have paused for %v", load.takePause())

				c.settle(t)
				if restarted := c.restartedSince(t, before); !slices.Equal(restarted, controllers) {
					t.Errorf("the pods %v have restarted, want only the controllers", restarted)
				}
			})
			if !passed {
				return
			}
		}
	}
}

var (
	// adviceToDelete matches the next step of the status if that is to delete a pod. Its groups are the command and the pod.
	adviceToDelete = regexp.MustCompile("Next: Run `(kubectl delete pod -n kafka (\\S+))`")
	// runsYakt matches a controller in the status that waits to take over, or has done so. Its group is the pod.
	runsYakt = regexp.MustCompile(`(?m)^\d+ +([a-z0-9-]+)\.\S+ +(?:waiting|YAKt)`)
)

// moveIn adds the variable, and then does what the status says.
func (c *cluster) moveIn(t *testing.T, withKills bool) {
	status := example(t, "migrate status")
	c.awaitOutput(t, status, "To migrate, add JAVA_HOME")
	c.follow(t, `"value": "/mnt/yakt/java-home"`)

	// Strimzi replaces the first controller.
	for replaced := 1; replaced < len(controllers); replaced++ {
		output := c.awaitAdvice(t, replaced)
		if withKills {
			c.kill(t, runsYakt.FindStringSubmatch(output)[1])
			output = c.awaitAdvice(t, replaced)
		}
		t.Log(output)
		c.shell(t, adviceToDelete.FindStringSubmatch(output)[1])
	}

	c.awaitYakt(t)
	if withKills {
		c.kill(t, controllers[2])
		c.awaitYakt(t)
	}
}

// awaitAdvice waits until some controllers run YAKt, and the status names the next pod to delete. It returns the status.
func (c *cluster) awaitAdvice(t *testing.T, replaced int) (status string) {
	t.Helper()
	await(t, "the status names a pod", func() (err error) {
		status, err = c.try(t, example(t, "migrate status"))
		if !adviceToDelete.MatchString(status) || len(runsYakt.FindAllString(status, -1)) < replaced {
			err = errors.Join(err, errors.New(status))
		}
		return err
	})
	return status
}

// moveBack takes the manual's three steps.
func (c *cluster) moveBack(t *testing.T, withKills bool) {
	status := example(t, "migrate status")
	const allHaveHandedBack = "Then run `kubectl delete pod -n kafka "

	c.awaitOutput(t, yakt(controllers[1], "migrate out"), "pause Strimzi")
	c.follow(t, "pause-reconciliation=true")
	if withKills {
		c.kill(t, controllers[0])
		c.awaitYakt(t)
	}

	handedBack := c.follow(t, "migrate out")
	t.Log(handedBack)
	if want := "kubectl delete pod -n kafka " + strings.Join(controllers, " "); !strings.Contains(handedBack, want) {
		t.Errorf("the hand-back does not advise %q", want)
	}
	if withKills {
		c.kill(t, controllers[1])
		t.Log(c.awaitOutput(t, status, allHaveHandedBack+strings.Join(controllers, " ")))
	}

	c.follow(t, "pause-reconciliation-")
	if withKills {
		c.kill(t, controllers[2])
	}
	t.Log(c.awaitOutput(t, status, "Next: Nothing, if the cluster stays with Apache's controllers"))
}

// kill ends the controller in a pod with SIGKILL, as soon as the pod runs, and then deletes the pod.
func (c *cluster) kill(t *testing.T, pod string) {
	t.Helper()

	// The first process of the container is tini, once the start script has finished. Its only child is the controller.
	const script = `grep -q tini /proc/1/comm && echo killing && kill -KILL $(cat /proc/1/task/1/children)`
	isNotTerminating := fmt.Sprintf(`test -z "$(kubectl get -n kafka pod %s -o jsonpath={.metadata.deletionTimestamp})"`, pod)
	await(t, "the controller is killed", func() error {
		if _, err := c.try(t, isNotTerminating); err != nil {
			return err
		}

		// The container ends at once, which may make kubectl fail.
		output, err := c.try(t, fmt.Sprintf("kubectl exec -n kafka %s -- sh -c '%s'", pod, script))
		if strings.Contains(output, "killing") {
			return nil
		}
		return err
	})
	c.kubectl(t, "delete", "pod", pod)
}
