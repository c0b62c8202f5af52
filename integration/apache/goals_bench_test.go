package apache

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/events"
	"yakt/integration/harness"
)

var goalsSeed = flag.Uint64("goals-seed", 1, "chooses the goals and faults of BenchmarkRandomGoals")

// untidyTopics have four partitions each.
var untidyTopics = []struct {
	name    string
	factor  int16
	configs string
}{
	{"kept", 3, "min.insync.replicas=2"},
	{"expiring", 2, "min.insync.replicas=1 retention.ms=420000 segment.ms=30000"},
	{"compacted", 3, "min.insync.replicas=2 cleanup.policy=compact segment.ms=30000 min.cleanable.dirty.ratio=0.1"},
	{"two-of-two", 2, "min.insync.replicas=2 retention.ms=420000 segment.ms=30000"},
	{"three-of-three", 3, "min.insync.replicas=3 retention.ms=420000 segment.ms=30000"},
}

const untidyPartitions = 4

// lastMoments is what an election of the balancer may lose with acks=1: the age of its evidence, and the time
// until the old leader learns of it.
const lastMoments = 5 * time.Second

// BenchmarkRandomGoals reaches one random goal in each iteration, while brokers and controllers stop or are
// killed. It prints each loss of acknowledged records with the election that has caused it. Use -benchtime 1h.
func BenchmarkRandomGoals(b *testing.B) {
	g := &randomGoals{b: b, Rand: rand.New(rand.NewPCG(*goalsSeed, 0)), counts: map[string]int{}}
	g.balanced = startBalanced(b, harness.StartQuorum(b), 4, "replica.fetch.max.bytes=65536",
		"log.retention.check.interval.ms=20000")
	for _, t := range untidyTopics {
		configs := map[string]*string{}
		for config := range strings.FieldsSeq(t.configs) {
			name, value, _ := strings.Cut(config, "=")
			configs[name] = &value
		}
		if _, err := g.admin.CreateTopic(b.Context(), untidyPartitions, t.factor, configs, t.name); err != nil {
			b.Fatal(err)
		}
	}
	g.ledger = startLedger(b, g.brokers)
	for b.Loop() {
		g.round()
		for _, l := range g.ledger.audit(b) {
			g.explain(l)
		}
		g.tell("acknowledged so far: %v", g.ledger.totals())
	}
	for _, name := range slices.Sorted(maps.Keys(g.counts)) {
		fmt.Printf("%7d %s\n", g.counts[name], name)
	}
}

type randomGoals struct {
	*balanced
	*rand.Rand
	b      *testing.B
	ledger *ledger
	away   []*Broker
	counts map[string]int
}

