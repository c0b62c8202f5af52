package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

var (
	drain103   = report.Goal{Kind: report.GoalDrain, Broker: new(int32(103))}
	repair104  = report.Goal{Kind: report.GoalDrain, Broker: new(int32(104)), Policy: "repair.after"}
	relieve104 = report.Goal{Kind: report.GoalRelieve, Broker: new(int32(104)), Policy: "relieve.above"}
)

// balancer sets the state of the balancer, and returns its progress for further changes.
func (w *world) balancer(state report.GoalState, goals ...report.Goal) *report.Progress {
	w.Members[0].Node.Goals = &report.Progress{State: state, Goals: goals, Sized: true, Rate: 1 << 20}
	return w.Members[0].Node.Goals
}

// move adds a partition whose replica the balancer moves from broker 103 to 104.
func (w *world) move(others ...int32) *report.Progress {
	id, old := int32(w.topic().NumPartitions()), append(others[:len(others):len(others)], 103)
	w.add(append(old[:len(old):len(old)], 104), old, 104)
	w.replay(&records.PartitionChange{TopicID: topicID, PartitionID: id, Leader: records.LeaderUnchanged,
		LeaderRecoveryState: -1, RemovingReplicas: []int32{103}})
	p := w.balancer(report.GoalsMoving, drain103)
	p.Moves, p.MovesLeft, p.Bytes, p.BytesLeft = 4, 1, 4<<30, 1<<30
	p.Running = []report.RunningMove{{Topic: "t", Partition: id, From: 103, To: 104}}
	return p
}

func TestStatusShowsTheBalancer(t *testing.T) {
	fill := func(w *world, n int) {
		for i := range int32(n) { // evenly on all but broker 105
			replicas := []int32{101 + i%4, 101 + (i+1)%4, 101 + (i+2)%4}
			w.add(replicas, replicas)
		}
	}
	const running = "REASSIGNMENT_RUNNING GOALS_RUNNING"
	for _, test := range []struct {
		state   func(*world)
		verdict Severity
		codes   string
		text    string
	}{
		{func(w *world) { w.balancer(report.GoalsReached) }, OK, "", ""},
		{func(w *world) { w.balancer(report.GoalsReached, drain103) }, OK, "GOALS_REACHED", "yakt unregister"},
		{func(w *world) { w.balancer(report.GoalsReached, drain103, repair104) }, OK, "GOALS_REACHED", "cannot be undone"},
		{func(w *world) { w.balancer(report.GoalsReached, relieve104) }, OK, "GOALS_REACHED", "their policies remove"},
		{func(w *world) { w.balancer(report.GoalsPaused, drain103) }, OK, "GOALS_PAUSED", "drain 103"},
		{func(w *world) {
			w.replay(&records.Config{
				ResourceType: image.ConfigBroker, ResourceName: "2147483647", Name: "yakt.balance.confirmed", Value: new("1"),
			})
			e := w.img.Edit()
			e.ReplayControl(&records.LeaderChange{Continues: &records.Continuation{Epoch: 2}}, w.img.EndOffset())
			w.img = e.Image()
			w.balancer(report.GoalsPaused, drain103)
		}, Warning, "GOALS_PAUSED", "{resume-goals  []}"},
		{func(w *world) { w.move(101, 102) }, OK, running, "drain 103: 3 of 4 replicas copied, 1 GiB left"},
		{func(w *world) { w.move(101, 102); w.History = past{} }, OK, running, ""}, // for hours
		{func(w *world) { w.move(101, 102).Sized = false; w.History = past{} },
			Warning, "REASSIGNMENT_STUCK GOALS_RUNNING", "yakt goals --rate"},
		{func(w *world) { w.move(101, 102); w.fence(true, 104) },
			Warning, "BROKER_FENCED REASSIGNMENT_STUCK GOALS_RUNNING", "`yakt goals`"},
		{func(w *world) { w.move(101, 102).RateNeeded = 5<<20 + 1 }, Warning, "GOALS_RATE_TOO_LOW " + running, "--rate 6MiB"},
		{func(w *world) {
			w.move(101, 102).Blocked = report.NamedPartitions{Count: 7, First: []report.NamedPartition{{Topic: "t", Reason: "full"}}}
		}, Warning, "GOALS_BLOCKED " + running, "{partition t-0 full}] 7"},
		{func(w *world) { w.balancer(report.GoalsBlocked, drain103).Reason = "It waits." },
			Warning, "GOALS_BLOCKED", "drain 103. It waits."},

		{func(w *world) { fill(w, 12); w.balancer(report.GoalsReached) }, OK, "", ""},
		{func(w *world) { fill(w, 40); w.balancer(report.GoalsReached) }, OK, "BROKERS_UNEVEN", "[{broker 105 "},
		{func(w *world) { fill(w, 40); w.balancer(report.GoalsReached); w.fence(true, 105) }, Warning, "BROKER_FENCED", ""},
		{func(w *world) {
			fill(w, 40)
			w.balancer(report.GoalsReached, report.Goal{Kind: report.GoalDrain, Broker: new(int32(105))})
		}, OK, "GOALS_REACHED", ""},
		{func(w *world) {
			fill(w, 40)
			racked := registration(105, listener("", "localhost", 0))
			racked.Rack = new("own")
			w.replay(racked)
			w.balancer(report.GoalsReached)
		}, OK, "BROKER_WITHOUT_RACK", "{set-rack broker [101 102 103 104]}"},
		{func(w *world) { // A rebalance would be refused.
			fill(w, 40)
			racked := registration(101, listener("", "localhost", 0))
			racked.Rack = new("own")
			w.replay(racked)
			w.balancer(report.GoalsReached)
		}, OK, "BROKER_WITHOUT_RACK", ""},
	} {
		w := newWorld(true)
		test.state(w)
		r := w.Status(w.img)
		text := fmt.Sprint(r.Checks)
		if r.Verdict != test.verdict || codes(r.Checks) != test.codes || !strings.Contains(text, test.text) ||
			strings.Contains(text, "reassign cancel") {
			t.Errorf("want %s [%s] with %q, got %s %s", test.verdict, test.codes, test.text, r.Verdict, text)
		}
	}
}

