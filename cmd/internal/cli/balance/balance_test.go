package balance

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/remedy"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const waitTimeout = 2 * time.Minute

// cluster has the brokers 101 to 103 and the topic orders, with six partitions of two replicas. The
// brokers have no process, so a move ends only when the test lets it.
type cluster struct{ *cmdtest.Cluster }

func newCluster(t *testing.T, nodes ...*node.Node) *cluster {
	c := &cluster{cmdtest.NewCluster(t, 3, nodes...)}
	c.Send("POST", "/v1/topics", `{"name":"orders","numPartitions":6,"replicationFactor":2,"configs":{"min.insync.replicas":1}}`)
	return c
}

// serves waits until the response of a route has some fragments.
func (c *cluster) serves(path string, fragments ...string) {
	c.T.Helper()
	harness.Eventually(c.T, waitTimeout, path, func() error { return lacks(c.Send("GET", path, ""), fragments) })
}

func lacks(text string, fragments []string) error {
	for _, fragment := range fragments {
		if !strings.Contains(text, fragment) {
			return fmt.Errorf("want %q in:\n%s", fragment, text)
		}
	}
	return nil
}

// replicas returns the replicas of each partition.
func (c *cluster) replicas() (all [][]int32) {
	c.Image().EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		all = append(all, slices.Clone(p.Replicas))
		return true
	})
	return all
}

// copy lets the leaders take all new replicas into their ISRs. Standbys refuse that.
func (c *cluster) copy() {
	for _, n := range c.Nodes {
		img := n.Controller().Image()
		img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
			if leader, ok := img.Broker(p.Leader); ok && len(p.Adding) > 0 {
				_, _ = n.Controller().Handle(c.T.Context(), access.Caller{}, &kmsg.AlterPartitionRequest{
					Version: 2, BrokerID: p.Leader, BrokerEpoch: leader.Epoch,
					Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
						Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
						NewISR: slices.Concat(p.ISR, p.Adding),
					}}}},
				})
			}
			return true
		})
	}
}

// running is a command in the background.
type running struct {
	c      *cluster
	cancel context.CancelFunc
	ended  chan error
	mu     sync.Mutex
	out    strings.Builder
}

func (r *running) Write(text []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out.Write(text)
}

func (r *running) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out.String()
}

func (c *cluster) start(command cli.Command) *running {
	ctx, cancel := context.WithCancel(c.T.Context())
	r := &running{c: c, cancel: cancel, ended: make(chan error, 1)}
	go func() { r.ended <- cli.Execute(ctx, command, r, r, cli.Verbatim) }()
	return r
}

func (r *running) shows(fragments ...string) *running {
	r.c.T.Helper()
	harness.Eventually(r.c.T, waitTimeout, "the output", func() error { return lacks(r.text(), fragments) })
	return r
}

// ends waits for the command, which must succeed or fail, and print some fragments.
func (r *running) ends(succeeds bool, fragments ...string) {
	r.c.T.Helper()
	err := <-r.ended
	if missing := lacks(fmt.Sprint(r.text(), err), fragments); missing != nil || (err == nil) != succeeds {
		r.c.T.Fatalf("%v; want success %v, got %v after:\n%s", missing, succeeds, err, r.text())
	}
}

// endsByCopying is ends for a command that waits for moves.
func (r *running) endsByCopying(fragments ...string) {
	r.c.T.Helper()
	harness.Eventually(r.c.T, waitTimeout, "the command ends", func() error {
		if r.c.copy(); len(r.ended) == 0 {
			return fmt.Errorf("it has printed:\n%s", r.text())
		}
		return nil
	})
	r.ends(true, fragments...)
}

func (c *cluster) options(edit func(*Options)) Options {
	o := Options{Flags: c.Flags}
	edit(&o)
	return o
}

func yes(o *Options)     { o.Yes = true }
func yesWait(o *Options) { o.Yes, o.Wait = true, true }
func undo(o *Options)    { o.Undo = true }

func (c *cluster) drain(edit func(*Options), ids ...int32) *running {
	return c.start(&Drain{Options: c.options(edit), Brokers: ids})
}

