//go:build unix

package quorum

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// dumpThreads sends SIGQUIT, and waits until the process has printed a stack with a function in it.
func dumpThreads(t *testing.T, p *harness.Process, function string) {
	t.Helper()
	before := p.Output().Len()
	if err := p.Signal(syscall.SIGQUIT); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, stepTimeout, "a thread dump with "+function, func() error {
		if printed := p.Output().Since(before); !strings.Contains(printed, "thread dump") || !strings.Contains(printed, function) {
			return fmt.Errorf("the process has printed:\n%s", printed)
		}
		return nil
	})
}

func TestThreadDumpEndsNoControllerOfKafkasScripts(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	// Before its first start, the node asks this controller whether it migrates. It gets no answer.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c := newScripted(t, "controller.quorum.bootstrap.servers="+silent.Addr().String())
	c.format(t, "--standalone")

	process := c.launch(t)
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	dumpThreads(t, process, "main.runAsJava")
	conn.Close()
	silent.Close()

	node := harness.Attach(t, process, c.addr, c.dir)
	for range 2 {
		dumpThreads(t, process, "main.runController")
	}
	if err := node.Ready(); err != nil {
		t.Error(err)
	}
	node.Stop(t)
}

func TestThreadDumpKeepsTheLogValidJSON(t *testing.T) {
	t.Parallel()
	// The node waits for its properties, as it may for a config provider.
	file := filepath.Join(t.TempDir(), "controller.properties")
	if err := syscall.Mkfifo(file, 0o600); err != nil {
		t.Fatal(err)
	}
	node := &harness.Yakt{Addr: harness.FreeAddr(t)}
	process := harness.StartProcess(t, "yakt", exec.Command(harness.Binary(t), "server", "-a", node.Addr, "-d", t.TempDir(),
		"--config", file, "--log-format", "json", "--log-level", "error"))
	properties, err := os.OpenFile(file, os.O_WRONLY, 0) // This returns once the node reads.
	if err != nil {
		t.Fatal(err)
	}
	dumpThreads(t, process, "config.Load")
	fmt.Fprintln(properties, "num.partitions=2")
	properties.Close()
	harness.Eventually(t, stepTimeout, "the node is ready", node.Ready)

	// Only now does the node know the format of its log.
	before := process.Output().Len()
	dumpThreads(t, process, "main.runController")
	if err := process.Stop(stepTimeout); err != nil {
		t.Errorf("no clean stop: %v", err)
	}
	var line struct{ Stacks string }
	if err := json.Unmarshal([]byte(process.Output().Since(before)), &line); err != nil || line.Stacks == "" {
		t.Errorf("the dump is not one line of JSON (%v):\n%s", err, process.Output().Since(before))
	}
}
