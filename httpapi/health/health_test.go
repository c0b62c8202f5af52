package health

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var (
	now      = time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	topicID  = records.UUID{7}
	allThree = []int32{101, 102, 103}
)

// world has three healthy controllers, the brokers 101 to 105 and the topic t without partitions.
type world struct {
	img *image.Image
	Facts
}

func newWorld(elr bool) *world {
	w := &world{img: new(image.Image)}
	w.NodeID, w.LeaderID, w.Time = 2, 1, now
	for id := int32(1); id <= 3; id++ {
		w.Members = append(w.Members, Member{
			Controller: Controller{ID: id, Role: "voter", Reachable: true, CaughtUp: true},
			Node:       &Node{ID: id, Active: id == 1, Brokers: map[int32]report.BrokerStatus{}},
		})
	}
	w.replay(&records.FeatureLevel{Name: "metadata.version", Level: int16(records.LatestMetadataVersion)},
		&records.Topic{Name: "t", TopicID: topicID})
	if elr {
		w.replay(&records.FeatureLevel{Name: "eligible.leader.replicas.version", Level: 1})
	}
	for id := int32(101); id <= 105; id++ {
		w.replay(&records.RegisterBroker{
			BrokerID: id, IncarnationID: records.UUID{1, byte(id)}, LogDirs: dirsOf(id),
			EndPoints: []records.Endpoint{{Host: "localhost", Port: uint16(id)}},
		})
		w.seen(report.Serving, id)
	}
	w.setMinISR(image.ConfigBroker, "", 2)
	return w
}

func dirsOf(broker int32) []records.UUID { return []records.UUID{{1, byte(broker)}, {2, byte(broker)}} }

// seen sets the active controller's account of some brokers.
func (w *world) seen(condition report.Condition, ids ...int32) {
	for _, id := range ids {
		w.Members[0].Node.Brokers[id] = report.BrokerStatus{Condition: condition}
	}
}

func (w *world) replay(all ...records.Record) {
	e := w.img.Edit()
	for i, r := range all {
		e.Replay(r, w.img.EndOffset()+int64(i))
	}
	w.img = e.Image()
}

func (w *world) setMinISR(kind int8, name string, n int) {
	value := strconv.Itoa(n)
	w.replay(&records.Config{ResourceType: kind, ResourceName: name, Name: "min.insync.replicas", Value: &value})
}

func (w *world) topic() *image.Topic {
	t, _ := w.img.Topic(topicID)
	return t
}

// add adds a partition to the topic. The first member of its ISR leads.
func (w *world) add(replicas, isr []int32, adding ...int32) {
	var dirs []records.UUID
	for _, id := range replicas {
		dirs = append(dirs, dirsOf(id)[0])
	}
	w.replay(&records.Partition{
		TopicID: topicID, PartitionID: int32(w.topic().NumPartitions()), Replicas: replicas, ISR: isr, Leader: isr[0],
		AddingReplicas: adding, Directories: dirs,
	})
}

// fence lets the controller's own plan fence or unfence brokers, and hold the elections.
func (w *world) fence(fenced bool, ids ...int32) {
	for _, id := range ids {
		b, _ := w.img.Broker(id)
		w.apply(func(v *plan.View) plan.Result {
			return plan.Heartbeat(v, &kmsg.BrokerHeartbeatRequest{
				BrokerID: id, BrokerEpoch: b.Epoch, CurrentMetadataOffset: v.NextOffset, WantFence: fenced,
			})
		})
	}
}

// noSessions lets any process register.
type noSessions struct{ plan.Sessions }

func (noSessions) Alive(int32, int64, time.Time) bool { return false }

func (noSessions) ShutdownOffset(int32, int64) (int64, bool) { return 0, false }

func (w *world) apply(decide func(*plan.View) plan.Result) {
	r := decide(&plan.View{
		Image: w.img, Settings: &plan.Settings{MinISR: 1}, NextOffset: w.img.EndOffset(), Sessions: noSessions{},
	})
	if r.Refusal != nil || r.Rest != nil {
		panic(fmt.Sprintf("%+v", r))
	}
	w.replay(r.Records...)
}