// history waits until these are the sentences of all events of some types.
func (c *cluster) history(types string, want ...string) {
	c.T.Helper()
	harness.Eventually(c.T, waitTimeout, "the history", func() error {
		var page struct{ Events []events.Event }
		err := json.Unmarshal([]byte(c.Send("GET", "/v1/events?type="+types, "")), &page)
		var got []string
		for _, e := range page.Events {
			got = append(got, e.Text)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q: %v", got, err)
		}
		return nil
	})
}

func TestPreviewAndPlanChangeNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	before, file := c.replicas(), filepath.Join(t.TempDir(), "plan.json")
	c.drain(func(o *Options) { o.Rate = 3 << 20 }, 103).ends(true, "Replicas to copy:  4", "4 → 0", "4 → 6", "uses replica counts",
		"yakt drain 103 --rate 3MiB --yes --wait\n")
	c.drain(func(o *Options) { o.Plan = file }, 103).ends(true, "Nothing has changed", file)
	var plan struct {
		Version    int
		Partitions []report.PartitionOrder
	}
	if text, err := os.ReadFile(file); err != nil || json.Unmarshal(text, &plan) != nil || plan.Version != 1 {
		t.Fatalf("%s: %v", text, err)
	}
	after := slices.Clone(before)
	for _, p := range plan.Partitions {
		after[p.Partition] = p.Replicas
	}
	if all := slices.Concat(after...); len(all) != 12 || slices.Contains(all, 103) {
		t.Errorf("the plan leads from %v to %v", before, after)
	}
	piped := c.drain(func(o *Options) { o.Plan = "-" }, 103)
	if piped.ends(true, "partitions"); !json.Valid([]byte(piped.text())) {
		t.Errorf("standard output has more than the plan:\n%s", piped.text())
	}

	c.start(&Replicas{c.options(func(o *Options) { o.Plan = file }), "orders", 2}).
		ends(true, "Nothing has to move", file+" is empty")
	c.drain(func(o *Options) { o.Plan, o.Yes = file, true }, 103).ends(false, "cannot be combined with --yes")
	c.drain(func(o *Options) { o.Plan = filepath.Join(file, "below") }, 103).ends(false, "--plan: ")
	c.drain(func(o *Options) { o.Wait = true }, 103).ends(false, "--wait needs --yes")
	c.drain(yes, 107).ends(false, "not registered")
	c.drain(yes, 102, 103).ends(false, "Cannot drain brokers 102, 103")
	c.drain(undo, 103).ends(false, "No such goal")
	c.start(&Replicas{c.options(yes), "order", 3}).ends(false, "does not exist")
	c.start(&Goals{Flags: c.Flags}).ends(true, "There are no goals")
	if len(report.Goals(c.Image())) > 0 || fmt.Sprint(c.replicas()) != fmt.Sprint(before) {
		t.Errorf("the goals are %v, and the replicas %v", report.Goals(c.Image()), c.replicas())
	}
}

func TestDryRunFailsIfTheGoalWouldBeRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	dryRun := func(o *Options) { o.Yes, o.DryRun = true, true }
	c.drain(dryRun, 103).ends(true, "Replicas to copy:  4")

	c.Send("POST", "/v1/topics", `{"name":"single","numPartitions":3,"replicationFactor":1,"configs":{"min.insync.replicas":2}}`)
	c.drain(dryRun, 103).ends(false, "Replicas to copy:  5", "add --accept-stalls")
	c.drain(yes, 103).ends(false, "add --accept-stalls")
	c.drain(func(o *Options) { o.DryRun, o.AcceptStalls = true, true }, 103).ends(true)

	c.start(&Demote{c.options(yes), []int32{101}}).ends(true)
	c.start(&Goals{Flags: c.Flags, Pause: true}).ends(true, "State: paused")
	c.start(&Demote{c.options(dryRun), []int32{102}}).ends(false, "are paused")
	c.start(&Demote{c.options(yes), []int32{102}}).ends(false, "are paused")
}

