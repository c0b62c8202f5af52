//go:build linux

package hunt

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

var flags orders

func init() {
	flag.StringVar(&flags.Faults, "faults", "", "use only faults whose names contain one of these `texts`, such as disk,killed")
	flag.StringVar(&flags.Except, "except", "", "leave out faults whose names contain one of these `texts`")
	flag.StringVar(&flags.Cluster, "cluster", "", "use only clusters that are set up with these `words`, such as tls,aliases")
	flag.BoolVar(&flags.NoBrokers, "no-brokers", false, "run only controllers, which needs no Java")
	flag.BoolVar(&flags.Single, "single", false, "cause one fault in a round, not two")
	flag.IntVar(&flags.Round, "round", 0, "play only the round with this `number`, once in each pass")
	flag.IntVar(&flags.Passes, "passes", 0, "end after this many passes through all faults; without -duration, 1")
	flag.Func("shard", "play only this `part` of the rounds, such as 2/4", flags.Shard.parse)
	flag.DurationVar(&flags.Duration, "duration", 0, "begin no round after this time")
	flag.BoolVar(&flags.First, "first", false, "end at the first finding")
	flag.StringVar(&flags.Commit, "commit", "", "run this commit of YAKt instead of the checkout")
	flag.BoolVar(&flags.Apache, "apache", false, "run Apache's controllers instead of YAKt")
	flag.StringVar(&flags.Keep, "keep", os.TempDir(), "keep the logs of findings below this `directory`")
}

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// TestHunt hunts as the flags say. In the sandbox, it follows the orders of the process outside.
func TestHunt(t *testing.T) {
	tier.Soak(t, "hunt")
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
	isSharded := o.Shard != shard{}
	isWholePass := o.Duration == 0 && o.Round == 0 && !isSharded
	if hasDeadline && (isWholePass || time.Until(deadline) < o.Duration+5*time.Minute) {
		t.Fatal("go test would end before the hunt; add -timeout 0, or choose a part with -shard")
	}
	t.Parallel() // a hunt mostly waits
	if o.Apache && o.NoBrokers {
		t.Fatal("Apache's controllers take no topics without brokers; leave out -no-brokers")
	}
	if o.Duration == 0 || isSharded {
		o.Passes = max(o.Passes, 1)
	}
	if o.Commit != "" { // the sources are kept under this name, so it must not move
		id, err := exec.Command("git", "rev-parse", "--verify", "--short=7", o.Commit+"^{commit}").Output()
		if err != nil {
			t.Fatalf("git does not know the commit %s: %v", o.Commit, err)
		}
		o.Commit = strings.TrimSpace(string(id))
	}
	mustFindNothing(t, o)
}

// TestShortHuntsFindNothing plays a few rounds of each of some selections, whose clusters a pass may not draw.
func TestShortHuntsFindNothing(t *testing.T) {
	tier.Soak(t, "short_hunts")
	needSandbox(t)
	for _, selection := range []struct {
		name   string
		orders orders
	}{
		{"BehindProxies", orders{
			NoBrokers: true, Single: true, Cluster: "tls,names,voters,proxy,local", Faults: "in-turn,wipe,backup,power-cut",
		}},
		{"ChangesOfMembers", orders{
			NoBrokers: true, Single: true, Cluster: "sasl,addresses,add,direct", Faults: "add-member,remove,move-member,recover",
		}},
		{"RestoresAndClones", orders{
			NoBrokers: true, Single: true, Cluster: "plain,names,bootstrap,direct", Faults: "restore,hung-disk,staging",
		}},
		{"OutagesOfTheSite", orders{NoBrokers: true, Cluster: "plain,aliases,voters,direct", Faults: "dns-down,network-down,power-cut"}},
		{"StallsWithBrokers", orders{Single: true, Cluster: "sasl,names,voters,direct", Faults: "frozen,hung-disk"}},
		{"AcrossZones", orders{NoBrokers: true, Single: true, Cluster: "tls,names,voters,direct,zones", Faults: "frozen,power-cut"}},
		{"AcrossRegions", orders{
			NoBrokers: true, Single: true, Cluster: "tls,addresses,join,direct,regions", Faults: "add-member,wipe-member",
		}},
	} {
		t.Run(selection.name, func(t *testing.T) {
			o := selection.orders
			o.Duration, o.First = 130*time.Second, true
			mustFindNothing(t, o)
		})
	}
}

// mustFindNothing hunts with the tests' seed, and keeps the logs of any findings.
func mustFindNothing(t *testing.T, o orders) {
	t.Helper()
	o.Seed = testenv.Seed()
	var err error
	if o.Keep, err = os.MkdirTemp(flags.Keep, "yakt-hunt-"); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(o.Keep) // if it is empty
	if err := runInSandbox(t, "TestHunt", o, allKinds, t.Output()); err != nil {
		t.Errorf("the hunt has failed: %v", err)
	}
}
