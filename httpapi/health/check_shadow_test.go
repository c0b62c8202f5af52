package health

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// newShadowWorld returns a healthy cluster as a shadow sees it.
func newShadowWorld() *world {
	w := newWorld(true)
	w.Shadow = true
	w.NodeID = -1
	w.Fetches = map[int32]report.Condition{}
	for b := range w.img.Brokers() {
		w.Fetches[b.ID] = report.Serving
	}
	for i := range w.Members {
		w.Members[i].Node = nil
	}
	w.add([]int32{101, 102, 103}, []int32{101, 102, 103})
	return w
}

func TestShadowCallsAHealthyClusterOKAndSaysWhatIsUnchecked(t *testing.T) {
	w := newShadowWorld()
	if report := w.Status(w.img); report.Verdict != OK || codes(report.Checks) != "SHADOW_UNCHECKED" {
		t.Errorf("got %s with %s", report.Verdict, codes(report.Checks))
	}
}

func TestShadowAdvisesNothingThatNeedsYAKt(t *testing.T) {
	needsYAKt := regexp.MustCompile(`yakt (drain|elect|unregister|replicas|rebalance|quorum|goals|policy|(topics|brokers) alter)|disasters\.md|ontroller -1`)
	for name, trouble := range map[string]func(*world){
		"a fenced broker":   func(w *world) { w.fence(true, 101) },
		"an offline topic":  func(w *world) { w.fence(true, 101, 102, 103); w.fence(false, 101) },
		"a removed broker":  func(w *world) { w.fence(true, 102); w.replay(&records.UnregisterBroker{BrokerID: 102}) },
		"a dead controller": func(w *world) { w.down(2) },
		"no majority":       func(w *world) { w.down(2, 3) },
		"wrong configs":     func(w *world) { w.fence(true, 101); w.createTopic(image.OffsetsTopic) },
		"an election":       func(w *world) { w.LeaderID = -1 },
		"old metadata":      func(w *world) { w.Stale = true },
	} {
		w := newShadowWorld()
		for range 20 {
			w.add([]int32{104}, []int32{104})
		}
		trouble(w)

		report := w.Status(w.img)
		text, _ := json.Marshal([]any{report, w.Why(w.img, w.topic(), AllPartitions), w.CanStop(w.img, 1, 103, 104)})
		if found := needsYAKt.Find(text); found != nil || report.Verdict == OK {
			t.Errorf("%s: the verdict is %s, and the answers contain %q", name, report.Verdict, found)
		}
	}
}

func TestShadowClaimsNeitherSafetyNorAnOutageWithoutEvidence(t *testing.T) {
	w := newShadowWorld()
	w.Members[2].Reachable = false
	w.Members[2].WhyUnknown = "no route"
	report := w.Status(w.img)
	if got := codes(report.Checks); got != "CONTROLLER_UNKNOWN SHADOW_UNCHECKED" || report.Controllers[2].State != MayServe {
		t.Errorf("with an unknown controller: %s, %+v", got, report.Controllers[2])
	}
	for want, ids := range map[Answer][]int32{Yes: {3}, Unknown: {2}, No: {1, 2}} {
		if got := w.CanStop(w.img, ids...); got.Answer != want {
			t.Errorf("can-stop %v: got %+v, want %s", ids, got, want)
		}
	}

	w.LeaderID = -1
	w.QuorumUnknown = true
	report = w.Status(w.img)
	why, stop := w.Why(w.img, w.topic(), AllPartitions), w.CanStop(w.img, 101)
	if why.Partitions[0].State != Uncertain || strings.Contains(why.Summary, "waiting") {
		t.Errorf("expected a partition that is uncertain, but waits for nothing: %+v", why)
	}
	if got := codes(report.Checks); got != "QUORUM_UNKNOWN SHADOW_UNCHECKED" || why.Verdict != Warning || stop.Answer != Unknown {
		t.Errorf("with an unknown quorum: status has %s, why %s and can-stop %s", got, why.Verdict, stop.Answer)
	}
}

func TestShadowSaysThatWritesMayFailIfMinISRIsUnknown(t *testing.T) {
	w := newShadowWorld()
	w.replay(&records.FeatureLevel{Name: "eligible.leader.replicas.version"},
		&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas"})
	expect := func(when string, doubt bool) {
		t.Helper()
		inStatus := strings.Contains(codes(w.Status(w.img).Checks), "MIN_ISR_UNKNOWN")
		inWhy := strings.Contains(w.why().Reason, "acks=all")
		if inStatus != doubt || inWhy != doubt {
			t.Errorf("%s, status has the doubt: %t, and why: %t", when, inStatus, inWhy)
		}
	}

	expect("with all replicas in sync", false)
	w.fence(true, 102)
	expect("without a replica", true)
	w.setMinISR(image.ConfigTopic, "t", 2)
	expect("with a value for the topic", false)
}

// TestShadowSavesTheOtherReplicaBeforeAnEmptyOneIsElected replays what Apache's controller of Kafka 3.9 does if the last
// in-sync replica returns with an empty disk: it accepts the new directory, and elects nobody until a broker is unfenced.
func TestShadowSavesTheOtherReplicaBeforeAnEmptyOneIsElected(t *testing.T) {
	w := newWorld(false)
	w.Shadow = true
	pair := allThree[:2]
	w.add(pair, pair)
	w.fence(true, 101, 102)
	if steps := fmt.Sprint(w.why().Steps); steps != "[{start broker [102]}]" {
		t.Errorf("while the last in-sync replica is only down, the steps are %s", steps)
	}

	newDir := records.UUID{9, 9}
	w.replay(&records.BrokerRegistrationChange{BrokerID: 102, LogDirs: []records.UUID{newDir}})
	w.fence(false, 102)
	stored, _ := w.topic().Partition(0)
	w.replay(&records.PartitionChange{
		TopicID: w.topic().ID, Leader: records.LeaderUnchanged, LeaderRecoveryState: -1,
		Directories: []records.UUID{stored.Directories[0], newDir},
	})
	w.History = past{&events.Event{Time: now, Type: events.PartitionsUnclean, Cause: events.DirectoryReplaced, Count: 1}}

	why := w.why()
	const cautions = "[{copy-logs broker [101]} {copy-replicas broker [101]} {return-disk broker [102]}"
	const want = cautions + " {elect-unclean  []}]"
	if fmt.Sprint(why.Steps) != want || len(why.WaitsFor) > 0 || why.UncleanElection == "" {
		t.Errorf("expected the steps %s, and nothing to wait for, in %+v", want, why)
	}

	report := w.Status(w.img)
	for _, check := range report.Checks {
		switch check.Code {
		case "PARTITIONS_OFFLINE", "BROKER_FENCED":
			if steps := fmt.Sprint(check.Steps); !strings.HasPrefix(steps, cautions) {
				t.Errorf("the steps of %s are %s", check.Code, steps)
			}
		case "RECORDS_MAY_BE_LOST":
			if strings.Contains(check.Summary, "election") {
				t.Errorf("nobody was elected, but the summary is: %s", check.Summary)
			}
		}
	}
	if got := codes(report.Checks); got != "PARTITIONS_OFFLINE BROKER_FENCED RECORDS_MAY_BE_LOST TOPICS_OUTSIDE_GUARANTEE SHADOW_UNCHECKED" {
		t.Errorf("the checks are %s", got)
	}
	for _, firstLine := range []string{report.Overview.Headline[0], why.Reason} {
		if !strings.Contains(firstLine, "empty") {
			t.Errorf("expected a warning of the empty replica in: %s", firstLine)
		}
	}
}
