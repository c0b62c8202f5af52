//go:build unix

package quorum

// This file starts the program as Kafka's scripts do, under the name java. No real Java runs here; see package apache.

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// javaFolder returns a new folder whose file java the function create has made.
func javaFolder(t *testing.T, create func(path string) error) string {
	t.Helper()
	dir := harness.TempDir(t)
	if err := create(filepath.Join(dir, "java")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// linkedJava returns a folder such as java-home/bin.
func linkedJava(t *testing.T) string {
	return javaFolder(t, func(path string) error { return os.Symlink(harness.Binary(t), path) })
}

// scriptJava returns a folder whose java is a shell script. A shell writes it, since no file that this process has open
// for writing can be run while other tests fork.
func scriptJava(t *testing.T, script string) string {
	return javaFolder(t, func(path string) error {
		return exec.Command("sh", "-c", `printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0"`, path, script).Run()
	})
}

func TestJavaNeverTakesItselfForTheRealOne(t *testing.T) {
	t.Parallel()
	own := linkedJava(t)
	copied := javaFolder(t, func(path string) error { return exec.Command("cp", harness.Binary(t), path).Run() })
	wrapper := scriptJava(t, own+`/java "$@"`)
	realJava := scriptJava(t, `echo "real [$JAVA_HOME] $# $2"; exit 7`)

	run := func(path ...string) (string, error) {
		cmd := exec.Command(own+"/java", "Tool", "two words")
		cmd.Env = []string{"JAVA_HOME=" + filepath.Dir(own), "PATH=" + strings.Join(path, ":")}
		output, err := cmd.CombinedOutput()
		return string(output), err
	}

	output, err := run(own, copied, wrapper, realJava)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 7 || output != "real [] 2 two words\n" {
		t.Errorf("got %q and %v, want the output and the exit code of the real Java", output, err)
	}
	if output, err := run(own, copied, wrapper); err == nil || !strings.Contains(output, "YAKT_JAVA_HOME") {
		t.Errorf("without a real Java: %q, %v", output, err)
	}
}

// scripted is a controller that runs under Kafka's scripts, with the node id 1 in the cluster -first.
type scripted struct {
	java, addr, dir, file string
}

// newScripted writes the properties of a controller that is its own bootstrap server, unless a further line says otherwise.
func newScripted(t *testing.T, lines ...string) scripted {
	c := scripted{
		java: linkedJava(t) + "/java",
		addr: harness.FreeAddr(t),
		dir:  harness.TempDir(t),
		file: filepath.Join(harness.TempDir(t), "controller.properties"),
	}
	properties := fmt.Sprintf("process.roles=controller\nnode.id=1\nlisteners=CONTROLLER://%s\n"+
		"controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=%[1]s\nlog.dirs=%s\n", c.addr, c.dir)
	if err := os.WriteFile(c.file, []byte(properties+strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

// format is `kafka-storage.sh format --ignore-formatted`, with the option that says how the quorum begins.
func (c scripted) format(t *testing.T, quorum string) {
	t.Helper()
	format := exec.Command(c.java, "kafka.tools.StorageTool", "format", "-t=-first", "-c="+c.file, "-g", quorum)
	if output, err := format.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}

// launch is `kafka-server-start.sh`.
func (c scripted) launch(t *testing.T) *harness.Process {
	return harness.StartProcess(t, "yakt", exec.Command(c.java, "-Xmx1G", "kafka.Kafka", c.file))
}

func TestNodeOfKafkasScriptsBeginsOnlyOneCluster(t *testing.T) {
	t.Parallel()
	c := newScripted(t)
	addr, dir := c.addr, c.dir

	// As under Strimzi, each start has a format before it.
	start := func() *harness.Process {
		c.format(t, "--standalone")
		return c.launch(t)
	}

	for _, state := range []string{"(new)", "(existing)"} {
		node := harness.Attach(t, start(), addr, dir)
		if node.ClusterID != "-first" || !strings.Contains(node.Process().Output().String(), state) {
			t.Fatalf("want the cluster -first in a directory that is %s:\n%s", state, node.Process().Output())
		}
		harness.Eventually(t, time.Minute, "the options of the format are gone", func() error {
			if _, err := os.Stat(filepath.Join(dir, "first-start.json")); err == nil {
				return errors.New("they are still there")
			}
			return nil
		})
		node.Kill()
	}

	if err := os.RemoveAll(filepath.Join(dir, "yakt")); err != nil {
		t.Fatal(err)
	}
	process := start()
	err := process.Wait(time.Minute)
	output := process.Output().String()
	if err == nil || !strings.Contains(output, "Mount its volume") || !strings.Contains(output, "format it again") {
		t.Errorf("without its data the node ends with %v:\n%s", err, output)
	}
}
