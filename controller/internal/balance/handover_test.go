package balance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// eachAccess runs a test with brokers that tell their offsets, and with some that do not. The world
// fails it if an election loses records.
func eachAccess(t *testing.T, brokerCount int, test func(*world)) {
	for name, set := range map[string]func(*world){
		"told":                  func(*world) {},
		"refused":               func(w *world) { w.shy = []int32{1, 2, 3} },
		"refused by the leader": func(w *world) { w.shy = []int32{1} },
		"unreachable":           func(w *world) { w.mute = []int32{1, 2, 3} },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, brokers(brokerCount)...)
			w.settings.MinISR, w.autoReturn = 2, true
			set(w)
			test(w)
		})
	}
}

// produce writes with acks=1.
func (w *world) produce(topic string, bytes int64) {
	w.copy()
	w.size[topic] += bytes
}

func (w *world) wantPartition(topic string, leader int32, replicas ...int32) {
	w.Helper()
	if p := w.partition(topic, 0); p.Leader != leader || !slices.Equal(p.Replicas, replicas) {
		w.Errorf("the partition is %+v, expected %v with the leader %d", p, replicas, leader)
	}
}

func TestRepairElectsNoReplicaThatIsBehind(t *testing.T) {
	eachAccess(t, 3, func(w *world) {
		w.topic("orders", mib, []int32{2, 1})
		w.topic("other", mib, []int32{1}) // so that the new replica is to lead
		w.kill(2)
		w.produce("orders", 300*mib)
		w.store(add(drain(2)))
		w.finish()
		w.wantPartition("orders", 3, 3, 1)
	})
}

func TestLeaderStaysThroughAnOutageDuringItsDrain(t *testing.T) {
	eachAccess(t, 3, func(w *world) {
		w.topic("orders", 100*mib, []int32{1, 2})
		w.store(add(drain(1)))
		w.untilMoving(1)
		w.kill(2)
		w.produce("orders", 300*mib)
		w.wantBlocked("orders", "yakt drain 2")
		w.wantPartition("orders", 1, 1, 2, 3)
		w.revive(2)
		w.finish()
		w.wantReplicas(0, 1, 1)
	})
}

func TestFailedNewReplicaStaysOnlyWhileItMayHaveTheSecondCopy(t *testing.T) {
	// failTarget kills the target of a move that replaces a dead replica, and waits until the move would be given up.
	failTarget := func(minISR int32, hasJoined bool) (w *world, target int32) {
		w = newWorld(t, brokers(4)...)
		w.settings.MinISR = minISR
		w.topic("orders", 100*mib, []int32{1, 2})
		w.kill(2)
		w.store(add(drain(2)))
		w.untilMoving(1)
		if hasJoined {
			w.until("the new replica has joined the ISR", func() bool { return w.moves() > 0 })
		}
		target = w.partition("orders", 0).Replicas[2]
		w.kill(target)
		w.pass(2 * targetDownTimeout)
		return w, target
	}
	wantReplaced := func(w *world, target int32) {
		t.Helper()
		w.finish()
		if p := w.partition("orders", 0); p.HasReplica(target) || len(p.ISR) != 2 {
			t.Errorf("the partition is %+v, expected two replicas in sync, and none on broker %d", p, target)
		}
	}

	w, target := failTarget(2, true)
	w.wantPartition("orders", 1, 1, 2, target)
	w.wantBlocked("orders", fmt.Sprintf("yakt drain %d", target))
	w.store(add(drain(target)))
	wantReplaced(w, target)

	wantReplaced(failTarget(2, false))
	wantReplaced(failTarget(1, true))
}

func TestAcceptedStallLosesNoRecord(t *testing.T) {
	tier.Gate(t)
	for _, failOver := range []bool{false, true} {
		eachAccess(t, 2, func(w *world) {
			w.topic("orders", 100*mib, []int32{1})
			w.store(report.GoalChange{Add: []report.Goal{drain(1)}, Rate: 10 * mib, AcceptStalls: true})
			w.untilMoving(1)
			w.produce("orders", 1000*mib) // the new replica leaves the ISR again before it has all that
			if w.until("it has joined the ISR", func() bool { return w.moves() > 0 }); failOver {
				w.failOver(nil)
			}
			w.finish()
			w.wantPartition("orders", 2, 2)
		})
	}
}