func (w *world) advertise(id int32, host string, port uint16) {
	w.replay(&records.RegisterBroker{
		BrokerID: id, IncarnationID: records.UUID{2}, EndPoints: []records.Endpoint{{Host: host, Port: port}},
	})
}

func (w *world) down(ids ...int32) {
	for _, id := range ids {
		m := &w.Members[id-1]
		m.Reachable, m.Node = false, nil
	}
}

func codes(all []Check) string {
	var list []string
	for _, c := range all {
		list = append(list, c.Code)
	}
	return strings.Join(list, " ")
}

// firstSteps returns the steps of the first check, such as "[{start broker [101]}]", or "" if there is no check.
func firstSteps(all []Check) string {
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprint(all[0].Steps)
}

// advises reports whether any of the checks has a step with an action.
func advises(all []Check, action Action) bool {
	return slices.ContainsFunc(all, func(c Check) bool {
		return slices.ContainsFunc(c.Steps, func(s Step) bool { return s.Action == action })
	})
}

// numbersIn returns the ids and counts in a message, so that a test need not depend on the words around them.
func numbersIn(message string) string {
	return strings.Join(regexp.MustCompile(`\d+`).FindAllString(message, -1), " ")
}

// past is a history that has begun two hours ago, and has at most one event.
type past struct{ event *events.Event }

func found[K comparable](p past, keys []K) events.Found[K] {
	f := events.Found[K]{Events: map[K]events.Event{}, Since: now.Add(-2 * time.Hour)}
	if p.event != nil {
		f.Events[keys[0]] = *p.event
	}
	return f
}

func (p past) LastChanges(_ string, ids []int32, _ func(events.Partition) bool) events.Found[int32] {
	return found(p, ids)
}

func (p past) ReassignmentStarts(ids []events.PartitionID) events.Found[events.PartitionID] {
	return found(p, ids)
}

func (p past) LastFencings(ids []int32) events.Found[int32] { return found(p, ids) }

func (p past) UncleanElections(since time.Time) []events.Event {
	if p.event == nil || p.event.Count == 0 || p.event.Time.Before(since) {
		return nil
	}
	return []events.Event{*p.event}
}

