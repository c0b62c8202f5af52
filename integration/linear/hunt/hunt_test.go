//go:build linux

package hunt

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

var flags orders

func init() {
	flag.Uint64Var(&flags.Seed, "seed", 0, "selects the schedule; 0 draws a seed")
	flag.StringVar(&flags.Faults, "faults", "", "use only faults whose names contain one of these `texts`, such as disk,killed")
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
		run(t, o)
		return
	}
	needSandbox(t)
	if end, ok := t.Deadline(); ok && (o.Duration == 0 && o.Round == 0 || time.Until(end) < o.Duration+5*time.Minute) {
		t.Fatal("go test would end before the hunt; add -timeout 0")
	}
	t.Parallel() // a hunt mostly waits
	o.Seed = cmp.Or(o.Seed, 1+rand.Uint64N(1e9))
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
	if err := runInSandbox(t, "TestHunt", o, t.Output()); err != nil {
		t.Errorf("the hunt has failed: %v", err)
	}
}

// anyHarm is for a fault whose consequences depend on timing.
var anyHarm = []check{
	copiesStayApart, nothingIsLost, votersAgree, processesStayUp, changesSucceed, soundNodesFollow, liveBrokersServe,
}

// faulty is a commit with known faults.
const faulty = "6b80c1f"

// knownFaults are some of its faults, each with a round that shows it.
var knownFaults = []struct {
	name   string
	orders orders
	round  string // the beginning of its description
	checks []check
}{
	{"brokers stay with a leader whose disk hangs", orders{Faults: "hung-disk", Single: true},
		"hung-disk at the leader", []check{liveBrokersServe}},
	{"a stalled log stops all changes", orders{Faults: "stalled-log", Single: true},
		"stalled-log at the leader", []check{changesSucceed}},
	{"can-stop counts nodes that cannot call", orders{Faults: "password-sent-wrong"},
		"password-sent-wrong at a follower, and", []check{yesMeansNoHarm}},
	{"a staging cluster writes into the original", orders{Faults: "staging-cluster", Single: true},
		"staging-cluster", anyHarm},
}

// TestKnownFaultsAreFound proves that the checks notice faults. With -seed it takes only one of them.
func TestKnownFaultsAreFound(t *testing.T) {
	needSandbox(t)
	t.Parallel()
	for i, known := range knownFaults {
		if flags.Seed != 0 && int(flags.Seed%uint64(len(knownFaults))) != i {
			continue
		}
		t.Run(known.name, func(t *testing.T) {
			t.Parallel()
			o := known.orders
			o.Seed, o.Commit, o.Keep = 1, faulty, t.TempDir()
			o.Passes, o.First = 4, true // timing may spare the cluster in a round
			s, err := o.schedule()
			if err != nil {
				t.Fatal(err)
			}
			for o.Round = 1; !strings.HasPrefix(s.round(o.Round).String(), known.round); o.Round++ {
				if o.Round == s.length() {
					t.Fatalf("a pass has no round with %s", known.round)
				}
			}
			var out bytes.Buffer
			err = runInSandbox(t, "TestHunt", o, io.MultiWriter(&out, t.Output()))
			for _, c := range known.checks {
				if err != nil && strings.Contains(out.String(), "    "+string(c)+": ") {
					return
				}
			}
			t.Errorf("the hunt reports none of %v (%v)", known.checks, err)
		})
	}
}