func TestDrainOfADiskNeverDrainsTheBroker(t *testing.T) {
	c := newCluster(t)
	for mention, command := range map[string]Drain{
		"needs the path":     {Brokers: []int32{101}, Dir: new("")},
		"exactly one broker": {Brokers: []int32{101, 102}, Dir: new("/a")},
		"need --dir":         {Brokers: []int32{101}, OtherBrokers: true},
		"has no disks":       {Brokers: []int32{101}, Dir: new("/a")},
	} {
		command.Options = c.options(yes)
		c.start(&command).ends(false, mention)
	}
	if stored := report.Goals(c.Image()); len(stored) > 0 {
		t.Errorf("the goals %v are stored", stored)
	}
}

func TestDrainIsShownEverywhere(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c := newCluster(t)
	first := c.drain(yesWait, 103).shows("moving, 0 of 4 replicas copied")
	first.cancel()
	first.ends(false, "stopped waiting")
	c.serves("/v1/health", "GOALS_RUNNING", "drain 103", "REASSIGNMENT_RUNNING")
	c.serves("/metrics", `yakt_balancer_goals{kind="drain"} 1`, `yakt_balancer_state{state="moving"} 1`,
		"yakt_balancer_remaining_moves 4")
	for _, path := range []string{"/get_metadata", "/broker_mgmt/0", "/broker_mgmt/1", "/v1/events"} {
		if body := c.Send("GET", path, ""); strings.Contains(body, `"2147483647"`) || strings.Contains(body, "yakt.balance.") {
			t.Errorf("%s shows the balancer's bookkeeping: %s", path, body)
		}
	}

	second := c.start(&Goals{Flags: c.Flags, Wait: true}).shows("moving")
	c.start(&Goals{Flags: c.Flags, Pause: true}).ends(true, "State: paused")
	second.ends(false, "yakt goals --resume")
	c.serves("/v1/health", "GOALS_PAUSED")
	c.start(&Goals{Flags: c.Flags, Resume: true, Wait: true, Limits: Limits{Rate: 1 << 20}}).
		endsByCopying("All goals are reached", "keeps enforcing these goals")
	if slices.Contains(slices.Concat(c.replicas()...), 103) {
		t.Errorf("the replicas are %v", c.replicas())
	}
	c.serves("/v1/health", "GOALS_REACHED")
	c.Send("PUT", "/broker_registration_change", `{"brokerId":103,"fenced":true}`)
	c.start(&remedy.Unregister{Flags: c.Flags, Broker: 103}).ends(true)
	c.history("goal,topic.configured",
		"The goal to drain broker 103 was set.", "The balancer's goals were paused.", "The balancer's goals were resumed.",
		"A limit for the balancer's replica moves was set: rate = 1048576.", "The goal to drain broker 103 was reached.",
		"The goal to drain broker 103 ended.")
}

func TestWaitTellsAReachedGoalFromAnUndoneOne(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c := newCluster(t)
	waiting := c.start(&Replicas{c.options(yesWait), "orders", 3}).shows("moving")
	c.serves("/v1/events", "The balancer began to move")
	c.start(&Replicas{c.options(undo), "orders", 3}).ends(true, "is undone")
	waiting.ends(false, "--undo", "yakt events --type goal")
	c.serves("/v1/events", "was cancelled")

	c.start(&Replicas{c.options(yesWait), "orders", 3}).endsByCopying("All goals are reached")
	if n := len(slices.Concat(c.replicas()...)); n != 18 {
		t.Errorf("the topic has %d replicas", n)
	}
	const goal = "The goal of a replication factor of 3 for topic orders was "
	c.history("goal", goal+"set.", goal+"undone.", goal+"set.", goal+"reached.")

	var out strings.Builder
	var result waitResult
	command := &Rebalance{Options: c.options(func(o *Options) { o.Yes, o.Wait, o.JSON = true, true, true })}
	if err := cli.Execute(t.Context(), command, &out, io.Discard, cli.Verbatim); err != nil ||
		json.Unmarshal([]byte(out.String()), &result) != nil || !result.Stored || result.Progress.State != report.GoalsReached {
		t.Errorf("%v: %s", err, &out)
	}
}

