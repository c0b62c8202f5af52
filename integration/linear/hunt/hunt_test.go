//go:build linux

package hunt

import (
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
)

var flags orders

func init() {
	flag.Uint64Var(&flags.Seed, "seed", 0, "selects the schedule; 0: YAKT_SEED or the checked-in one")
	flag.StringVar(&flags.Faults, "faults", "", "use only faults whose names contain one of these `texts`, such as disk,killed")
	flag.StringVar(&flags.Except, "except", "", "leave out faults whose names contain one of these `texts`")
	flag.StringVar(&flags.Cluster, "cluster", "", "use only clusters that are set up with these `words`, such as tls,aliases")
	flag.BoolVar(&flags.NoBrokers, "no-brokers", false, "run only controllers, which needs no Java")
	flag.BoolVar(&flags.Single, "single", false, "cause one fault in a round, not two")
	flag.IntVar(&flags.Round, "round", 0, "play only the round with this `number`, once in each pass")
	flag.IntVar(&flags.Passes, "passes", 0, "end after this many passes through all faults; without -duration, 1")
	flag.DurationVar(&flags.Duration, "duration", 0, "begin no round after this time")
	flag.BoolVar(&flags.First, "first", false, "end at the first finding")
	flag.StringVar(&flags.Commit, "commit", "", "run this commit of YAKt instead of the checkout")
	flag.BoolVar(&flags.Apache, "apache", false, "run Apache's controllers instead of YAKt")
	flag.StringVar(&flags.Keep, "keep", os.TempDir(), "keep the logs of findings below this `directory`")
}

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// TestHunt hunts as the flags say. In the sandbox, it follows the orders of the process outside.
func TestHunt(t *testing.T) {
	o := flags
	if text := os.Getenv(ordersVariable); text != "" {
		if err := json.Unmarshal([]byte(text), &o); err != nil {
			t.Fatal(err)
		}
		t.Setenv("JAVA_TOOL_OPTIONS", "-XX:-UsePerfData") // or JVMs with the same process id in two sandboxes would share a file
		run(t, o, catalogFor(o))
		return
	}
	needSandbox(t)
	deadline, hasDeadline := t.Deadline()
	isWholePass := o.Duration == 0 && o.Round == 0
	if hasDeadline && (isWholePass || time.Until(deadline) < o.Duration+5*time.Minute) {
		t.Fatal("go test would end before the hunt; add -timeout 0")
	}
	t.Parallel() // a hunt mostly waits
	o.Seed = cmp.Or(o.Seed, testenv.Seed())
	if o.Apache && o.NoBrokers {
		t.Fatal("Apache's controllers take no topics without brokers; leave out -no-brokers")
	}
	if o.Duration == 0 {
		o.Passes = max(o.Passes, 1)
	}
	if o.Commit != "" { // the sources are kept under this name, so it must not move
		id, err := exec.Command("git", "rev-parse", "--verify", "--short=7", o.Commit+"^{commit}").Output()
		if err != nil {
			t.Fatalf("git does not know the commit %s: %v", o.Commit, err)
		}
		o.Commit = strings.TrimSpace(string(id))
	}
	var err error
	if o.Keep, err = os.MkdirTemp(o.Keep, "yakt-hunt-"); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(o.Keep) // if it is empty
	if err := runInSandbox(t, "TestHunt", o, allKinds, t.Output()); err != nil {
		t.Errorf("the hunt has failed: %v", err)
	}
}
