package balance

import (
	"fmt"
	"testing"
	"time"

	"yakt/controller/internal/balance/workplan"
	"yakt/records"
)

// TestNewPartitionMovesOnlyOnceItsSizeIsKnown creates a partition on a drained broker, in each round between two collections of
// the sizes. Its copy must start only if it fits the other disk.
func TestNewPartitionMovesOnlyOnceItsSizeIsKnown(t *testing.T) {
	creations := map[string]func(*world){
		"topic": func(w *world) { w.topic("new", w.size["orders"], []int32{1}) },
		"partition": func(w *world) {
			topic, _ := w.img.TopicByName("orders")
			w.write(&records.Partition{
				TopicID: topic.ID, PartitionID: 1, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: make([]records.UUID, 1),
			})
		},
	}
	for kind, create := range creations {
		for size, fits := range map[int64]bool{20 * mib: true, 150 * mib: false} {
			t.Run(fmt.Sprintf("%s of %d MiB", kind, size/mib), func(t *testing.T) {
				for delay := tick; delay <= workplan.SizesInterval(newWorld(t).img); delay += tick {
					w := newWorld(t, brokers(2)...)
					w.disks[2] = []int64{250 * mib}
					w.topic("orders", size, []int32{2})
					w.topic("huge", 500*mib, []int32{1}) // It fits nowhere, so the drain keeps collecting sizes.
					change := add(drain(1))
					change.Partial = true
					w.store(change)
					w.pass(delay)

					create(w)
					hasStarted := false
					for range 30 * time.Second / tick {
						w.step()
						hasStarted = hasStarted || w.reassigning() > 0
					}
					if hasStarted != fits {
						t.Errorf("after a delay of %v, the copy starts: %v", delay, hasStarted)
					}
				}
			})
		}
	}
}
