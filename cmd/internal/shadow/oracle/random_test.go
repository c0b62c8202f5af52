package oracle

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness/generator"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var (
	seedFlag     = flag.Uint64("seed", 0, "seed of the first cluster; 0: YAKT_SEED or the checked-in one")
	requestsFlag = flag.Int("requests", 10*requestsPerCluster, "how many requests to compare")
	logsFlag     = flag.String("logs", "", "folder that gets the metadata log of each cluster")
	clientsFlag  = flag.Int("clients", 1, "with -logs: send this many requests at once, and only record the logs")
	allFlag      = flag.Bool("all", false, "go on after a difference that no rule explains")
)

const (
	requestsPerCluster = 2500
	// requestsPerSkip is the average number of requests between two skips of the clock.
	requestsPerSkip = 30
)

// pinnedSeeds have failed before.
var pinnedSeeds = []uint64{7044, 9017, 11010, 13041, 15024, 15038, 62909326, 62909333, 283586823}

// TestPlansAgreeWithApache sends random requests to Apache's controller, and gives each to YAKt's plan on the same
// state. A cluster always goes on from Apache's result. The clusters have consecutive seeds, and the odd ones start with ELR.
//
// Each cluster has five brokers. The test advances the controller's clock to expire sessions, so it also compares fencings.
// It ignores error messages, random ids, the order of the ELR and the amount by which a partition's epochs rise.
//
// No rule accepts YAKt's result unchecked: it either computes the expected state, or checks that YAKt's choice is valid.
// Each rule has an example in rules_test.go, in which the tests plant wrong results. A shadow uses the same rules.
//
// The test does not cover unclean recovery, early fencing, silent brokers, unassigned replicas after a disk failure, goals,
// policies, YAKt's own sessions, periodic elections, permissions, mutation quotas, delegation tokens, quorum changes or
// older metadata versions. It skips the requests that scope_test.go excludes, and those that Apache's controller answers
// with UNKNOWN_SERVER_ERROR.
func TestPlansAgreeWithApache(t *testing.T) {
	tier.Soak(t, "oracles")
	jvm := startJVM(t)
	counts := map[string]int{}

	// Some clusters end early. If nearly all do, partitions reach no deep states, and the test would show little.
	seed := cmp.Or(*seedFlag, testenv.Seed())
	lastSeed := seed + uint64(10+2**requestsFlag/requestsPerCluster)
	for left := *requestsFlag; left > 0; seed++ {
		if seed > lastSeed {
			t.Fatal("too many clusters have ended early")
		}
		left -= compareCluster(t, jvm, seed, min(left, requestsPerCluster), counts)
	}

	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%7d %s", counts[name], name)
	}
}

func TestPinnedSeedsFindNoDifference(t *testing.T) {
	tier.Soak(t, "oracles")
	jvm := startJVM(t)
	for _, seed := range pinnedSeeds {
		compareCluster(t, jvm, seed, requestsPerCluster, map[string]int{})
	}
}

// compareCluster compares the two controllers in the cluster of one seed, and adds to the counts of what has happened.
func compareCluster(t *testing.T, jvm *jvm, seed uint64, requests int, counts map[string]int) (sent int) {
	c := &cluster{t: t, seed: seed, yakt: newPlanner(seed), counts: counts}
	c.random = rand.New(rand.NewPCG(seed, 0))
	c.apache = jvm.startController(t, c.yakt.settings, seed%2)
	if *clientsFlag > 1 && *logsFlag != "" {
		c.runConcurrently(requests, *clientsFlag)
	} else {
		c.run(requests)
	}
	c.apache.stop(t)
	if *logsFlag != "" {
		must(t, os.WriteFile(filepath.Join(*logsFlag, fmt.Sprint(seed, ".log")), c.apache.log, 0o600))
	}
	return c.sent
}

// cluster is one cluster with both of its controllers.
type cluster struct {
	t      *testing.T
	seed   uint64
	random *rand.Rand
	apache *apacheController
	yakt   *planner
	// sent counts the requests that were compared.
	sent int
	// ended says that Apache's controller has given no usable answer, so its state is uncertain.
	ended bool
	// counts has the statistics of all clusters.
	counts map[string]int
}

// requests returns the function that makes the next request for the present state.
func (c *cluster) requests() func() kmsg.Request {
	described := generator.Cluster{ID: clusterID, Image: func() *image.Image { return c.apache.image }}
	for _, v := range controller.Versions() {
		if plans[kmsg.Key(v.Key)] != nil {
			described.APIs = append(described.APIs, generator.API{Key: v.Key, MinVersion: v.Min, MaxVersion: v.Max})
		}
	}
	requests := generator.New(c.seed, described)

	return func() kmsg.Request {
		for {
			next := requests.Routine
			if c.random.IntN(3) == 0 {
				next = requests.Request
			}
			if req := c.asReceived(next()); inScope(c.apache.image, req) {
				makeRepeatable(req)
				return req
			}
		}
	}
}

// run compares requests one after the other.
func (c *cluster) run(total int) {
	next := c.requests()
	for c.sent < total && !c.ended {
		req := next()
		before := c.apache.image
		c.send(req)
		if deletion := deletePlacedTopics(req, before, c.apache.image); deletion != nil {
			c.send(deletion)
		}
		if c.random.IntN(requestsPerSkip) == 0 && !c.ended {
			c.skipTime()
		}
	}
}

