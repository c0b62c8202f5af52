package perf

// This file runs the compared systems on real networks and disks. The conditions apply between the controllers. Clients and
// simulated brokers reach each controller without delay, as if they ran beside the active one.

import (
	"flag"
	"fmt"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

var (
	// conditions is the profile of -conditions. Without one, the controllers run on loopback.
	conditions *harness.Conditions

	controllersFlag = flag.Int("controllers", 3, "size of the quorum, with -conditions")
	congestionFlag  = flag.String("congestion", "", "TCP congestion control instead of the machine's, with -conditions")
)

func init() {
	flag.Func("conditions", "network and disks of the controllers: zones or regions; needs root", func(name string) error {
		profile, err := harness.Profile(name)
		conditions = &profile
		return err
	})
}

// defaultToZones is for a benchmark that makes no sense on loopback.
func defaultToZones(b *testing.B) {
	if conditions == nil {
		conditions = new(harness.Zones)
		b.Cleanup(func() { conditions = nil })
	}
}

func startYakt(t testing.TB) *apache.Controllers {
	if conditions == nil {
		return apache.StartYaktControllers(t)
	}
	return apache.StartYaktAt(t, startSites(t, *controllersFlag))
}

func startApache(t testing.TB) *apache.Controllers {
	if conditions == nil {
		return apache.StartApacheControllers(t)
	}
	return apache.StartApacheAt(t, startSites(t, *controllersFlag))
}

// startSites returns places for controllers under the conditions of the flags.
func startSites(t testing.TB, count int) *harness.Sites {
	sites := conditions.Start(t, count)
	if *congestionFlag != "" {
		if err := sites.SetCongestionControl(*congestionFlag); err != nil {
			t.Fatal(err)
		}
	}
	return sites
}

// warmUpCreates lets a JVM compile the path of CreateTopics. Over a slow link, the few clients of a row would need minutes
// for as many requests.
func (c *cluster) warmUpCreates(b *testing.B) {
	const topics = 20_000
	w := workload{clients: 512, creates: true, client: createTopics(1)}
	clients, disconnect := w.connect(b, c)
	defer disconnect()
	if _, err := w.load(clients, 0, topics); err != nil {
		b.Fatal(err)
	}
}

// printCommitCost compares a single client's create with the waits of a commit: a round trip, and a follower's fsync.
// The leader's own fsync overlaps with them.
func printCommitCost(runs []runResults) {
	waits := (conditions.Link.RoundTrip + conditions.Fsync).Seconds() * 1000
	var took, ratios figures
	for _, results := range runs {
		if r, ok := results[singleCreate.name]; ok {
			took = append(took, r.value)
			ratios = append(ratios, r.value/waits)
		}
	}

	fmt.Println("\n| profile | a round trip and an fsync, ms | one client's create, ms | times as long |")
	fmt.Println("| --- | --- | --- | --- |")
	fmt.Printf("| %s | %s | %v | %v |\n", conditions.Name, rounded(waits), took, ratios)
}
