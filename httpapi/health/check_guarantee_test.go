package health

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health/guarantee"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

// confirm adds the facts with which a topic can be covered.
func (w *world) confirm() {
	active := w.Members[0].Node
	active.Elections, active.Recoveries = new(guarantee.Settings), new(report.Recoveries)
	active.BrokerMinISRs = map[int32]report.BrokerMinISR{}
	for b := range w.img.Brokers() {
		active.BrokerMinISRs[b.ID] = report.BrokerMinISR{Applied: 2}
	}
	w.checkAccess(report.LogAccess{Open: report.Allowed})
}

func (w *world) setConfig(kind int8, name, key, value string) {
	w.replay(&records.Config{ResourceType: kind, ResourceName: name, Name: key, Value: &value})
}

// place gives a topic three partitions on the first brokers. With lagging, the last replica of the last one is out of sync.
func (w *world) place(name string, factor int, lagging bool) {
	id := records.UUID{8}
	copy(id[1:], name)
	if _, exists := w.img.Topic(id); !exists {
		w.replay(&records.Topic{Name: name, TopicID: id})
	}
	replicas := []int32{101, 102, 103, 104, 105}[:factor]
	for partition := range int32(3) {
		isr := replicas
		if lagging && partition == 2 && factor > 1 {
			isr = replicas[:factor-1]
		}
		w.replay(&records.Partition{TopicID: id, PartitionID: partition, Replicas: replicas, ISR: isr, Leader: 101})
	}
}

// worldWithRandomTopics has topics with any number of replicas and any configs, and a default minimum of 1 or 2.
func worldWithRandomTopics(r *rand.Rand, mayLag bool) *world {
	w := newWorld(true)
	w.replay(&records.RemoveTopic{TopicID: topicID})
	w.confirm()
	w.setMinISR(image.ConfigBroker, "", 1+r.IntN(2))
	if r.IntN(4) == 0 {
		w.setConfig(image.ConfigBroker, "", guarantee.UncleanKey, "true")
	}
	for i := range 1 + r.IntN(6) {
		name := fmt.Sprint("t", i)
		w.place(name, 1+r.IntN(4), mayLag && r.IntN(3) == 0)
		if r.IntN(2) == 0 {
			w.setMinISR(image.ConfigTopic, name, 1+r.IntN(4))
		}
		if r.IntN(4) == 0 {
			w.setConfig(image.ConfigTopic, name, guarantee.UncleanKey, "true")
		}
	}
	return w
}

func guaranteeNote(r Report) Check {
	i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.Code == "TOPICS_OUTSIDE_GUARANTEE" })
	if i < 0 {
		return Check{}
	}
	return r.Checks[i]
}

func TestScanFindsTheTopicsThatAreOutsideByThemselves(t *testing.T) {
	r := testenv.Rand()
	for range 100 {
		w := worldWithRandomTopics(r, true)
		w.Members[0].Node.LogAccess[int32(103+r.IntN(3))] = report.LogAccess{Error: "refused"}
		delete(w.Members[0].Node.LogAccess, int32(102+r.IntN(4)))
		for i := range 2 * MaxListed / 3 * r.IntN(2) { // Beyond the listed partitions, cohorts have several members.
			w.place(fmt.Sprint("s", i), 2+i%2, false)
		}

		var want GuaranteeCounts
		for topic := range w.img.Topics() {
			switch w.Guarantee(w.img, topic).Status {
			case guarantee.Outside:
				want.Outside++
			case guarantee.Unknown:
				want.Unknown++
			}
		}
		census := newCluster(w.img, w.Facts, seesAll).scanAll(r.IntN(400)).guarantee
		if got := (GuaranteeCounts{census.outside.total, census.unknown}); got != want {
			t.Fatalf("the scan finds %+v, want %+v", got, want)
		}
	}
}

func TestNoteCountsTheTopicsAndLeavesTheVerdictOK(t *testing.T) {
	w := newWorld(true)
	w.confirm()
	w.add(allThree, allThree)
	w.place("lax", 3, false)
	if report := w.Status(w.img); len(report.Checks) > 0 || report.Guarantee != (GuaranteeCounts{}) {
		t.Errorf("a production cluster has %q and %+v", codes(report.Checks), report.Guarantee)
	}

	w.setMinISR(image.ConfigTopic, "lax", 1)
	report := w.Status(w.img)
	note := guaranteeNote(report)
	if report.Verdict != OK || note.Summary != "1 of 2 topics is outside the guarantee: min.insync.replicas is 1 (1 topic)." ||
		len(note.Objects) != 1 || note.Objects[0].Name != "lax" || w.CanStop(w.img, 101).Answer != "yes" {
		t.Errorf("got %s with %+v", report.Verdict, note)
	}

	for b := range w.img.Brokers() {
		w.replay(&records.RegisterBroker{BrokerID: b.ID})
	}
	if report := w.Status(w.img); guaranteeNote(report).Total > 0 || report.Guarantee.Outside != 1 {
		t.Errorf("dummy brokers have %q and %+v", codes(report.Checks), report.Guarantee)
	}
}

// spareReplicas returns for each topic how many more in-sync replicas can stop before writes with acks=all fail.
func (w *world) spareReplicas() map[string]int {
	gone := map[int32]bool{}
	for id, account := range w.Members[0].Node.Brokers {
		gone[id] = account.Condition != report.Serving
	}
	marginOf := report.BrokerFaults{Gone: gone}.Margins(w.img)

	spare := map[string]int{}
	w.img.EachPartition(func(topic *image.Topic, id int32, p *image.Partition) bool {
		margin := marginOf(topic, p)
		if n := len(margin.Serving) - margin.Needed; id == 0 || n < spare[topic.Name] {
			spare[topic.Name] = n
		}
		return true
	})
	return spare
}