// asReceived returns a request without the fields that its version lacks.
func (c *cluster) asReceived(req kmsg.Request) kmsg.Request {
	// kmsg writes tagged fields in any version.
	if heartbeat, ok := req.(*kmsg.BrokerHeartbeatRequest); ok && heartbeat.Version < 2 {
		heartbeat.CordonedLogDirs = nil
		if heartbeat.Version < 1 {
			heartbeat.OfflineLogDirs = nil
		}
	}

	received := kmsg.RequestForKey(req.Key())
	received.SetVersion(req.GetVersion())
	must(c.t, received.ReadFrom(req.AppendTo(nil)))
	return received
}

// send gives a request to both controllers.
func (c *cluster) send(req kmsg.Request) {
	d := Decision{Before: c.apache.image, Settings: c.yakt.settings, Request: req}
	var err error
	d.Apache, err = c.apache.decide(req)
	if err != nil {
		c.ended = true
		c.counts["requests without a usable answer"]++
		c.t.Logf("seed %d: %T: %v", c.seed, req, err)
		if !errors.Is(err, errNoAnswer) {
			c.fail(d, "Apache's controller has not decided")
		}
		return
	}
	c.sent++

	d.YAKt = c.yakt.decide(req, d.Before, c.apache.image)
	received := req.ResponseKind()
	must(c.t, received.ReadFrom(d.YAKt.Response.AppendTo(nil)))
	d.YAKt.Response = received

	c.counts[fmt.Sprint("requests with ELR ", d.Before.ELREnabled())]++
	c.judge(kmsg.NameForKey(req.Key()), d)
}

// skipTime ends the sessions of the brokers that have sent no heartbeat since the previous skip, and compares their fencings.
func (c *cluster) skipTime() {
	before := c.apache.image
	var recs []records.Record

	// The first skip ends the sessions. The second one makes the controller's next check due, in case one was just ending.
	for _, skip := range []time.Duration{sessionTimeout / 2, sessionTimeout / 3} {
		c.apache.do(c.t, "skip", fmt.Sprint(skip.Nanoseconds()))
		c.yakt.now = c.yakt.now.Add(skip)

		// The controller looks at its clock when it gets a request. This one changes nothing.
		woken, err := c.apache.decide(kmsg.NewPtrListPartitionReassignmentsRequest())
		must(c.t, err)
		recs = append(recs, woken.Records...)
	}

	deadline := time.Now().Add(waitTimeout)
	for c.hasEndedSession() {
		// A fencing changes the partitions, and then the broker.
		last := slices.IndexFunc(recs, is[*records.BrokerRegistrationChange])
		if last < 0 {
			if time.Now().After(deadline) {
				c.t.Fatalf("seed %d, request %d: Apache's controller does not fence a broker whose session has ended", c.seed, c.sent)
			}
			more, err := c.apache.fetch(time.Second)
			must(c.t, err)
			recs = append(recs, more...)
			continue
		}

		id := recs[last].(*records.BrokerRegistrationChange).BrokerID
		d := Decision{Before: before, Settings: c.yakt.settings}
		d.Apache.Records = recs[:last+1]
		d.YAKt.Records = plan.FenceBroker(c.yakt.view(before), id).Records
		c.judge("the end of a session", d)

		delete(c.yakt.sessions, id)
		before = After(before, d.Apache.Records)
		recs = recs[last+1:]
	}
}

func (c *cluster) hasEndedSession() bool {
	for _, s := range c.yakt.sessions {
		if s.end.Before(c.yakt.now) {
			return true
		}
	}
	return false
}

// judge counts a decision, and fails the test if it has a difference that no rule explains.
func (c *cluster) judge(kind string, d Decision) {
	c.counts["decisions: "+kind]++
	if len(d.Apache.Records) > 0 {
		c.counts["decisions with records: "+kind]++
	}

	var unexplained []string
	rules := map[string]bool{}
	for _, difference := range Compare(d) {
		for _, rule := range difference.Rules {
			rules[rule] = true
		}
		if len(difference.Rules) == 0 {
			unexplained = append(unexplained, fmt.Sprintf("%.1000s", difference))
		}
	}
	for rule := range rules {
		c.counts["by design: "+rule]++
	}
	if len(rules) > 0 {
		c.counts["decisions that differ by design"]++
	}
	if len(unexplained) > 0 {
		c.fail(d, "the controllers differ on "+kind+"\n"+strings.Join(unexplained, "\n"))
	}
}

// fail reports a problem, with the decision and the state before it.
func (c *cluster) fail(d Decision, problem string) {
	var text strings.Builder
	request, _ := json.Marshal(d.Request)
	apache, _ := json.Marshal(d.Apache.Response)
	yakt, _ := json.Marshal(d.YAKt.Response)
	fmt.Fprintf(&text, "request: %T %.2000s\nApache: %.2000s\nYAKt: %.2000s\n", d.Request, request, apache, yakt)
	for b := range d.Before.Brokers() {
		s := c.yakt.sessions[b.ID]
		fmt.Fprintf(&text, "before: broker %d: fenced %t, stopping %t, %v, offset %d, shutdown offset %d\n",
			b.ID, b.Fenced, b.InControlledShutdown, b.LogDirs, s.offset, s.shutdownOffset)
	}
	d.Before.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if subject := partitionSubject(topicSubject(t.Name), id); strings.Contains(problem, subject) {
			fmt.Fprintf(&text, "before: %s: %+v\n", subject, *p)
		}
		return true
	})

	c.t.Errorf("seed %d, request %d, ELR %t: %s\n%s", c.seed, c.sent, d.Before.ELREnabled(), problem, &text)
	if !*allFlag {
		c.t.FailNow()
	}
}