func TestStatusNamesEachFault(t *testing.T) {
	const nextController, nextBroker = " NEXT_CONTROLLER_FAILURE", " NEXT_BROKER_FAILURE"
	moving := func(w *world) { w.add([]int32{101, 102, 103, 104}, allThree, 104) }
	expires := func(w *world, in time.Duration) {
		w.Members[2].Node.Certificates = map[string]time.Time{"C": now.Add(in)}
	}
	for _, test := range []struct {
		fault   func(*world)
		verdict Severity
		codes   string
		// steps are those of the first check.
		steps string
	}{
		{func(*world) {}, OK, "", ""},
		{func(w *world) { w.Members = w.Members[:1] }, OK, "NEXT_CONTROLLER_FAILURE", "[{add-controllers  []}]"},
		{func(w *world) { w.add(allThree[:1], allThree[:1]) }, OK, "NEXT_BROKER_FAILURE TOPICS_OUTSIDE_GUARANTEE",
			"[{add-replicas  []} {restore-min-isr  []}]"},
		{func(w *world) { w.Members = w.Members[:2] }, Warning, "NEXT_CONTROLLER_FAILURE", "[{add-controllers  []}]"},
		{func(w *world) { w.down(3) }, Warning, "CONTROLLER_DOWN" + nextController, "[{start controller [3]}]"},
		{func(w *world) { w.down(2, 3) }, Failure, "NO_QUORUM", "[{start controller [2 3]}]"},
		{func(w *world) { w.LeaderID = -1 }, Failure, "NO_QUORUM", "[{wait controller [2]}]"},
		{func(w *world) { w.Members[2].CaughtUp = false },
			Warning, "CONTROLLER_BEHIND" + nextController, "[{wait controller [3]}]"},
		{func(w *world) { w.Members[2].Role = "observer" },
			Warning, "CONTROLLER_JOINING" + nextController, "[{wait controller [3]}]"},
		{func(w *world) { w.Members[2].Node = nil }, Warning, "CONTROLLER_UNCHECKED", "[{upgrade controller [3]}]"},
		{func(w *world) { w.Stale = true }, Warning, "STALE_ANSWER", "[{ask-leader controller [1]}]"},
		{func(w *world) { w.Members[2].Node.DiskFull = true },
			Failure, "DISK_FULL" + nextController, "[{free-disk controller [3]}]"},
		{func(w *world) { w.Members[2].Node.FreeBytes = new(uint64(1 << 29)) },
			Warning, "DISK_LOW", "[{free-disk controller [3]}]"},
		{func(w *world) { expires(w, 8*24*time.Hour) }, OK, "", ""},
		{func(w *world) { expires(w, time.Hour) }, Warning, "CERTIFICATE_EXPIRING", "[{renew-certificate controller [3]}]"},
		{func(w *world) { expires(w, -time.Hour) },
			Failure, "CERTIFICATE_EXPIRED" + nextController, "[{renew-certificate controller [3]}]"},
		{func(w *world) { w.Members[2].Node.OldControllers = []string{"h:1"} },
			Warning, "OLD_CONTROLLER", "[{stop-old-controller  []}]"},
		{func(w *world) { w.Members[0].Node.WaitingBrokers = []int32{101} },
			Failure, "BROKER_KNOWS_LOST_RECORDS" + nextBroker, "[{reset-metadata broker [101]}]"},
		{func(w *world) { w.seen(report.Silent, 101) }, Warning, "BROKER_SILENT" + nextBroker, "[{reconnect broker [101]}]"},
		{func(w *world) { w.seen(report.Crashed, 101) }, Failure, "BROKER_CRASHED" + nextBroker, "[{start broker [101]}]"},
		{func(w *world) { w.seen(report.Lagging, 101) }, Warning, "BROKER_LAGGING" + nextBroker, "[{reconnect broker [101]}]"},
		{func(w *world) { w.seen(report.Unheard, 101) }, Warning, "BROKER_UNKNOWN", "[{wait broker [101]}]"},
		{func(w *world) { w.seen("of-a-later-version", 101) }, Warning, "BROKER_UNKNOWN", "[{wait broker [101]}]"},
		{func(w *world) { w.advertise(105, "127.0.0.1", 101) },
			Warning, "BROKER_ADDRESS_SHARED", "[{fix-address broker [101 105]}]"},
		{func(w *world) {
			w.advertise(105, "127.0.0.1", 101)
			w.add([]int32{105, 102, 103}, []int32{105, 102, 103})
		},
			Failure, "BROKER_ADDRESS_SHARED", "[{fix-address broker [101 105]}]"},
		{func(w *world) { w.advertise(105, "localhost", 101); w.fence(true, 105) },
			Warning, "BROKER_FENCED BROKER_ADDRESS_REUSED", "[{start broker [105]}]"},
		{func(w *world) { w.Members[1].Address = "localhost:105" },
			Warning, "BROKER_ADDRESS_SHARED", "[{fix-address broker [105]}]"},
		{func(w *world) {
			w.Members[0].Node.Brokers[105] = report.BrokerStatus{Condition: report.Serving, FailedDirs: 1}
		},
			Warning, "BROKER_DISK_FAILED", "[{repair-disk broker [105]}]"},
		{func(w *world) {
			w.Members[0].Node.Brokers[105] = report.BrokerStatus{Condition: report.Serving, Unreachable: true}
		},
			OK, "EARLY_FENCING_OFF", "[{open-listener broker [105]}]"},
		{func(w *world) { w.Members[0].Node.Settings = map[string]string{earlyFencingKey: "false"} },
			OK, "EARLY_FENCING_OFF", "[{enable-early-fencing  []}]"},
		{func(w *world) { w.Members[0].Node.Settings = map[string]string{earlyFencingKey: "true"} }, OK, "", ""},
		{func(w *world) {
			w.Members[0].Node.Recoveries = new(report.Recoveries)
			w.add([]int32{105}, []int32{105})
			w.Members[0].Node.LogAccess = map[int32]report.LogAccess{105: {Error: "it has no such listener"}}
		},
			OK, "BROKER_LOGS_UNCHECKED NEXT_BROKER_FAILURE TOPICS_OUTSIDE_GUARANTEE", "[{allow-sizes  []}]"},
		{func(w *world) { w.Members[0].Node.Active = false },
			Warning, "CONTROLLER_BEHIND" + nextController, "[{wait controller [1]}]"},
		{func(w *world) { w.down(3); w.Members[2].Starting = true },
			Warning, "CONTROLLER_DOWN" + nextController, "[{ask-readiness controller [3]}]"},
		{func(w *world) { w.OtherClusters = map[string]string{"h:1": "another"} },
			Failure, "OTHER_CLUSTER", "[{rejoin  []}]"},
		{func(w *world) { w.History = past{&events.Event{Time: now.Add(-time.Hour), Count: 2}} },
			OK, "RECORDS_MAY_BE_LOST", "[]"},
		{func(w *world) { w.History = past{&events.Event{Time: now.Add(-24 * time.Hour), Count: 2}} }, OK, "", ""},
		{func(w *world) { w.replay(&records.BrokerRegistrationChange{BrokerID: 105, InControlledShutdown: 1}) },
			Warning, "BROKER_STOPPING", "[{start broker [105]}]"},
		{func(w *world) { w.fence(true, 101) },
			Warning, "BROKER_FENCED PARTITIONS_UNDER_REPLICATED" + nextBroker, "[{start broker [101]}]"},
		{func(w *world) { w.fence(true, 101, 102) },
			Failure, "PARTITIONS_BELOW_MIN_ISR BROKER_FENCED" + nextBroker, "[{start broker [101 102]}]"},
		{func(w *world) { w.fence(true, allThree...) },
			Failure, "PARTITIONS_OFFLINE BROKER_FENCED", "[{start broker [102 103]}]"},
		{func(w *world) { moving(w); w.History = past{&events.Event{Time: now}} },
			OK, "REASSIGNMENT_RUNNING", "[{wait broker [104]}]"},
		{func(w *world) { moving(w); w.History = past{} }, Warning, "REASSIGNMENT_STUCK", "[{raise-throttle broker [104]}]"},
		{func(w *world) { moving(w); w.fence(true, 104) }, Warning, "BROKER_FENCED REASSIGNMENT_STUCK", "[{start broker [104]}]"},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		test.fault(w)
		r := Status(w.img, w.Facts, seesAll)
		if r.Verdict != test.verdict || codes(r.Checks) != test.codes || firstSteps(r.Checks) != test.steps {
			t.Errorf("%s [%s] %q, want %s [%s] %q",
				r.Verdict, codes(r.Checks), firstSteps(r.Checks), test.verdict, test.codes, test.steps)
		}
		checkSummary(t, r)
		for _, c := range r.Checks {
			if (len(c.Steps) == 0) != (c.Code == "RECORDS_MAY_BE_LOST") || strings.Contains(c.Remedy, "NODES") {
				t.Errorf("%s has the remedy %q of %v", c.Code, c.Remedy, c.Steps)
			}
		}
	}
}