func (g *randomGoals) tell(format string, args ...any) {
	fmt.Println(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (g *randomGoals) pause(most time.Duration) {
	harness.Pause(g.b.Context(), time.Duration(g.Int64N(int64(most))))
}

func (g *randomGoals) round() {
	broker := g.brokers[g.IntN(len(g.brokers))]
	goal := [][]string{
		{"drain", fmt.Sprint(broker.ID)}, {"drain", fmt.Sprint(broker.ID)}, {"demote", fmt.Sprint(broker.ID)}, {"rebalance"},
		{"replicas", []string{"kept", "expiring", "compacted"}[g.IntN(3)], fmt.Sprint(2 + g.IntN(2))},
	}[g.IntN(5)]
	if g.IntN(2) == 0 {
		g.takeAway(broker)
		g.pause(5 * time.Second)
	}
	g.ledger.burst()
	stored := g.run(append(goal, "--yes", "--rate", "2MiB", "--disk-limit", "98")...)
	for range 2 {
		g.pause(8 * time.Second)
		g.disturb()
	}
	g.pause(20 * time.Second)
	undone := stored && g.IntN(6) == 0 && g.run(append(goal, "--undo")...)
	for _, b := range g.away {
		g.tell("broker %d starts", b.ID)
		b.Start(g.b)
	}
	for _, b := range g.away {
		waitStarted(g.b, b.Process())
	}
	g.away = nil
	g.awaitRest()
	if stored && !undone {
		g.counts["goals reached: "+goal[0]]++
		if goal[0] == "drain" || goal[0] == "demote" {
			g.run(append(goal, "--undo")...)
			g.awaitRest()
		}
	}
}

// run reports whether a command succeeds. A goal may be refused, as a drain without enough brokers.
func (g *randomGoals) run(args ...string) bool {
	page, err := harness.RunYakt(g.b, g.command(args...)...)
	if g.tell("yakt %s", strings.Join(args, " ")); err != nil {
		g.tell("refused: %s", strings.TrimSpace(page))
		g.counts["commands refused"]++
	}
	return err == nil
}

func (g *randomGoals) disturb() {
	switch g.IntN(4) {
	case 0:
		g.takeAway(g.brokers[g.IntN(len(g.brokers))])
	case 1:
		active := g.q.Nodes[g.q.Leader(g.b)]
		g.tell("the active controller is killed")
		g.counts["failovers"]++
		active.Kill()
		g.q.Leader(g.b)
		active.Start(g.b)
	case 2:
		g.ledger.burst()
	}
}

func (g *randomGoals) takeAway(b *Broker) {
	if slices.Contains(g.away, b) || len(g.away) == 2 {
		return
	}
	if g.away = append(g.away, b); g.IntN(2) == 0 {
		g.tell("broker %d is killed", b.ID)
		g.counts["brokers killed"]++
		b.Kill()
	} else {
		g.tell("broker %d stops", b.ID)
		g.counts["brokers stopped"]++
		b.Stop(g.b)
	}
}

// awaitRest waits until the goals are reached, no throttle remains, and all replicas are in sync.
func (g *randomGoals) awaitRest() {
	waiting := harness.StartProcess(g.b, "yakt goals", exec.Command(harness.Binary(g.b), g.command("goals", "--wait", "--timeout", "3m")...))
	if err := waiting.Wait(10 * time.Minute); err != nil {
		g.b.Fatalf("yakt goals --wait: %v\n%s", err, waiting.Output())
	}
	harness.Eventually(g.b, 3*time.Minute, "the cluster rests", func() (err error) {
		g.pause(time.Second)
		m := g.metadata(g.b)
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				if len(p.ISR) != len(p.Replicas) {
					err = fmt.Errorf("%s has %+v", t.Name, p)
				}
			}
		}
		if left := m.throttles(); len(left) > 0 {
			return errors.Join(err, fmt.Errorf("throttles remain: %q", left))
		}
		return err
	})
}

// explain finds the election in which the broker that had acknowledged some records ceased to lead.
func (g *randomGoals) explain(l loss) {
	since := l.first.Add(-lastMoments).Format(time.RFC3339)
	cause, age := events.Cause("unknown"), time.Duration(0)
	for line := range strings.Lines(g.yakt(g.b, "events", "--topic", l.topic, "--since", since, "--limit", "1000", "--json")) {
		var e events.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			g.b.Fatal(line, err)
		}
		if slices.ContainsFunc(e.Partitions, func(p events.Partition) bool {
			return p.ID == l.partition && p.Before.Leader == l.leader && p.After.Leader != l.leader
		}) {
			cause, age = e.Cause, e.Time.Sub(l.first)
			break
		}
	}
	g.tell("LOST: %d records with acks=%s of %s-%d on broker %d, the first %v before an election with the cause %s",
		l.records, l.acks, l.topic, l.partition, l.leader, age.Round(time.Millisecond), cause)
	g.counts[fmt.Sprintf("records lost with acks=%s, cause %s", l.acks, cause)] += l.records
	if l.acks == acksAll || cause == "unknown" || cause == events.ForGoal && age > lastMoments {
		g.b.Errorf("this loss must not happen: %+v, %v before an election with the cause %s", l, age, cause)
	}
}
