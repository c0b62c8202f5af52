package balance

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/balance/planner"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

const (
	mib  = 1 << 20
	tick = 500 * time.Millisecond
)

// world is a cluster in simulated time. brokers_test.go has what its brokers do.
type world struct {
	testing.TB
	// hiddenTopic is the topic on which the operator has no permission, or "".
	hiddenTopic string

	img       *image.Image
	now       time.Time
	balancer  *Balancer
	history   *elections.ISRHistory
	elector   *elections.Elector
	returner  *elections.LeaderReturner // Unless the settings have an interval, its timer fires in each round.
	collector *brokerinfo.Collector
	client    *client // of the collector
	settings  plan.Settings

	conditions map[int32]report.Condition   // of the brokers that do not serve
	fetching   int32                        // a fenced broker that keeps fetching metadata, or 0
	disks      map[int32][]int64            // capacities; new replicas go to the first
	otherFiles map[int32]int64              // on the last disk
	size       map[string]int64             // bytes ever written to each partition of a topic
	inflow     map[string]int64             // the same, a second, with acks=1
	deleted    map[string]int64             // the same, by retention at the leader
	cleaned    map[string]int64             // the same, of which compaction has kept a tenth
	copied     map[replica]*follower        // the replicas that lack records
	marks      map[image.PartitionKey]mark  // high watermarks that stand still
	truncated  map[image.PartitionKey]int64 // bytes that a new leader has lacked
	slow       map[int32]int64              // bytes a second that a broker can fetch, if it is slow
	extra      map[int32]int64              // bytes in each replica of a broker that the others have cleaned
	shy        []int32                      // brokers that refuse ListOffsets
	outOfDate  []int32                      // brokers that do not know the leader epochs in ListOffsets
	autoReturn bool                         // preferred leaders are elected in each step
	arrivals   map[image.PartitionKey]int   // replicas that have been copied whole
	failedDisk []int32                      // brokers that report a failed log directory
	mute       []int32                      // brokers that do not tell their sizes

	watches      bool // the disks are watched, and policies act
	absentVoters int
	sharing      map[int32]int32 // the broker whose replicas are on the same file system
	garbage      []garbage

	// minISRInFiles is the brokers' min.insync.replicas, if that is not the controller's.
	minISRInFiles int

	beside    sync.WaitGroup
	mu        sync.Mutex
	asked     map[int32]int // for their replicas
	questions int           // about disks, with replicas or without
}

// newWorld returns brokers with the ids 1, 2, 3 … in some racks; "" is none.
func newWorld(t testing.TB, racks ...string) *world {
	w := &world{
		TB: t, img: new(image.Image), now: time.Unix(1_700_000_000, 0), settings: plan.Settings{MinISR: 1},
		conditions: map[int32]report.Condition{}, disks: map[int32][]int64{}, otherFiles: map[int32]int64{},
		size: map[string]int64{}, inflow: map[string]int64{}, deleted: map[string]int64{},
		copied: map[replica]*follower{}, marks: map[image.PartitionKey]mark{}, slow: map[int32]int64{}, extra: map[int32]int64{},
		arrivals: map[image.PartitionKey]int{}, asked: map[int32]int{},
		cleaned: map[string]int64{}, truncated: map[image.PartitionKey]int64{},
	}
	w.write(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)})
	for i, rack := range racks {
		b := &records.RegisterBroker{BrokerID: int32(i + 1), BrokerEpoch: 1, IncarnationID: records.UUID{1}}
		if rack != "" {
			b.Rack = &rack
		}
		w.disks[b.BrokerID] = []int64{1 << 40}
		w.write(b)
	}
	w.failOver(nil)
	return w
}

func brokers(n int) []string { return make([]string, n) }

// failOver replaces the active controller.
func (w *world) failOver(continues *records.Continuation) {
	edit := w.img.Edit()
	edit.ReplayControl(&records.LeaderChange{Continues: continues}, w.img.EndOffset())
	edit.Advance(w.img.EndOffset()+1, w.img.Epoch()+1, 0)
	w.img = edit.Image()
	w.history = elections.NewISRHistory(w.img, w.now, lagTime)
	w.balancer = New(w.history, w.now)
	w.elector = elections.NewElector(w.history)
	w.returner = elections.NewLeaderReturner(w.history, w.img, w.now, &w.settings)
	w.client = &client{Ask: w.logDirs, AskDisks: w.disksOnly, AskOffsets: w.offsets}
	w.collector = &brokerinfo.Collector{Client: w.client, Runner: runner{w.Context(), w.beside.Go}}
}

