package main

// This file follows remedies literally, with the program's parser, and then looks at the cluster.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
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
	// A crashed broker whose listener has never been probed is fenced only when its session ends, which takes a minute here.
	harness.Eventually(t, 3*time.Minute, code, func() (err error) {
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

func TestOverriddenFeatureThatCannotBeRaisedGetsNoCommand(t *testing.T) {
	tier.Gate(t)
	s := startScene(t, "--metadata-version 3.9")
	s.restart("--feature eligible.leader.replicas.version=1")

	advice := awaitAdvice(t, s.first.Addr(), "yakt status", "SETTING_OVERRIDDEN", "the cluster stores")
	if commands := commandsInOutput(advice); len(commands) > 0 {
		t.Errorf("got the commands %v, which the controller would refuse", commands)
	}
}

func TestAllChecksAdviseOneFactorForATopic(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	s := startScene(t, "")
	startAnsweringBrokers(t, s.first, 1)
	s.run("yakt topics create clicks -r 1")

	for _, code := range []string{"NEXT_BROKER_FAILURE", "TOPICS_OUTSIDE_GUARANTEE"} {
		awaitAdvice(t, s.first.Addr(), "yakt status", code, "`yakt replicas clicks 3 --yes ")
	}
}

func TestStoppedDrainedBrokerIsOnlyToBeUnregistered(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	s := startScene(t, dummiesInSync)
	stopDrainedBroker(s)

	advice := awaitAdvice(t, s.first.Addr(), "yakt status", "BROKER_FENCED", "yakt ")
	want := []string{"yakt unregister 103 --server " + s.first.Addr()}
	if !slices.Equal(commandsInOutput(advice), want) || strings.Contains(advice, "Start") {
		t.Errorf("want only %q, got %s", want, advice)
	}
}

func TestKeyThatOnlyBrokersSetIsNamed(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	const code = "SETTING_ON_BROKERS"
	s := startScene(t, "--override=num.partitions=6")
	s.startDescribingBrokers(2, map[string]string{"delete.topic.enable": "false", "num.partitions": "6", "default.replication.factor": "2"})

	advice := awaitAdvice(t, s.first.Addr(), "yakt status", code, "false on brokers 101 and 102, but the active controller applies true")
	if details := strings.Count(advice, "active controller applies"); details != 1 {
		t.Errorf("want only the key that differs, got %s", advice)
	}
}

func TestPrintedRemedyClearsItsCheck(t *testing.T) {
	tier.Gate(t)
	for _, test := range remedyTests {
		t.Run(strings.TrimSpace(test.code+" "+test.variant), func(t *testing.T) {
			t.Parallel()
			s := startScene(t, test.flags)
			test.raise(s)
			s.follow(cmp.Or(test.question, "yakt status"), test.code, test.alternative)
		})
	}
}

func TestEachRemedyWithACommandIsRunOrListed(t *testing.T) {
	tier.Gate(t)
	runHere := map[string]bool{}
	for _, test := range remedyTests {
		runHere[test.code] = true
	}
	listed := slices.Concat(slices.Collect(maps.Keys(runHere)), slices.Collect(maps.Keys(remediesRunElsewhere)),
		slices.Collect(maps.Keys(remediesNotRun)))
	t.Logf("%d checks are run here, %d elsewhere, and %d by no test", len(runHere), len(remediesRunElsewhere), len(remediesNotRun))

	hasCommand := checksWithCommands(t)
	for code := range hasCommand {
		if hasCommand[code] && !slices.Contains(listed, code) {
			t.Errorf("the remedy of %s prints a command; add it to a table in remedytable_test.go", code)
		}
	}
	for i, code := range listed {
		if _, exists := hasCommand[code]; !exists || slices.Contains(listed[:i], code) {
			t.Errorf("%s is no check, or is in two tables", code)
		}
	}
	for code, test := range remediesRunElsewhere {
		file, name, _ := strings.Cut(test, ": ")
		if source, _ := os.ReadFile("../../" + file); !strings.Contains(string(source), "func "+name+"(") {
			t.Errorf("%s: %s has no test %s", code, file, name)
		}
	}

	// The search must tell both kinds apart, also by a sentence or a hint that stands elsewhere.
	for code, want := range map[string]bool{"BROKERS_UNEVEN": true, "CONTROLLER_DOWN": true, "DISK_LOW": false, "BROKER_SLOW": false} {
		if hasCommand[code] != want {
			t.Errorf("the search says that %s has a command: %t", code, hasCommand[code])
		}
	}
}