// checkSummary checks that a report's summary is that of its worst check, and names the nodes that this check is about.
func checkSummary(t *testing.T, r Report) {
	t.Helper()
	if len(r.Checks) == 0 {
		return
	}
	worst := r.Checks[0]
	if (r.Summary == worst.Summary) == (r.Verdict == OK) {
		t.Errorf("with the verdict %s and the check %s, the summary is %q", r.Verdict, worst.Code, r.Summary)
	}
	if r.Verdict == OK || worst.Code == "NO_QUORUM" { // That summary counts the voters.
		return
	}

	var ids []string
	for _, o := range worst.Objects {
		if o.Kind == kindBroker || o.Kind == kindController {
			ids = append(ids, o.Name)
		}
	}
	for _, p := range r.Partitions {
		for _, id := range p.WaitsFor {
			if worst.Objects[0].Kind == "partition" {
				ids = append(ids, fmt.Sprint(id))
			}
		}
	}
	for _, id := range ids {
		if !strings.Contains(r.Summary, id) {
			t.Errorf("the summary of %s does not name node %s: %q", worst.Code, id, r.Summary)
		}
	}
}

func TestHealthyReportCountsTheCluster(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	r := w.Status(w.img)
	if got := numbersIn(r.Summary); got != "3 5 1" {
		t.Errorf("want the numbers of controllers, brokers and partitions in %q", r.Summary)
	}
}