func TestLeadershipThatComesToTheOldReplicaIsNotTakenAway(t *testing.T) {
	eachAccess(t, 3, func(w *world) {
		w.topic("orders", 100*mib, []int32{1, 2})
		w.store(add(drain(2)))
		w.untilMoving(1)
		w.kill(1)
		w.produce("orders", 300*mib)
		w.wantBlocked("orders", "yakt drain 1")
		w.wantPartition("orders", 2, 1, 2, 3)
	})
}

// wantFullCopiesAtDrop waits until the partition has two replicas, and checks that both have all records at that moment.
func (w *world) wantFullCopiesAtDrop(topic string) {
	w.Helper()
	w.until("a replica is dropped", func() bool { return len(w.partition(topic, 0).Replicas) == 2 })

	t, _ := w.img.TopicByName(topic)
	p := w.partition(topic, 0)
	for _, id := range p.Replicas {
		if lacking := w.size[topic] - w.end(image.PartitionKey{Topic: t.ID}, &p, id); lacking > 0 {
			w.Errorf("broker %d lacks %d MiB of %+v, expected a full copy", id, lacking/mib, p)
		}
	}
	w.finish()
}

func TestDrainedFollowerStaysUntilItsReplacementHasAllRecords(t *testing.T) {
	eachAccess(t, 3, func(w *world) {
		w.settings.MinISR = 3
		w.topic("orders", 50*mib, []int32{1, 2})
		w.store(report.GoalChange{Add: []report.Goal{drain(2)}, Rate: 10 * mib, AcceptStalls: true})
		w.untilMoving(1)
		w.produce("orders", 300*mib)
		w.wantFullCopiesAtDrop("orders")
		w.wantPartition("orders", 1, 1, 3)
	})
}

func TestUndoKeepsTheNewReplicaUntilTheOldOneHasAllRecords(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 20*mib, []int32{1, 2})
	w.store(add(drain(2)))
	w.until("it has joined the ISR", func() bool { return w.moves() > 0 })
	w.lag("orders", 2, 300*mib)
	w.store(undo(drain(2)))
	w.wantFullCopiesAtDrop("orders")
	w.wantPartition("orders", 1, 1, 2)
}

func TestLowerFactorWaitsUntilTheRemainingReplicasHaveAllRecords(t *testing.T) {
	for _, lagging := range []int32{2, 3} {
		w := newWorld(t, brokers(3)...)
		w.topic("orders", mib, []int32{1, 2, 3})
		w.lag("orders", lagging, 300*mib)
		w.store(add(factor("orders", 2)))
		w.wantFullCopiesAtDrop("orders")
	}
}

func TestDemotionAndItsUndoWaitForAFollowerThatLags(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", mib, []int32{1, 2})
	for _, change := range []report.GoalChange{add(demote(1)), undo(demote(1))} {
		heir := 3 - w.partition("orders", 0).Leader
		w.slow[heir] = 10 * mib
		w.lag("orders", heir, 100*mib)
		w.store(change)
		if w.pass(5 * time.Second); w.progress().State != report.GoalsMoving || w.partition("orders", 0).Leader == heir {
			t.Errorf("the progress is %+v", w.progress())
		}
		w.finish()
		w.wantPartition("orders", heir, 1, 2)
	}
	if goals.Stored(w.img) {
		t.Errorf("%+v is left", goals.Read(w.img))
	}
}

func TestFollowerOfABusyPartitionMayBeAMomentBehind(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", mib, []int32{1, 2})
	w.slow[2], w.inflow["orders"] = 10*mib, 10*mib
	w.lag("orders", 2, 10*mib)
	w.store(add(demote(1)))
	w.step()
	w.wantPartition("orders", 1, 1, 2)
	w.pass(5 * time.Second)
	w.wantPartition("orders", 2, 1, 2)
}

func TestEvidenceExpires(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", mib, []int32{1, 2})
	w.store(add(demote(1)))
	step := w.balancer.Round(w.cluster, w.collector)
	w.now = w.now.Add(brokerinfo.MaxLogEndAge + time.Millisecond)
	if w.do(func(v *plan.View) plan.Result { return plan.Balance(v, *step) }); len(step.Changes) != 1 {
		t.Errorf("the step is %+v", step)
	}
	w.wantPartition("orders", 1, 1, 2)
}