// TestYesDuringAMoveHoldsAfterItsEnd asks for each broker, lets the move end, and asks again.
func TestYesDuringAMoveHoldsAfterItsEnd(t *testing.T) {
	for minISR := 1; minISR <= 3; minISR++ {
		for _, others := range [][]int32{{}, {101}, {101, 102}}[minISR-1:] {
			for id := int32(101); id <= 105; id++ {
				w := newWorld(true)
				w.setMinISR(image.ConfigTopic, "t", minISR)
				w.move(others...)
				during, brief := w.CanStop(w.img, id).Answer, w.Stops(w.img)[id].Answer
				still, ended := newWorld(true), newWorld(true)
				for world, last := range map[*world]int32{still: 103, ended: 104} {
					world.setMinISR(image.ConfigTopic, "t", minISR)
					replicas := append([]int32{last}, others...)
					world.add(replicas, replicas)
				}
				safe := still.CanStop(still.img, id).Answer == Yes && ended.CanStop(ended.img, id).Answer == Yes
				if (during == Yes) != safe || brief != during {
					t.Errorf("broker %d, beside %v with a minimum of %d: %s and %s, but safe is %v",
						id, others, minISR, during, brief, safe)
				}
			}
		}
	}
}

func TestOnlyAPausedBalancerIsResumedBeforeADrain(t *testing.T) {
	for state, want := range map[report.GoalState]bool{report.GoalsPaused: true, report.GoalsMoving: false} {
		w := newWorld(true)
		w.add(allThree, allThree[:2])
		w.replay(&records.UnregisterBroker{BrokerID: 103})
		w.balancer(state, report.Goal{Kind: report.GoalRebalance})

		beforeDrain, _, hasDrain := strings.Cut(w.why().Remedy, "`yakt drain 103 --yes`")
		if !hasDrain || strings.Contains(beforeDrain, "`yakt goals --resume`") != want {
			t.Errorf("while the goals are %s, the remedy is %q", state, w.why().Remedy)
		}
	}
}
