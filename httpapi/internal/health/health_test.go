package health

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/integration/harness"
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
			Node:       &Node{ID: id, Active: id == 1, Brokers: map[int32]query.Account{}},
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
		w.seen(query.Serving, id)
	}
	w.setMinISR(image.ConfigBroker, "", 2)
	return w
}

func dirsOf(broker int32) []records.UUID { return []records.UUID{{1, byte(broker)}, {2, byte(broker)}} }

// seen sets the active controller's account of some brokers.
func (w *world) seen(condition query.Condition, ids ...int32) {
	for _, id := range ids {
		w.Members[0].Node.Brokers[id] = query.Account{Condition: condition}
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
		summary string
	}{
		{func(*world) {}, OK, "", "healthy, with 3 controllers, 5 brokers and 1 partition"},
		{func(w *world) { w.Members = w.Members[:1] }, OK, "NEXT_CONTROLLER_FAILURE", "healthy"},
		{func(w *world) { w.add(allThree[:1], allThree[:1]) }, OK, "NEXT_BROKER_FAILURE", "healthy"},
		{func(w *world) { w.Members = w.Members[:2] }, Warning, "NEXT_CONTROLLER_FAILURE", "controller 1 or 2 fails"},
		{func(w *world) { w.down(3) }, Warning, "CONTROLLER_DOWN" + nextController, "Controller 3 does not answer"},
		{func(w *world) { w.down(2, 3) }, Failure, "NO_QUORUM", "Only 1 of 3 voters answers"},
		{func(w *world) { w.LeaderID = -1 }, Failure, "NO_QUORUM", "have not elected a leader"},
		{func(w *world) { w.Members[2].CaughtUp = false }, Warning, "CONTROLLER_BEHIND" + nextController, "3 has not"},
		{func(w *world) { w.Members[2].Role = "observer" }, Warning, "CONTROLLER_JOINING" + nextController, "vote yet"},
		{func(w *world) { w.Members[2].Node = nil }, Warning, "CONTROLLER_UNCHECKED", "Controller 3"},
		{func(w *world) { w.Stale = true }, Warning, "STALE_ANSWER", "Controller 2"},
		{func(w *world) { w.Members[2].Node.DiskFull = true }, Failure, "DISK_FULL" + nextController, "Controller 3"},
		{func(w *world) { w.Members[2].Node.FreeBytes = new(uint64(1 << 29)) }, Warning, "DISK_LOW", "Controller 3"},
		{func(w *world) { expires(w, 8*24*time.Hour) }, OK, "", "healthy"},
		{func(w *world) { expires(w, time.Hour) }, Warning, "CERTIFICATE_EXPIRING", "Controller 3"},
		{func(w *world) { expires(w, -time.Hour) }, Failure, "CERTIFICATE_EXPIRED" + nextController, "Controller 3"},
		{func(w *world) { w.Members[2].Node.OldControllers = []string{"h:1"} }, Warning, "OLD_CONTROLLER", "1 old"},
		{func(w *world) { w.Members[0].Node.WaitingBrokers = []int32{101} },
			Failure, "BROKER_KNOWS_LOST_RECORDS" + nextBroker, "Broker 101"},
		{func(w *world) { w.seen(query.Silent, 101) }, Warning, "BROKER_SILENT" + nextBroker, "Broker 101"},
		{func(w *world) { w.seen(query.Crashed, 101) }, Failure, "BROKER_CRASHED" + nextBroker, "Broker 101"},
		{func(w *world) { w.seen(query.Lagging, 101) }, Warning, "BROKER_LAGGING" + nextBroker, "Broker 101"},
		{func(w *world) { w.seen(query.Unheard, 101) }, Warning, "BROKER_UNKNOWN", "Broker 101"},
		{func(w *world) { w.seen("of-a-later-version", 101) }, Warning, "BROKER_UNKNOWN", "Broker 101"},
		{func(w *world) { w.advertise(105, "127.0.0.1", 101) }, Warning, "BROKER_ADDRESS_SHARED", "Brokers 101 and 105"},
		{func(w *world) { w.advertise(105, "localhost", 101); w.fence(true, 105) },
			Warning, "BROKER_FENCED BROKER_ADDRESS_REUSED", "105"},
		{func(w *world) { w.Members[1].Address = "localhost:105" }, Warning, "BROKER_ADDRESS_SHARED", "Broker 105"},
		{func(w *world) {
			w.Members[0].Node.Brokers[105] = query.Account{Condition: query.Serving, FailedDirs: 1}
		},
			Warning, "BROKER_DISK_FAILED", "Broker 105"},
		{func(w *world) {
			w.Members[0].Node.Brokers[105] = query.Account{Condition: query.Serving, Unreachable: true}
		},
			OK, "EARLY_FENCING_OFF", "healthy"},
		{func(w *world) { w.Members[0].Node.Settings = map[string]string{earlyFencingKey: "false"} },
			OK, "EARLY_FENCING_OFF", "healthy"},
		{func(w *world) { w.Members[0].Node.Settings = map[string]string{earlyFencingKey: "true"} }, OK, "", "healthy"},
		{func(w *world) {
			w.Members[0].Node.Recoveries = &query.Recoveries{Unaskable: map[int32]string{105: "it has no such listener"}}
		},
			OK, "BROKER_LOGS_UNCHECKED", "healthy"},
		{func(w *world) { w.Members[0].Node.Active = false },
			Warning, "CONTROLLER_BEHIND" + nextController, "Controller 1"},
		{func(w *world) { w.down(3); w.Members[2].Starting = true },
			Warning, "CONTROLLER_DOWN" + nextController, "Controller 3 is starting"},
		{func(w *world) { w.OtherClusters = map[string]string{"h:1": "another"} },
			Failure, "OTHER_CLUSTER", "1 controller"},
		{func(w *world) { w.History = past{&events.Event{Time: now.Add(-time.Hour), Count: 2}} },
			OK, "RECORDS_MAY_BE_LOST", "healthy"},
		{func(w *world) { w.History = past{&events.Event{Time: now.Add(-24 * time.Hour), Count: 2}} }, OK, "", "healthy"},
		{func(w *world) { w.replay(&records.BrokerRegistrationChange{BrokerID: 105, InControlledShutdown: 1}) },
			Warning, "BROKER_STOPPING", "Broker 105"},
		{func(w *world) { w.fence(true, 101) },
			Warning, "BROKER_FENCED PARTITIONS_UNDER_REPLICATED" + nextBroker, "Broker 101 is fenced"},
		{func(w *world) { w.fence(true, 101, 102) },
			Failure, "PARTITIONS_BELOW_MIN_ISR BROKER_FENCED" + nextBroker, "waiting for brokers 101 and 102"},
		{func(w *world) { w.fence(true, allThree...) },
			Failure, "PARTITIONS_OFFLINE BROKER_FENCED", "1 partition has no leader, waiting for brokers 102 and 103"},
		{func(w *world) { moving(w); w.History = past{&events.Event{Time: now}} },
			OK, "REASSIGNMENT_RUNNING", "healthy"},
		{func(w *world) { moving(w); w.History = past{} }, Warning, "REASSIGNMENT_STUCK", "waiting for broker 104"},
		{func(w *world) { moving(w); w.fence(true, 104) }, Warning, "BROKER_FENCED REASSIGNMENT_STUCK", "Broker 104"},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		test.fault(w)
		r := Status(w.img, w.Facts, seesAll)
		if r.Verdict != test.verdict || codes(r.Checks) != test.codes || !strings.Contains(r.Summary, test.summary) {
			t.Errorf("%s [%s] %q, want %s [%s] %q",
				r.Verdict, codes(r.Checks), r.Summary, test.verdict, test.codes, test.summary)
		}
		for _, c := range r.Checks {
			if (len(c.Steps) == 0) != (c.Code == "RECORDS_MAY_BE_LOST") || strings.Contains(c.Remedy, "NODES") {
				t.Errorf("%s has the remedy %q of %v", c.Code, c.Remedy, c.Steps)
			}
		}
	}
}

func TestSilenceOfAllBrokersIsAFailure(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.seen(query.Silent, 101, 102, 103, 104)
	w.seen(query.Unheard, 105)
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
		!strings.HasPrefix(p.Remedy, "Start brokers 102 and 103 with the same data") ||
		!strings.Contains(p.UncleanElection, "`yakt elect t 0 --unclean --yes`") ||
		!strings.Contains(p.UncleanElection, "Broker 101 would lead") ||
		!strings.Contains(p.UncleanElection, "only brokers 102 and 103 have would be lost") {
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
	harness.Slow(t)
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
			want == Unknown && !strings.Contains(fmt.Sprint(s.Checks), "103 it is out of sync in a partition that broker 102 leads") {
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