// run does what a command of the remedy does. A new replica is out of sync at first.
func (w *world) run(t *testing.T, command string) (catchUp func()) {
	words := strings.Fields(command)
	key, value, _ := strings.Cut(words[len(words)-2], "=")
	switch words[1] {
	case "topics":
		w.setConfig(image.ConfigTopic, words[3], key, value)
	case "brokers":
		w.setConfig(image.ConfigBroker, "", key, value)
	case "replicas":
		topic, _ := w.img.TopicByName(words[2])
		factor, _ := strconv.Atoi(words[3])
		for id, p := range topic.Partitions() {
			replicas := []int32{101, 102, 103, 104, 105}[:factor]
			if len(p.Replicas) > factor {
				t.Fatalf("%s removes replicas", command)
			}
			w.replay(&records.Partition{TopicID: topic.ID, PartitionID: id, Replicas: replicas, ISR: p.ISR, Leader: p.Leader})
		}
		return func() { w.place(topic.Name, factor, false) }
	}
	return func() {}
}

func TestRemedyCoversAllTopicsAndNeverEndangersWrites(t *testing.T) {
	r := testenv.Rand()
	command := regexp.MustCompile("`(yakt [^`]*)`")
	for run := range 200 {
		isHealthy := run%2 == 0
		w := worldWithRandomTopics(r, !isHealthy)
		if !isHealthy && r.IntN(2) == 0 {
			w.seen(report.Silent, 103)
		}

		for range 10 {
			for _, match := range command.FindAllStringSubmatch(guaranteeNote(w.Status(w.img)).Remedy, -1) {
				before := w.spareReplicas()
				catchUp := w.run(t, match[1])
				for topic, spare := range w.spareReplicas() {
					if spare < min(before[topic], 1) {
						t.Fatalf("after `%s`, %s has %d spare replicas instead of %d", match[1], topic, spare, before[topic])
					}
				}
				catchUp()
			}
		}
		if note := guaranteeNote(w.Status(w.img)); isHealthy && note.Total > 0 {
			t.Fatalf("the note stays: %+v", note)
		}
	}
}

func TestRemedyGivesNoFactorToATopicWithSeveral(t *testing.T) {
	w := newWorld(true)
	w.confirm()
	four := []int32{101, 102, 103, 104}
	w.add(four, four)
	w.add(four[:1], four[:1])
	if note := guaranteeNote(w.Status(w.img)); !advises([]Check{note}, ReplicateTopics) || strings.Contains(note.Remedy, "`") {
		t.Errorf("want advice without a command, which would weaken partition 0, got %q", note.Remedy)
	}
}

func TestDefaultIsRaisedOnlyByACallerWhoSeesAllTopics(t *testing.T) {
	w := newWorld(true)
	w.confirm()
	w.setMinISR(image.ConfigBroker, "", 1)
	w.add(allThree, allThree)
	if remedy := guaranteeNote(w.Status(w.img)).Remedy; !strings.Contains(remedy, "`yakt brokers alter --all --set min.insync.replicas=2") {
		t.Errorf("an administrator gets %q", remedy)
	}

	w.place("hidden", 2, false)
	onlyT := func(topic string) bool { return topic == "t" }
	remedy := guaranteeNote(Status(w.img, w.Facts, Sight{Topic: onlyT, Configs: onlyT, Guarantee: onlyT, ClusterConfigs: true})).Remedy
	if strings.Contains(remedy, "--all") || !strings.Contains(remedy, "`yakt topics alter t --set min.insync.replicas=2") {
		t.Errorf("the owner of one topic gets %q", remedy)
	}
}

func TestRemedyHasAStepForEachFaultOfTheCluster(t *testing.T) {
	for action, fault := range map[Action]func(*world, *Node){
		EnableRecovery:  func(_ *world, n *Node) { n.RecoveryOff = true },
		RemoveWaitLimit: func(_ *world, n *Node) { n.Elections.WaitLimited = true },
		AllowSizes:      func(_ *world, n *Node) { n.LogAccess[101] = report.LogAccess{Error: "refused"} },
		ApplyMinISR:     func(_ *world, n *Node) { n.BrokerMinISRs[101] = report.BrokerMinISR{TooLow: true} },
		RemoveDummies:   func(w *world, _ *Node) { w.replay(&records.RegisterBroker{BrokerID: 101}) },
		UpgradeFeatures: func(w *world, _ *Node) { w.replay(&records.FeatureLevel{Name: records.FeatureELRVersion}) },
	} {
		w := newWorld(true)
		w.confirm()
		w.add(allThree, allThree)
		fault(w, w.Members[0].Node)
		if steps := guaranteeNote(w.Status(w.img)).Steps; len(steps) != 1 || steps[0].Action != action {
			t.Errorf("got the steps %v, want %s", steps, action)
		}
	}
}

func TestShadowCountsTheTopicsForAfterTheMigration(t *testing.T) {
	w := newWorld(true)
	w.Shadow = true
	w.add(allThree, allThree)
	w.place("single", 1, false)

	const count = "With YAKt as the controller, 1 of 2 topics is outside the guarantee"
	note := guaranteeNote(w.Status(w.img))
	outlook := w.GuaranteeOutlook(w.img)
	if !strings.HasPrefix(note.Summary, count) || strings.Contains(note.Remedy, "`yakt") || !strings.HasPrefix(outlook, count) {
		t.Errorf("got %+v and %q", note, outlook)
	}
	w.SuccessorElections = &guarantee.Settings{UncleanElection: true}
	if got := w.Status(w.img).Guarantee; got.Outside != 2 {
		t.Errorf("with unclean elections in the controllers' file, got %+v", got)
	}
}