func TestSilenceOfAllBrokersIsAFailure(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.seen(report.Silent, 101, 102, 103, 104)
	w.seen(report.Unheard, 105)
	if r := Status(w.img, w.Facts, seesAll); r.Verdict != Warning {
		t.Errorf("%s [%s] while one broker may serve", r.Verdict, codes(r.Checks))
	}

	w.fence(true, 105)
	r := Status(w.img, w.Facts, seesAll)
	if r.Verdict != Failure || r.Checks[0].Code != "BROKER_SILENT" {
		t.Errorf("%s [%s], want a failure of BROKER_SILENT", r.Verdict, codes(r.Checks))
	}
	if r.Counts.Troubled != 0 || r.Counts.Uncertain != 1 {
		t.Errorf("the counts are %+v, want one uncertain partition", r.Counts)
	}
}

func TestListsAreBoundedAndShowOnlyPermittedTopics(t *testing.T) {
	w := newWorld(true)
	for range 128 {
		w.add(allThree[:1], allThree[:1])
	}
	blind := Sight{Topic: func(string) bool { return false }, Configs: func(string) bool { return false }}
	stop, _ := CanStop(w.img, w.Facts, blind, []int32{101})
	if c := stop.Checks[0]; stop.Answer != No || c.Total != 128 || len(c.Objects) != 0 {
		t.Errorf("can-stop without permissions: %+v", stop)
	}
	w.fence(true, 101)
	r := Status(w.img, w.Facts, seesAll)
	if c := r.Checks[0]; c.Total != 128 || len(c.Objects) != MaxListed || len(r.Partitions) != MaxListed {
		t.Errorf("%d objects of %d, and %d partitions", len(c.Objects), c.Total, len(r.Partitions))
	}
	r = Status(w.img, w.Facts, blind)
	text, _ := json.Marshal(r)
	if r.Verdict != Failure || strings.Contains(string(text), `"t-`) || len(r.Partitions) > 0 {
		t.Errorf("status without permissions: %s", text)
	}
	if why := Explain(w.img, w.Facts, blind, w.topic(), 0); why.Partitions[0].MinISR != 0 {
		t.Errorf("why shows a config without the permission: %+v", why)
	}
}

func TestWhySaysSinceWhenAndWhatAnUncleanElectionRisks(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	w.fence(false, 101)
	w.History = past{&events.Event{Time: now.Add(-time.Minute), Broker: new(int32(103))}}
	why := Explain(w.img, w.Facts, seesAll, w.topic(), AllPartitions)
	p := why.Partitions[0]
	if p.LastChange == nil || p.LastChange.Broker != 103 || !why.HistoryBegins.IsZero() ||
		fmt.Sprint(p.Steps) != "[{start broker [102 103]}]" ||
		!strings.Contains(p.UncleanElection, "`yakt elect t 0 --unclean --yes`") ||
		!strings.HasPrefix(numbersIn(p.UncleanElection), "101 102 103") { // the new leader, and who has what would be lost
		t.Errorf("%+v", why)
	}
	w.History = past{}
	if why = Explain(w.img, w.Facts, seesAll, w.topic(), 0); why.HistoryBegins.IsZero() {
		t.Errorf("it does not say that the change is older than the history: %+v", why)
	}
}

func TestCanStopKeepsAMajority(t *testing.T) {
	for _, test := range []struct {
		down, stop []int32
		want       Answer
	}{
		{nil, []int32{1}, Yes}, {nil, []int32{1, 1, 101}, Yes}, {nil, []int32{1, 2}, No},
		{nil, []int32{1, 101, 102}, No},
		{[]int32{3}, []int32{3}, Yes}, {[]int32{3}, []int32{2}, No}, {[]int32{2, 3}, []int32{105}, No},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		w.down(test.down...)
		if s, _ := CanStop(w.img, w.Facts, seesAll, test.stop); s.Answer != test.want {
			t.Errorf("%v down, stop %v: %+v", test.down, test.stop, s)
		}
	}
}