func TestHealthyDrainDoesNotWaitWithoutOffsets(t *testing.T) {
	var took []time.Duration
	for _, mute := range [][]int32{nil, {1, 2, 3}} {
		w := newWorld(t, brokers(3)...)
		w.settings.MinISR, w.shy = 2, mute
		w.topic("orders", 20*mib, striped(6, 2, 3)...)
		began, notes := w.now, strings.Join(w.store(add(drain(1))).Notes, " ")
		if warns := strings.Contains(notes, "acks=1") && strings.Contains(notes, "allow Read"); warns != (mute != nil) {
			t.Errorf("the notes are: %s", notes)
		}
		w.finish()
		took = append(took, w.now.Sub(began)) // simulated
	}
	if took[0] != took[1] {
		t.Errorf("the drains took %v", took)
	}
}

func TestUndoTakesBackOrFinishesAMoveThatWaits(t *testing.T) {
	for _, oldIsDead := range []bool{false, true} {
		w := newWorld(t, brokers(3)...)
		w.topic("orders", 20*mib, []int32{1, 2})
		if oldIsDead {
			w.kill(1)
		}
		w.store(add(drain(1)))
		w.until("it has joined the ISR", func() bool { return w.moves() > 0 })
		w.store(undo(drain(1)))
		w.finish()
		if p := w.partition("orders", 0); len(p.Replicas) != 2 || len(p.ISR) != 2 || p.HasReplica(3) != oldIsDead {
			t.Errorf("the partition is %+v", p)
		}
	}
}

func TestMoveInOneStepStillFinishes(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, []int32{1, 2})
	w.store(add(drain(2)))
	topic, _ := w.img.TopicByName("orders")
	w.setConfig(image.ConfigBroker, stored.Resource, "yakt.balance.move."+topic.ID.String()+".0", new("3 2 false"))
	w.reassign("orders", 0, 3, 1)
	w.untilMoving(1)
	w.finish()
	w.wantPartition("orders", 3, 3, 1)
}

func TestNewPartitionsGetTheFactorWhileTheFirstMoves(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", 20*mib, []int32{1, 2, 3})
	w.store(add(drain(1)))
	for count := int32(2); w.progress().State != report.GoalsReached; count++ {
		req := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: count}}}
		w.do(func(v *plan.View) plan.Result { return plan.CreatePartitions(v, req) })
		if p := w.partition("orders", count-1); len(p.Replicas) != 3 {
			t.Fatalf("beside %+v, the new partition is %+v", w.partition("orders", 0), p)
		}
		w.step()
	}
}

// elect does what `yakt elect orders 0` does, and returns its message.
func (w *world) elect(unclean bool, broker *int32) string {
	req := &kmsg.ElectLeadersRequest{Version: 2, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
	if unclean {
		req.ElectionType = 1
	}
	choices := w.elector.Choose(w.Context(), w.look, w.collector, req, broker)
	resp := w.do(func(v *plan.View) plan.Result { return plan.ElectChosen(v, req, choices.Leaders) }).Response
	text := choices.Findings[image.Place{Topic: "orders"}].Text
	if message := resp.(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorMessage; message != nil {
		text += *message
	}
	return text
}

func TestOperatorElectsNoPreferredLeaderThatIsBehind(t *testing.T) {
	eachAccess(t, 2, func(w *world) {
		w.topic("orders", mib, []int32{1, 2})
		w.kill(1)
		w.produce("orders", 10000*mib)
		w.revive(1)
		w.slow[1] = 10 * mib
		w.until("it has joined the ISR", func() bool { return len(w.partition("orders", 0).ISR) == 2 })
		if text := w.elect(false, nil); !strings.Contains(text, "behind the leader") && !strings.Contains(text, "steady for 45s") {
			w.Errorf("the answer is %q", text)
		}
		w.wantPartition("orders", 2, 1, 2)
		delete(w.slow, 1)
		w.pass(2 * time.Minute)
		w.elect(false, nil)
		w.wantPartition("orders", 1, 1, 2)
	})
}

func TestElectionThatNamesAPartitionTwiceIsCheckedOnce(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", mib, []int32{1, 2})
	w.kill(1)
	w.revive(1)
	w.until("it has joined the ISR", func() bool { return len(w.partition("orders", 0).ISR) == 2 })
	req := &kmsg.ElectLeadersRequest{Version: 2, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0, 0}}}}

	choices := w.elector.Choose(w.Context(), w.look, w.collector, req, nil)
	w.do(func(v *plan.View) plan.Result { return plan.ElectChosen(v, req, choices.Leaders) })

	w.wantPartition("orders", 1, 1, 2)
}

