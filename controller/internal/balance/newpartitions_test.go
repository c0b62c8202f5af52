package balance

import (
	"fmt"
	"testing"
	"time"

	"yakt/controller/internal/workplan"
	"yakt/records"
)

// TestNewPartitionMovesOnlyOnceItsSizeIsKnown creates a partition in each round between two collections of the sizes. A drain
// must move it if it fits the only other disk, and must leave it otherwise.
func TestNewPartitionMovesOnlyOnceItsSizeIsKnown(t *testing.T) {
	creations := map[string]func(w *world, size int64){
		"topic": func(w *world, size int64) { w.topic("orders", size, []int32{1}) },
		"partition": func(w *world, size int64) {
			topic, _ := w.img.TopicByName("first")
			w.size["first"] = size
			w.write(&records.Partition{
				TopicID: topic.ID, PartitionID: 1, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: make([]records.UUID, 1),
			})
		},
	}
	for kind, create := range creations {
		for size, wantMoves := range map[int64]int{10 * mib: 2, 150 * mib: 1} {
			t.Run(fmt.Sprintf("%s of %d MiB", kind, size/mib), func(t *testing.T) {
				for delay := tick; delay <= 2*workplan.SizesInterval(newWorld(t).img); delay += tick {
					w := newWorld(t, brokers(2)...)
					w.disks[2] = []int64{150 * mib}
					w.topic("first", 10*mib, []int32{1})
					w.store(add(drain(1)))
					w.pass(delay)

					create(w, size)
					w.pass(time.Minute)
					if moved, _ := w.img.NumReplicas(2); moved > wantMoves || size == 10*mib && moved < wantMoves {
						t.Errorf("after a delay of %v, broker 2 gets %d replicas, expected %d", delay, moved, wantMoves)
					}
				}
			})
		}
	}
}