func (w *world) write(recs ...records.Record) { w.writeFor(false, recs) }

// writeFor commits records. reported marks those of a partition's leader.
func (w *world) writeFor(reported bool, recs []records.Record) {
	if w.balancer != nil {
		note := w.history.PrepareObservation(w.look(), recs, reported)
		note()
	}
	edit := w.img.Edit()
	for i, r := range recs {
		edit.Replay(r, w.img.EndOffset()+int64(i))
	}
	w.img = edit.Image()
}

// do writes all steps of a plan.
func (w *world) do(decide func(*plan.View) plan.Result) (last plan.Result) {
	for ; decide != nil; decide = last.Rest {
		last = decide(&plan.View{
			Image: w.img, Now: w.now, NextOffset: w.img.EndOffset(), Settings: &w.settings, Rand: rand.New(rand.NewPCG(1, 2)),
			Impaired: func(id int32) bool { return w.conditions[id] != "" },
		})
		_, reported := last.Response.(*kmsg.AlterPartitionResponse)
		w.writeFor(reported, last.Records)
	}
	return last
}

func (w *world) topic(name string, size int64, assignments ...[]int32) {
	id := records.UUID{9, byte(w.img.EndOffset() >> 8), byte(w.img.EndOffset())}
	w.size[name] = size
	w.write(&records.Topic{Name: name, TopicID: id})
	for i, replicas := range assignments {
		w.write(&records.Partition{
			TopicID: id, PartitionID: int32(i), Replicas: replicas, ISR: replicas, Leader: replicas[0],
			Directories: make([]records.UUID, len(replicas)),
		})
	}
}

// striped returns partitions whose replicas go round the first brokers.
func striped(partitions, factor, brokers int) (all [][]int32) {
	for i := range partitions {
		var replicas []int32
		for j := range factor {
			replicas = append(replicas, int32((i+j)%brokers+1))
		}
		all = append(all, replicas)
	}
	return all
}

func (w *world) partition(topic string, id int32) image.Partition {
	t, _ := w.img.TopicByName(topic)
	p, _ := t.Partition(id)
	return p
}

func (w *world) setConfig(kind int8, name, key string, value *string) {
	w.write(&records.Config{ResourceType: kind, ResourceName: name, Name: key, Value: value})
}

func (w *world) rate() string {
	rate, _ := w.img.Config(image.ConfigBroker, "", goals.RateConfig)
	return rate
}

func (w *world) list(topic string) string {
	list, _ := w.img.Config(image.ConfigTopic, topic, goals.ListConfig)
	return list
}

func (w *world) kill(broker int32) {
	w.conditions[broker] = report.Fenced
	w.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if r := (replica{image.PartitionKey{Topic: t.ID, ID: id}, broker}); p.InISR(broker) && w.copied[r] == nil {
			w.copied[r] = &follower{start: w.deleted[t.Name], end: w.size[t.Name]}
		}
		return true
	})
	w.do(func(v *plan.View) plan.Result { return plan.FenceBroker(v, broker) })
}

func (w *world) revive(broker int32) {
	delete(w.conditions, broker)
	w.write(&records.BrokerRegistrationChange{BrokerID: broker, BrokerEpoch: 1, Fenced: -1})
	w.do(plan.ElectLeaderless)
}

// failDirectory takes the directory of one replica offline. The replica must not lead.
func (w *world) failDirectory(topic string, id, broker int32) {
	t, _ := w.img.TopicByName(topic)
	p, r := w.partition(topic, id), records.NewPartitionChange(t.ID, id)
	r.ISR, r.Directories = collections.Without(p.ISR, broker), slices.Clone(p.Directories)
	r.Directories[slices.Index(p.Replicas, broker)] = records.DirectoryLost
	w.write(r)
}

func offline(p *image.Partition, broker int32) bool {
	dir, _ := p.Directory(broker)
	return dir == records.DirectoryLost
}