func TestBlockedHandoverNamesTheSuccessorThatHasNotAnswered(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2, 3})
	w.outOfDate = []int32{3}
	c := w.cluster()
	topic, _ := w.img.TopicByName("orders")
	h := elections.NewHandover(&c.Cluster, image.PartitionKey{Topic: topic.ID}, 2, []int32{2, 3, 1})

	w.balancer.handovers.Add(h)
	w.balancer.handovers.Check(&c.Cluster, w.collector)

	const want = "It is unknown whether broker 3 has all records, because broker 3 answers UNKNOWN_LEADER_EPOCH."
	if got := h.Reason; got != want {
		t.Errorf("the handover is blocked with %q, expected %q", got, want)
	}
}

func TestWithheldRequestHoldsAHandoverAlthoughTheISRIsSteady(t *testing.T) {
	withheld := &brokerinfo.PendingError{Reason: "its queries are suspended", Withheld: true}
	for _, failures := range []map[int32]error{
		{1: withheld}, {2: withheld}, {1: withheld, 2: transport.ErrNotAsked}, {1: transport.ErrNotAsked, 2: withheld},
	} {
		w := newWorld(t, brokers(2)...)
		w.topic("orders", mib, []int32{1, 2})
		w.client.AskOffsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			if err := failures[b.ID]; err != nil {
				return nil, err
			}
			return w.offsets(ctx, b, req)
		}
		w.store(add(demote(1)))
		w.pass(5 * time.Minute)
		w.wantPartition("orders", 1, 1, 2)

		w.client.AskOffsets = w.offsets
		w.until("the follower leads", func() bool { return w.partition("orders", 0).Leader == 2 })
	}
}

func TestDemotionDoesNotWaitForALeaderThatHasStoppedWorking(t *testing.T) {
	for name, fault := range map[string]func(*world){
		"hung": func(w *world) { w.conditions[1] = report.Hung },
		"hung, with a demoted follower": func(w *world) {
			w.store(add(demote(2)))
			w.conditions[1] = report.Hung
		},
		"failed disk": func(w *world) {
			topic, _ := w.img.TopicByName("orders")
			change := records.NewPartitionChange(topic.ID, 0)
			change.Directories = []records.UUID{records.DirectoryUnassigned, w.partition("orders", 0).Directories[1]}
			w.write(change)
			w.failedDisk = []int32{1}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, brokers(2)...)
			w.topic("orders", mib, []int32{1, 2})
			w.outOfDate = []int32{1}
			w.store(add(demote(1)))
			w.pass(time.Minute)
			w.wantPartition("orders", 1, 1, 2)

			fault(w)
			w.until("the follower leads", func() bool { return w.partition("orders", 0).Leader == 2 })
		})
	}
}

func TestPreviewWarnsOfTheDemotionOfAStalledBroker(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2, 3})
	w.conditions[1] = report.Hung

	for broker, want := range map[int32]bool{1: true, 2: false} {
		preview, refusal := w.ask(add(demote(broker)))
		warns := strings.Contains(strings.Join(preview.Notes, " "), "may keep its clients")
		if refusal != nil || warns != want {
			t.Errorf("broker %d: the notes are %q with the refusal %v, expected a warning: %v", broker, preview.Notes, refusal, want)
		}
	}
}

func TestPreviewSaysThatADemotionWaitsForItsBroker(t *testing.T) {
	for condition, want := range map[report.Condition]bool{report.Serving: false, report.QueriesSuspended: true, report.Unresponsive: true} {
		w := newWorld(t, brokers(2)...)
		w.topic("orders", mib, []int32{1, 2})
		w.conditions[1] = condition
		if preview, _ := w.ask(add(demote(1))); strings.Contains(strings.Join(preview.Notes, " "), "keeps its leaders") != want {
			t.Errorf("%s: the notes are %q", condition, preview.Notes)
		}
	}
}
