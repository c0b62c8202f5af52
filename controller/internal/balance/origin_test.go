package balance

import (
	"slices"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
)

// In these tests it matters whether an operator or a policy has asked for a move.

// rebalancedAndRelieved returns a world in which a rebalance with a disk limit of 95 % moves a replica of "large" from
// broker 1 to broker 2, whose disk that fills to 93 %. A relief of broker 1 runs beside it.
func rebalancedAndRelieved(t *testing.T) *world {
	w := newWorld(t, brokers(3)...)
	w.disks[2] = []int64{10000 * mib}
	w.topic("large", 300*mib, []int32{1}, []int32{1}, []int32{3})
	w.topic("small", 100*mib, slices.Repeat([][]int32{{1}}, 40)...)
	w.store(report.GoalChange{Add: []report.Goal{{Kind: report.GoalRebalance, Topics: "large"}}, Rate: mib, DiskLimit: 95})
	w.until("the rebalance moves", func() bool { return w.replicasOn(2) == 1 })

	w.disks[1], w.otherFiles[2] = []int64{4700 * mib}, 9000*mib
	w.set("relieve.above=85%")
	w.until("the relief moves", func() bool { return w.replicasOn(3) > 1 })
	return w
}

func TestOperatorsDiskLimitHoldsWhileItsSourceIsRelieved(t *testing.T) {
	tier.Gate(t)
	w := rebalancedAndRelieved(t)
	w.failOver(nil)
	w.until("the replica has arrived", func() bool {
		for id := range int32(2) {
			if p := w.partition("large", id); p.HasReplica(2) {
				return !p.HasReplica(1)
			}
		}
		t.Fatalf("the move is cancelled: %+v", *w.progress())
		return false
	})
}

func TestMoveEndsWithTheGoalOfWhoeverAskedForIt(t *testing.T) {
	w := rebalancedAndRelieved(t)
	w.otherFiles[2] = 8000 * mib
	w.store(undo(rebalance))
	w.pass(5 * time.Second)
	if w.replicasOn(2) != 0 || w.replicasOn(3) == 1 {
		t.Errorf("these moves run, expected only those of the relief: %+v", w.progress().Running)
	}

	w = rebalancedAndRelieved(t)
	w.set("relieve.above=off")
	w.pass(5 * time.Second)
	if w.replicasOn(2) != 1 || w.replicasOn(3) != 1 {
		t.Errorf("these moves run, expected only that of the rebalance: %+v", w.progress().Running)
	}
}

// repairing returns a world in which a repair copies the replica of orders-0 from broker 1 to 3, and the key of its origin.
func repairing(t *testing.T) (w *world, originKey string) {
	w = newWorld(t, brokers(3)...)
	w.disks[3] = []int64{1000 * mib}
	w.topic("orders", 100*mib, []int32{2, 1})
	w.set("repair.after=1s", "move.rate=1MiB")
	w.kill(1)
	w.untilMoving(1)
	topic, _ := w.img.TopicByName("orders")
	return w, "yakt.balance.policy.origin." + topic.ID.String() + ".0"
}

// finishWithoutCancellation fails if broker 3 loses the replica that it is copying.
func (w *world) finishWithoutCancellation() {
	w.Helper()
	w.until("the move ends", func() bool { return len(w.partition("orders", 0).Replicas) == 2 })
	w.wantPartition("orders", 2, 2, 3)
	w.finish()
}

func TestDrainTakesOverTheMovesOfARepair(t *testing.T) {
	w, _ := repairing(t)
	w.store(report.GoalChange{Add: []report.Goal{drain(1)}, DiskLimit: 95})
	w.otherFiles[3] = 830 * mib
	w.finishWithoutCancellation()
}

func TestMoveOfAnOlderReleaseGoesOn(t *testing.T) {
	for name, origin := range map[string]*string{"no origin": nil, "that of an earlier move": new("3 2 false"), "damaged": new("x")} {
		t.Run(name, func(t *testing.T) {
			w, key := repairing(t)
			w.setConfig(image.ConfigBroker, stored.Resource, key, origin)
			w.failOver(nil)
			w.step()
			if stored, _ := w.img.Config(image.ConfigBroker, stored.Resource, key); stored != "3 1 true" {
				t.Errorf("the origin is %q, expected that of an automatic move", stored)
			}
			w.finishWithoutCancellation()
		})
	}
}

func TestOriginThatAnOlderReleaseHasLeftIsDeleted(t *testing.T) {
	w := newWorld(t, brokers(1)...)
	w.setConfig(image.ConfigBroker, stored.Resource, "yakt.balance.policy.origin.AAAAAAAAAAAAAAAAAAAAAQ.0", new("3 1 true"))
	w.until("the balancer rests", func() bool { return !goals.HasWork(w.img) })
	if goals.Stored(w.img) {
		t.Error("the origin is still stored")
	}
}