// reassign does what kafka-reassign-partitions does.
func (w *world) reassign(topic string, id int32, replicas ...int32) {
	req := &kmsg.AlterPartitionAssignmentsRequest{AllowReplicationFactorChange: true}
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: id, Replicas: replicas}},
	}}
	if r := w.do(func(v *plan.View) plan.Result { return plan.AlterPartitionAssignments(v, req) }); len(r.Records) == 0 {
		w.Fatalf("the reassignment changes nothing: %+v", r.Response)
	}
}

func (w *world) cluster() Cluster {
	var c Cluster
	c.Cluster = brokerinfo.Cluster{Image: w.img, Now: w.now, Statuses: map[int32]report.BrokerStatus{}, MinISR: int(w.settings.MinISR)}
	c.Configs = w.collector.Configs
	c.AbsentVoters = w.absentVoters
	for b := range w.img.Brokers() {
		c.Statuses[b.ID] = report.BrokerStatus{Condition: report.Serving}
		if condition := w.conditions[b.ID]; condition != "" {
			c.Statuses[b.ID] = report.BrokerStatus{Condition: condition, Fetching: w.fetching == b.ID}
		} else if slices.Contains(w.failedDisk, b.ID) {
			c.Statuses[b.ID] = report.BrokerStatus{Condition: report.Serving, FailedDirs: 1}
		}
	}
	return c
}

// look returns the part of the cluster that elections need.
func (w *world) look() brokerinfo.Cluster { return w.cluster().Cluster }

// settle waits for the answers to questions that nobody has waited for.
func (w *world) settle() { w.beside.Wait() }

func (w *world) ask(change report.GoalChange) (report.Preview, *plan.Refusal) {
	p, refusal := w.balancer.Propose(w.cluster(), w.collector, change, w.may)
	w.settle()
	if refusal == nil && change.Store {
		refusal = w.do(func(v *plan.View) plan.Result { return plan.StoreGoals(v, p.Before, p.After, p.Growth) }).Refusal
	}
	return p.Preview, refusal
}

func (w *world) store(change report.GoalChange) report.Preview {
	w.Helper()
	change.Store = true
	preview, refusal := w.ask(change)
	if refusal != nil {
		w.Fatal(refusal)
	}
	return preview
}

// wantRefusal checks that a change is refused with an error code and stores nothing. The message must mention some
// values, flags or configs.
func (w *world) wantRefusal(change report.GoalChange, code *kerr.Error, mentions ...string) {
	w.Helper()
	change.Store = true
	before := w.img
	_, refusal := w.ask(change)
	if refusal == nil || refusal.Err != code || w.img != before {
		w.Fatalf("the refusal is %v, expected %s and no record", refusal, code.Message)
	}
	for _, text := range mentions {
		if !strings.Contains(refusal.Message, text) {
			w.Fatalf("the refusal does not mention %q: %v", text, refusal)
		}
	}
}

func drain(broker int32) report.Goal  { return report.Goal{Kind: report.GoalDrain, Broker: &broker} }
func demote(broker int32) report.Goal { return report.Goal{Kind: report.GoalDemote, Broker: &broker} }
func factor(topic string, n int) report.Goal {
	return report.Goal{Kind: report.GoalReplicas, Topic: topic, Replicas: n}
}

var rebalance = report.Goal{Kind: report.GoalRebalance}

func add(all ...report.Goal) report.GoalChange  { return report.GoalChange{Add: all, Rate: 10 * mib} }
func undo(all ...report.Goal) report.GoalChange { return report.GoalChange{Undo: all} }

// step lets the balancer make a round, and the brokers copy.
func (w *world) step() {
	w.now = w.now.Add(tick)
	var step *goals.Step
	if w.now.UnixMilli()%WatchInterval.Milliseconds() == 0 && w.watches {
		step = w.balancer.Watch(w.cluster(), w.collector)
	}
	if step == nil {
		step = w.balancer.Round(w.cluster, w.collector)
	}
	w.settle()
	if before := w.img; step != nil {
		w.do(func(v *plan.View) plan.Result { return plan.Balance(v, *step) })
		if w.autoReturn {
			w.electPreferred() // The order of the replicas must be safe by itself.
		}
		w.checkSafety(before)
		w.collectGarbage(before)
	}
	if before := w.img; w.autoReturn {
		w.returnLeaders()
		w.checkSafety(before)
	}
	w.copy()
}

// returnLeaders runs one round of the automatic preferred leader elections.
func (w *world) returnLeaders() { w.do(w.returner.Round(w.cluster().Cluster, w.collector)) }

