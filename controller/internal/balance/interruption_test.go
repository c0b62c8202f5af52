package balance

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/integration/harness/tier"
)

// deathDuringMove returns a world in which orders-0 has copied its replica from broker 1 to broker 3 of the same rack, and
// needs both for its writes, because broker 2 has died. Only broker 4 is left in that rack. begin causes the move.
func deathDuringMove(t *testing.T, begin func(*world)) *world {
	w := newWorld(t, "a", "b", "a", "b")
	w.settings.MinISR = 2
	w.disks[1] = []int64{110 * mib}
	w.topic("orders", 100*mib, []int32{1, 2})
	w.set("move.rate=10MiB")
	begin(w)
	w.untilMoving(1)
	w.kill(2)
	w.wantBlocked("orders", "yakt drain 2")
	return w
}

func relieveSource(w *world) { w.set("relieve.above=85%") }
func repairDead(w *world)    { w.set("repair.after=1s") }

// wantWritesUntil waits until orders-0 has some replicas in any order, and fails if it takes no writes on the way.
func (w *world) wantWritesUntil(replicas ...int32) {
	w.Helper()
	w.until("the partition has its replicas", func() bool {
		p := w.partition("orders", 0)
		if len(p.ISR) < 2 {
			w.Fatalf("the partition is %+v, expected two replicas in sync", p)
		}
		return slices.Equal(slices.Sorted(slices.Values(p.Replicas)), replicas)
	})
}

func TestReplicaThatDiesDuringAMoveIsReplacedInItsRack(t *testing.T) {
	moves := map[string]func(*world){"relief": relieveSource, "drain": func(w *world) { w.store(add(drain(1))) }}
	remedies := map[string]func(*world){"repair": repairDead, "drain": func(w *world) { w.store(add(drain(2))) }}
	for move, begin := range moves {
		for remedy, apply := range remedies {
			t.Run(remedy+" during a "+move, func(t *testing.T) {
				w := deathDuringMove(t, begin)
				apply(w)
				w.wantWritesUntil(3, 4)
				w.finish()
				if w.moves() != 2 {
					t.Errorf("%d replicas were copied, expected 2", w.moves())
				}
			})
		}
	}
}

func TestInterruptedMoveEndsWhateverHappensMeanwhile(t *testing.T) {
	tier.Gate(t)
	for name, event := range map[string]func(*world){
		"a failover":               func(w *world) { w.failOver(nil) },
		"the relief is turned off": func(w *world) { w.set("relieve.above=off") },
		"the dead broker returns":  func(w *world) { w.revive(2) },
		"the source restarts":      func(w *world) { w.kill(1); w.pass(time.Minute); w.revive(1) },
		"the first target is away": func(w *world) { w.kill(3); w.pass(2 * time.Minute); w.revive(3) },
		"the next target is away":  func(w *world) { w.kill(4); w.pass(2 * time.Minute); w.revive(4) },
		"the repair is turned off": func(w *world) { w.set("repair.after=off"); w.pass(time.Minute); repairDead(w) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, rounds := range []time.Duration{0, 3, 4, 5, 6, 7, 15, 24, 25, 26, 27, 28} {
				w := deathDuringMove(t, relieveSource)
				repairDead(w)
				w.pass(rounds * tick)
				event(w)

				c := w.cluster()
				w.until("two live replicas are left", func() bool {
					p := w.partition("orders", 0)
					return len(p.Replicas) == 2 && len(p.ISR) == 2
				})
				w.finish()
				if p := w.partition("orders", 0); len(p.Replicas) != 2 || c.NumRacks(p.ISR) != 2 {
					t.Errorf("after %d rounds, the partition ends as %+v, expected one replica in each rack", rounds, p)
				}
			}
		})
	}
}

func TestMoveKeepsAllReplicasWhileTheRackOfTheDeadOneHasNoRoom(t *testing.T) {
	w := deathDuringMove(t, relieveSource)
	w.disks[4] = []int64{50 * mib}
	w.pass(10 * time.Second)
	repairDead(w)
	w.wantBlocked("orders", "has room")
	w.set("relieve.above=off")
	w.pass(time.Minute)
	w.wantPartition("orders", 1, 1, 2, 3)

	w.disks[4] = []int64{1000 * mib}
	w.wantWritesUntil(1, 4)
	w.finish()
}

func TestDrainOfTheWholeRackEndsAMoveThatWaitsForIt(t *testing.T) {
	w := deathDuringMove(t, relieveSource)
	w.disks[1] = []int64{1000 * mib}
	w.pass(10 * time.Second)
	w.store(add(drain(2), drain(4)))
	w.wantWritesUntil(1, 3)
	w.finish()
}

func TestNewPartitionsGetTheFactorWhileAMoveIsInterrupted(t *testing.T) {
	w := deathDuringMove(t, relieveSource)
	repairDead(w)
	w.until("both moves have ended", func() bool {
		topic := kmsg.CreatePartitionsRequestTopic{Topic: "orders", Count: 2}
		topic.Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{3, 4}}}
		req := &kmsg.CreatePartitionsRequest{ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{topic}}
		resp := w.do(func(v *plan.View) plan.Result { return plan.CreatePartitions(v, req) }).Response
		if answer := resp.(*kmsg.CreatePartitionsResponse).Topics[0]; answer.ErrorCode != 0 {
			t.Fatalf("beside %+v, two replicas are refused: %s", w.partition("orders", 0), *answer.ErrorMessage)
		}
		return len(goals.Read(w.img).Moves) == 0
	})
}
