package main

// This file follows remedies literally, with the program's parser, and then looks at the cluster.

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// runLine runs a command line against a controller.
func runLine(t *testing.T, server, line string, out io.Writer) error {
	t.Helper()
	args := append(strings.Fields(line)[1:], "--server", server)
	parsed, err := parse(newParser(), args)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return execute(t.Context(), parsed.Selected().Target, out, out)
}

func mustRunLine(t *testing.T, server, line string) {
	t.Helper()
	if err := runLine(t, server, line, io.Discard); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
}

// adviceOf runs `yakt status` or `yakt can-stop`. It returns the details and the remedy of a check, or "" if that has passed.
func adviceOf(t *testing.T, server, line, code string) (string, error) {
	t.Helper()
	var out strings.Builder
	_ = runLine(t, server, line+" --json", &out) // It fails for any warning.

	type check struct {
		Code, Remedy string
		Objects      []struct{ Detail string }
	}
	var report struct{ Checks []check }
	if err := json.Unmarshal([]byte(out.String()), &report); err != nil {
		return "", err
	}
	for _, c := range report.Checks {
		if c.Code == code {
			var lines []string
			for _, object := range c.Objects {
				lines = append(lines, object.Detail)
			}
			return strings.Join(append(lines, c.Remedy), "\n"), nil
		}
	}
	return "", nil
}

// awaitAdvice waits until a command reports a check whose advice contains a text, and returns that advice.
func awaitAdvice(t *testing.T, server, line, code, text string) (advice string) {
	t.Helper()
	harness.Eventually(t, time.Minute, code, func() (err error) {
		advice, err = adviceOf(t, server, line, code)
		if err == nil && !strings.Contains(advice, text) {
			return fmt.Errorf("want advice with %q, got %q", text, advice)
		}
		return err
	})
	return advice
}

// The first controller was started alone, so its own settings would start a second cluster.
func TestFirstControllerRejoinsByTheRemedyForALostDisk(t *testing.T) {
	tier.Gate(t)
	nodes, _ := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	cmdtest.StopNode(t, nodes[0])

	remedy := awaitAdvice(t, nodes[1].Addr(), "yakt status", "CONTROLLER_DOWN", "`--peers ")
	flags := regexp.MustCompile("`(--peers [^`]+)`").FindStringSubmatch(remedy)[1]
	args := append([]string{"-i", "1", "-d", t.TempDir()}, strings.Fields(flags)...)
	replacement, _ := cmdtest.RunNode(t, cmdtest.Settings(t, "", args...))

	if got, want := replacement.Log().ClusterID(), nodes[1].Log().ClusterID(); got != want {
		t.Errorf("after %q, the controller is in cluster %s, not in %s", remedy, got, want)
	}
}

func TestDeadBrokerIsDecommissionedByItsRemedyWhileTheBalancerIsPaused(t *testing.T) {
	tier.Gate(t)
	settings := cmdtest.Settings(t, "", "-d", t.TempDir(), "--dummy-brokers=3", "--dummy-catch-up=10ms")
	n, addr := cmdtest.RunNode(t, settings)
	mustRunLine(t, addr, "yakt topics create orders -p 3 -r 2")
	mustRunLine(t, addr, "yakt demote 101 --yes")
	mustRunLine(t, addr, "yakt goals --pause")

	fence := strings.NewReader(`{"brokerId":103,"fenced":true}`)
	response, err := (&harness.Yakt{Addr: addr}).Do("PUT", "/broker_registration_change", fence)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()

	remedy := awaitAdvice(t, addr, "yakt status", "BROKER_FENCED", "The balancer is paused")
	for _, command := range commandsInMessage(remedy) {
		mustRunLine(t, addr, command.line)
	}

	img := n.Controller().Image()
	_, isRegistered := img.Broker(103)
	if replicas, _ := img.NumReplicas(103); isRegistered || replicas > 0 {
		t.Errorf("after %q, broker 103 has %d replicas, and is registered: %t", remedy, replicas, isRegistered)
	}
}
