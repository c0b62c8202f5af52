package apache

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// startController starts Apache's own controller and returns its address once it serves. The
// controller has node id 1, is the only voter and uses Kafka's defaults, except for properties.
func startController(t testing.TB, tools *Toolbox, clusterID string, properties ...string) string {
	t.Helper()
	addr, dir := harness.FreeAddr(t), harness.TempDir(t)
	file := filepath.Join(dir, "controller.properties")
	lines := append([]string{
		"process.roles=controller",
		"node.id=1",
		"listeners=CONTROLLER://" + addr,
		"controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=" + addr,
		"log.dirs=" + filepath.Join(dir, "data"),
	}, properties...)
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	tools.MustRun(t, storageTool, "format", "--standalone", "-t", clusterID, "-c", file)
	cmd := java(t, Current, brokerHeap, brokerLogLevel, logToStdout, shortLivedFlags, brokerMain, file)
	process := harness.StartProcess(t, "Apache's controller", cmd)
	waitStarted(t, process)
	return addr
}

// waitStarted waits until a controller or a broker of Apache's accepts requests.
func waitStarted(t testing.TB, process *harness.Process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), runningTimeout)
	defer cancel()
	started := func(text string) bool { return strings.Contains(text, "Kafka Server started") }
	if err := process.Output().WaitFor(ctx, started); err != nil {
		t.Fatalf("Apache Kafka does not start: %v", err)
	}
}