func TestUnregisteredBrokerIsDrainedAsAdvised(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.Send("PUT", "/broker_registration_change", `{"brokerId":103,"fenced":true}`)
	c.start(&remedy.Unregister{Flags: c.Flags, Broker: 103}).ends(true, "`yakt drain 103 --yes`")
	c.serves("/v1/health", "PARTITIONS_UNDER_REPLICATED", "`yakt drain 103 --yes`")
	c.drain(yesWait, 103).endsByCopying("All goals are reached")
	c.serves("/v1/health", `"troubled":0`)
}

func TestWaitEndsWhenTheGoalsStayBlocked(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c := newCluster(t)
	c.Send("PUT", "/broker_registration_change", `{"brokerId":103,"fenced":true}`)
	c.start(&Rebalance{Options: c.options(yes)}).ends(true, "yakt goals --wait")
	c.serves("/v1/health", "GOALS_BLOCKED", "waits for broker 103")
	harness.Eventually(t, waitTimeout, "--wait gives up", func() error { // a stall may use up so short a timeout
		r := c.start(&Goals{Flags: client.Flags{Server: c.Flags.Server, Timeout: time.Second}, Wait: true})
		err := <-r.ended
		return lacks(fmt.Sprint(r.text(), err), []string{"waits for broker 103", "have been blocked for 1s"})
	})
}

func TestDemotedBrokerIsNoFault(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c := newCluster(t)
	c.start(&Demote{c.options(yesWait), []int32{101}}).ends(true, "Leaders to change: 2", "All goals are reached")
	c.start(&remedy.Elect{Flags: c.Flags}).ends(true)
	c.serves("/metrics", "preferredreplicaimbalancecount 0")
	if n := c.Image().NumLed(101); n != 0 {
		t.Errorf("the broker leads %d partitions", n)
	}
	c.start(&Demote{c.options(func(o *Options) { o.Undo, o.Wait = true, true }), []int32{101}}).ends(true, "is undone")
	c.serves("/v1/brokers/101", `"numLeaders":2`)
}

func TestWaitSurvivesTheLossOfItsServer(t *testing.T) {
	tier.Gate(t)
	nodes, _ := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	c := newCluster(t, nodes...)
	harness.Eventually(t, waitTimeout, "store the goal", func() error { return <-c.drain(yes, 103).ended }) // an election may come first
	waiting := c.start(&Goals{Flags: c.Flags, Wait: true}).shows("moving")
	c.Nodes = nodes[1:]
	cmdtest.StopNode(t, nodes[0])
	waiting.endsByCopying("All goals are reached")
}

func TestRatesNeedAUnitOrAPlausibleSize(t *testing.T) {
	for text, want := range map[string]Rate{
		"100MiB": 100 << 20, "1.5GB": 1_500_000_000, "3 MiB/s": 3 << 20, "5000000": 5_000_000, "1KiB": 1024,
		"100": 0, "0MiB": 0, "-1MiB": 0, "100Mb": 0, "100M": 0, "": 0, "9999999GiB": 0, "NaN": 0,
	} {
		var got, again Rate
		if err := got.UnmarshalText([]byte(text)); got != want || (err == nil) != (want != 0) {
			t.Errorf("%q is %d: %v", text, got, err)
		}
		if _ = again.UnmarshalText([]byte(strings.TrimPrefix(got.flag(), "--rate="))); again != got {
			t.Errorf("%q becomes %s", text, got.flag())
		}
	}
}

func TestBarStaysInOneLineAndKeepsTextHarmless(t *testing.T) {
	var out strings.Builder
	b := &progressBar{to: &out, terminal: true}
	p := new(progress)
	p.Progress = report.Progress{State: report.GoalsMoving, Moves: 4, MovesLeft: 4}
	b.show(p)
	p.MovesLeft = 1
	b.show(p)
	if text := out.String(); strings.Contains(text, "\n") || !strings.Contains(text, "[###############-----]  75 %") {
		t.Errorf("%q", text)
	}
	p.Reason = "It waits.\x1b[2J"
	b.show(p)
	b.show(p)
	if text := out.String(); strings.Count(text, `It waits.\x1b[2J`+"\n") != 1 {
		t.Errorf("%q", text)
	}
}