// electPreferred does what kafka-leader-election does for all partitions. That request compares no logs.
func (w *world) electPreferred() {
	w.do(func(v *plan.View) plan.Result {
		return plan.ElectLeaders(v, &kmsg.ElectLeadersRequest{})
	})
}

// checkSafety fails if the balancer has taken a record, a leader, a rack or a needed copy from a partition.
func (w *world) checkSafety(before *image.Image) {
	c, state := w.cluster(), goals.Read(before)
	var leaving []int32 // with their whole rack
	for id := range state.Drain {
		stays := func(b planner.Broker) bool { return b.Rack == c.Rack(id) && !state.Drain[b.ID] }
		if !slices.ContainsFunc(c.Brokers(goals.State{}), stays) {
			leaving = append(leaving, id)
		}
	}
	before.EachPartition(func(t *image.Topic, id int32, was *image.Partition) bool {
		p := w.partition(t.Name, id)
		at := image.PartitionKey{Topic: t.ID, ID: id}
		if lost := w.size[t.Name] - w.end(at, &p, p.Leader); was.HasLeader() && p.Leader != was.Leader && lost > w.mayLose(t) {
			w.Fatalf("%s-%d has lost %d bytes on its way from %+v to %+v", t.Name, id, lost, *was, p)
		}
		move, _ := workplan.BegunMove(goals.Read(w.img), at, &p)
		earlier, moving := workplan.BegunMove(state, at, was)
		kept := move.Target(&p)
		racks := min(c.NumRacks(collections.Without(was.Replicas, leaving...)), cmp.Or(state.Factors[t.ID], len(kept)), len(kept))
		if was.HasLeader() && !p.HasLeader() || len(p.ISR) < min(len(collections.Without(was.ISR, earlier.Add)), len(kept)) ||
			!was.Reassigning() && !moving && c.NumRacks(kept) < racks {
			w.Fatalf("%s-%d went from %+v to %+v", t.Name, id, *was, p)
		}
		return true
	})
}

func (w *world) progress() *report.Progress { return w.balancer.Progress(w.img) }

func (w *world) until(what string, done func() bool) {
	w.Helper()
	for range 4000 {
		if done() {
			return
		}
		w.step()
	}
	w.Fatalf("never happened: %s; %+v", what, *w.progress())
}

func (w *world) untilState(state report.GoalState) {
	w.Helper()
	w.until(string(state), func() bool { return w.progress().State == state })
}

func (w *world) untilMoving(moves int) {
	w.Helper()
	w.until("moves run", func() bool { return len(w.progress().Running) >= moves })
}

func (w *world) pass(d time.Duration) {
	for range d / tick {
		w.step()
	}
}

// finish waits until the goals are reached, and checks that no throttle remains.
func (w *world) finish() {
	w.Helper()
	w.untilState(report.GoalsReached)
	for t := range w.img.Topics() {
		if list := w.list(t.Name); list != "" {
			w.Errorf("%s still throttles %s", t.Name, list)
		}
	}
	if w.rate() != "" || w.reassigning() > 0 {
		w.Errorf("the rate %q and %d reassignments remain", w.rate(), w.reassigning())
	}
}

func (w *world) reassigning() (n int) {
	w.img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if p.Reassigning() {
			n++
		}
		return true
	})
	return n
}

// wantReplicas compares the number of replicas of the brokers 1, 2, 3 …
func (w *world) wantReplicas(want ...int) {
	w.Helper()
	got := make([]int, len(want))
	w.img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		for _, id := range p.Replicas {
			got[id-1]++
		}
		return true
	})
	if !slices.Equal(got, want) {
		w.Errorf("the brokers have %v replicas, expected %v", got, want)
	}
}

func (w *world) leaders(brokers int) (counts []int) {
	for id := range int32(brokers) {
		counts = append(counts, w.img.NumLed(id+1))
	}
	return counts
}

func (w *world) moves() (n int) {
	for count := range maps.Values(w.arrivals) {
		n += count
	}
	return n
}

// wantBlocked waits until a partition is blocked for a reason.
func (w *world) wantBlocked(topic, words string) {
	w.Helper()
	w.until(topic+" is blocked: "+words, func() bool {
		return slices.ContainsFunc(w.progress().Blocked.First, func(p report.NamedPartition) bool {
			return p.Topic == topic && strings.Contains(p.Reason, words)
		})
	})
}
