package testcluster

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

func TestFrozenControllerIsReplacedAndReturns(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	cluster := yakttest.Start(t, yakttest.Options{Controllers: 3, Binary: harness.Binary(t)})
	first := cluster.Leader()
	cluster.Freeze(first)
	second := cluster.Leader()
	if second == first {
		t.Fatalf("controller %d leads while it is frozen", first)
	}
	conn, err := net.Dial("tcp", cluster.ControllerAddrs()[first-1])
	if err != nil {
		t.Fatalf("the port of a frozen controller is closed: %v", err)
	}
	conn.Close()

	// The thawed controller must be part of the majority now.
	cluster.Thaw(first)
	cluster.Kill(second)
	cluster.Leader()
	create(t, cluster, "orders")

	cluster.Freeze(first) // The end of the test must kill it.
}

func TestNoFrozenControllerOutlivesAKilledTest(t *testing.T) {
	tier.Gate(t)
	if os.Getenv("YAKT_TEST_CHILD") != "" {
		yakttest.Start(t, yakttest.Options{Binary: flag.Arg(0)}).Freeze(1)
		t.Log("the controller is frozen")
		<-time.After(jvmTimeout)
		t.FailNow()
	}

	dir := harness.TempDir(t)
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$", harness.Binary(t))
	cmd.Env = slices.Concat(os.Environ(), []string{"TMPDIR=" + dir, "GOTMPDIR=", "YAKT_TEST_CHILD=1"})
	child := harness.StartProcess(t, "the user's test", cmd)
	awaitOutput(t, child, "the controller is frozen")
	harness.Eventually(t, time.Minute, "the controller is stopped", func() error {
		for pid := range processesIn(dir) {
			if strings.Contains(read(t, fmt.Sprintf("/proc/%d/status", pid)), "T (stopped)") {
				return nil
			}
		}
		return fmt.Errorf("the processes are %.200v", processesIn(dir))
	})
	if err := child.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	expectNoProcessIn(t, dir)
}
