package testcluster

import (
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

func TestNoProcessOutlivesAKilledTest(t *testing.T) {
	tier.Gate(t)
	actAsUsersTestIfChild(t)
	killUsersTest(t, fakeKafka(t, hangs), "=== RUN")
}

func TestNoJVMOutlivesAKilledTest(t *testing.T) {
	tier.Soak(t, "dev")
	actAsUsersTestIfChild(t)
	killUsersTest(t, []string{"KAFKA_HOME=" + apache.LibsFor(t, apache.Current)}, "one broker is frozen")
}

// actAsUsersTestIfChild starts real brokers and hangs, in the process that killUsersTest has started.
func actAsUsersTestIfChild(t *testing.T) {
	if os.Getenv("YAKT_TEST_CHILD") == "" {
		return
	}
	// The harness has removed KAFKA_HOME, so the release comes as an argument.
	cluster := yakttest.Start(t, yakttest.Options{RealBrokers: true, Binary: flag.Arg(0), Kafka: flag.Arg(1)})
	cluster.Freeze(101)
	t.Log("one broker is frozen")
	<-time.After(jvmTimeout)
	t.FailNow()
}

// killUsersTest runs the calling test again as a child, and ends that with kill -9 once it has printed a text. A timeout or
// a panic gives a test no less time to clean up. The first of env is KAFKA_HOME.
func killUsersTest(t *testing.T, env []string, output string) {
	dir := harness.TempDir(t)
	_, kafka, _ := strings.Cut(env[0], "=")
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$", harness.Binary(t), kafka)
	cmd.Env = slices.Concat(os.Environ(), env, []string{"TMPDIR=" + dir, "GOTMPDIR=", "YAKT_TEST_CHILD=1"})
	child := harness.StartProcess(t, "the user's test", cmd)
	awaitOutput(t, child, output)
	awaitBrokersIn(t, dir)
	if err := child.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	expectNoProcessIn(t, dir)
}