// TestCanStopAllowsExactlyTheSafeStops lets the controller's plans fence each set of running brokers.
// The stop was safe if each of their partitions still takes records.
// Then it checks that an offline partition recovers with exactly the brokers
// that Explain names.
func TestCanStopAllowsExactlyTheSafeStops(t *testing.T) {
	tier.Gate(t)
	answers := map[Answer]int{}
	for seed := range uint64(200) {
		random, w := rand.New(rand.NewPCG(seed, 0)), newWorld(seed%2 == 0)
		minISR := 1 + random.IntN(3)
		w.setMinISR(image.ConfigTopic, "t", minISR)
		for range 1 + random.IntN(3) {
			var replicas []int32
			for _, i := range random.Perm(5)[:1+random.IntN(5)] {
				replicas = append(replicas, int32(101+i))
			}
			w.add(replicas, replicas[:max(1, len(replicas)-random.IntN(3))])
		}
		for range random.IntN(4) {
			w.fence(random.IntN(3) > 0, 101+random.Int32N(5))
		}
		singles := w.Stops(w.img)
		for set := 1; set < 32; set++ {
			var ids []int32
			for b := range w.img.Brokers() {
				if set>>(b.ID-101)&1 == 1 && !b.Fenced {
					ids = append(ids, b.ID)
				}
			}
			if ids == nil {
				continue
			}
			after, want := *w, Yes
			after.fence(true, ids...)
			for _, p := range after.topic().Partitions() {
				takesRecords := p.HasLeader() && len(p.ISR) >= min(minISR, len(p.Replicas))
				concerned := slices.ContainsFunc(ids, func(id int32) bool { return slices.Contains(p.Replicas, id) })
				if concerned && !takesRecords {
					want = No
				}
			}
			s, _ := CanStop(w.img, w.Facts, seesAll, ids)
			if want == Yes && codes(s.Checks) == "STOP_NEEDS_FOLLOWER" { // the plan cannot show that
				want = Unknown
			}
			if answers[s.Answer]++; s.Answer != want {
				t.Fatalf("seed %d: %+v, want %s", seed, s, want)
			}
			if single := singles[ids[0]]; len(ids) == 1 && single.Answer != want {
				t.Fatalf("seed %d: %+v for broker %d alone, want %s", seed, single, ids[0], want)
			}
			checkRecovery(t, seed, after)
		}
	}
	if answers[Yes] < 500 || answers[No] < 500 {
		t.Errorf("too few cases of a kind: %v", answers)
	}
}

func TestStopIsInDoubtIfAFollowerCannotFollowTheNextLeader(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.add([]int32{102, 103, 104}, []int32{102, 104})
	for id, want := range map[int32]Answer{101: Unknown, 103: Yes} {
		if s, _ := CanStop(w.img, w.Facts, seesAll, []int32{id}); s.Answer != want ||
			want == Unknown && (codes(s.Checks) != "STOP_NEEDS_FOLLOWER" || numbersIn(fmt.Sprint(s.Checks[0].Objects)) != "103 102") {
			t.Errorf("broker %d: %+v", id, s)
		}
	}
}

func checkRecovery(t *testing.T, seed uint64, w world) {
	for _, p := range Explain(w.img, w.Facts, seesAll, w.topic(), AllPartitions).Partitions {
		for _, id := range p.Replicas {
			if b, _ := w.img.Broker(id); p.State != Offline || !b.Fenced {
				continue
			}
			back := w
			back.fence(false, id)
			if now, _ := back.topic().Partition(p.Partition); now.HasLeader() != slices.Contains(p.WaitsFor, id) {
				t.Fatalf("seed %d: %+v has leader %d with broker %d", seed, p, now.Leader, id)
			}
		}
	}
}
