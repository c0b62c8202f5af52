package apache

// This file runs the command lines of Kafka's scripts with JAVA_HOME set to YAKt, and without it. Each start of a
// controller is that of Strimzi: it formats with -g, and deletes quorum-state.

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// scripts stands for Kafka's folder bin. It has the path of the java that JAVA_HOME leads to.
type scripts string

// command returns the command line of a script.
func (s scripts) command(t *testing.T, class string, args ...string) *exec.Cmd {
	jvm := java(t, Current, brokerHeap, brokerLogLevel, logToStdout, append([]string{shortLivedFlags, class}, args...)...)
	return exec.Command(string(s), jvm.Args[1:]...)
}

// start formats the directory of a server, and starts that even if the format has failed.
func (s scripts) start(t *testing.T, file, dir string) *harness.Process {
	t.Helper()
	output, err := s.command(t, storageTool, "format", "-t=-scripts", "-c="+file, "-g").CombinedOutput()
	t.Logf("format: %v: %.300s", err, output)

	err = os.Remove(filepath.Join(dir, "__cluster_metadata-0", "quorum-state"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	return harness.StartProcess(t, string(s), s.command(t, brokerMain, file))
}

func TestKafkasScriptsRunYaktAndApacheWaitsForTheHandBack(t *testing.T) {
	tier.Soak(t, "migrations")
	needJava(t)
	root := harness.TempDir(t)
	const apache scripts = "java"
	yakt := scripts(filepath.Join(root, "java"))
	addr := harness.FreeAddr(t)
	voters := "controller.quorum.voters=1@" + addr
	file := filepath.Join(root, "controller.properties")
	dir := filepath.Join(root, "data")
	properties := fmt.Sprintf("process.roles=controller\nnode.id=1\nlisteners=CONTROLLER://%s\n"+
		"controller.listener.names=CONTROLLER\n%s\nlog.dirs=%s\n", addr, voters, dir)
	if err := errors.Join(os.Symlink(harness.Binary(t), string(yakt)), os.WriteFile(file, []byte(properties), 0o600)); err != nil {
		t.Fatal(err)
	}

	// With the same JAVA_HOME, a controller's file runs YAKt and a broker's file a broker.
	node := harness.Attach(t, yakt.start(t, file, dir), addr, dir)
	broker := newBroker(t, Current, 101, voters)
	broker.yakt = node
	broker.process = yakt.start(t, broker.file, filepath.Join(filepath.Dir(broker.file), "data"))
	broker.WaitRunning(t)

	admin := kadm.NewClient(broker.Client(t))
	var topics []string
	addTopic := func(name string) {
		t.Helper()
		topics = append(topics, name)
		harness.Eventually(t, runningTimeout, "the cluster has "+strings.Join(topics, ", "), func() error {
			_, createErr := admin.CreateTopic(t.Context(), 1, 1, nil, name)
			listed, err := admin.ListTopics(t.Context(), topics...)
			if err := errors.Join(err, listed.Error()); err != nil {
				return errors.Join(err, createErr)
			}
			return nil
		})
	}
	checkApacheRefuses := func() {
		t.Helper()
		node.Stop(t)
		process := apache.start(t, file, dir)
		err := process.Wait(runningTimeout)
		if output := process.Output().String(); err == nil || !strings.Contains(output, "Unknown meta.properties version number 99") {
			t.Fatalf("Apache's controller ends with %v, want a refusal of the directory:\n%s", err, output)
		}
		node = harness.Attach(t, yakt.start(t, file, dir), addr, dir)
	}

	addTopic("begun-with-yakt")
	checkApacheRefuses()
	addTopic("after-the-refusal")

	if output, err := harness.RunYakt(t, "migrate", "out", "--yes", "--server", addr); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	node.Stop(t)
	controller := apache.start(t, file, dir)
	waitStarted(t, controller)
	addTopic("handed-back")
	checkApacheLeadsAfterItsFirstEpoch(t, node.Process(), dir)
	if err := stopJVM(controller, runningTimeout); err != nil {
		t.Fatal(err)
	}

	node = harness.Attach(t, yakt.start(t, file, dir), addr, dir)
	addTopic("taken-over")
	checkApacheRefuses()
	addTopic("at-the-end")

	broker.CheckUp(t)
	for _, line := range Faults(broker.Log()) {
		t.Errorf("the broker: %s", line)
	}
}

// checkApacheLeadsAfterItsFirstEpoch requires that Apache's controller has not gone on in YAKt's epochs, although it
// has started without the file that names the first of its own.
func checkApacheLeadsAfterItsFirstEpoch(t *testing.T, handedBack *harness.Process, dir string) {
	t.Helper()
	epochIn := func(pattern, text string) int {
		groups := regexp.MustCompile(pattern).FindStringSubmatch(text)
		if groups == nil {
			t.Fatalf("no epoch in %s", text)
		}
		epoch, _ := strconv.Atoi(groups[1])
		return epoch
	}

	state, err := os.ReadFile(filepath.Join(dir, "__cluster_metadata-0", "quorum-state"))
	if err != nil {
		t.Fatal(err)
	}
	first := epochIn(`rolled back to Apache's controller.* epoch=(\d+)`, handedBack.Output().String())
	if current := epochIn(`"leaderEpoch":(\d+)`, string(state)); current <= first {
		t.Errorf("Apache leads in epoch %d, want one after %d", current, first)
	}
}

func TestImageAndToolsOfApacheUnderstandASealedDirectory(t *testing.T) {
	tier.Soak(t, "migrations")
	needJava(t)
	root, final := harness.TempDir(t), harness.TempDir(t)
	yakt := scripts(filepath.Join(root, "java"))
	addr := harness.FreeAddr(t)
	dir := filepath.Join(root, "my data")
	file := filepath.Join(final, "server.properties")
	logging := []byte("Configuration: {Loggers: {Root: {level: WARN}, Logger: []}}")
	err := errors.Join(
		os.Symlink(harness.Binary(t), string(yakt)),
		os.WriteFile(filepath.Join(root, "log4j2.yaml"), logging, 0o600),
		os.WriteFile(filepath.Join(root, "tools-log4j2.yaml"), logging, 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}

	expect := func(want, class string, args ...string) {
		t.Helper()
		cmd := yakt.command(t, class, args...)
		cmd.Env = []string{
			"PATH=" + os.Getenv("PATH"), "CLUSTER_ID=image", "KAFKA_PROCESS_ROLES=controller", "KAFKA_NODE_ID=1",
			"KAFKA_LISTENERS=CONTROLLER://" + addr, "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
			"KAFKA_CONTROLLER_QUORUM_VOTERS=1@" + addr, "KAFKA_LOG_DIRS=" + dir,
		}
		if output, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(output), want) {
			t.Fatalf("%s ends with %v, want %q:\n%s", class, err, want, output)
		}
	}
	startContainer := func(want string) *harness.Yakt {
		expect(want, "kafka.docker.KafkaDockerWrapper", "setup", "-D", root, "-M", root, "--final-configs-dir", final)
		return harness.Attach(t, harness.StartProcess(t, "yakt", yakt.command(t, brokerMain, file)), addr, dir)
	}

	startContainer("for YAKt").Stop(t)
	startContainer("already formatted").WaitReady(t)
	expect("cluster.id=image", storageTool, "info", "-c", file)
	expect("is a voter already", "org.apache.kafka.tools.MetadataQuorumCommand",
		"--bootstrap-controller", addr, "--command-config="+file, "add-controller")
}
