package sim

import (
	"fmt"

	"yakt/controller/image"
)

// The controller marks a broker whose unclean restart has removed it from an ISR or ELR, and elections then wait for its
// replicas without a limit. guarantee.go ignores the marks, so a missing one shows as a loss. This file checks that none
// stays for too long.

// isMarked reports whether the metadata has the mark of a broker's unclean restart.
func isMarked(img *image.Image, id int32) bool { return hasMark(img, "restarted", id) }

// wasRead reports whether a controller has stored that it has read the broker.
func wasRead(img *image.Image, id int32) bool { return hasMark(img, "read", id) }

func hasMark(img *image.Image, kind string, id int32) bool {
	_, marked := img.Config(image.ConfigBroker, "2147483647", fmt.Sprintf("yakt.balance.policy.recovery.%s.%d", kind, id))
	return marked
}

// checkMark checks that a working controller deletes the mark of a broker whose partitions have healed. It runs in each
// round.
func (b *broker) checkMark() {
	w := b.w
	img := w.oracle.head.Stable()
	if !isMarked(img, b.id) || w.workingController() == nil || b.hasPartitionBelowMinISR(img) {
		b.markJustifiedAt = w.now
	}
	if w.now-b.markJustifiedAt > reactionTime {
		violate("marks-are-cleared", "broker %d is still marked at %v, although its partitions have healed at %v",
			b.id, w.now, b.markJustifiedAt)
	}
}

// hasPartitionBelowMinISR reports whether a partition of the broker is below an effective min.insync.replicas of two or more.
func (b *broker) hasPartitionBelowMinISR(img *image.Image) (below bool) {
	img.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		first, _ := t.Partition(0) // Kafka limits the value to the number of replicas of that partition.
		effective := min(b.w.oracle.rulesOf(img, t.Name).minISR, len(first.Replicas))
		below = p.HasReplica(b.id) && effective > 1 && len(p.ISR) < effective
		return !below
	})
	return below
}

// missingUnmarking names a broker that is still marked.
func (w *world) missingUnmarking() string {
	img := w.oracle.head.Stable()
	for _, b := range w.brokers {
		if isMarked(img, b.id) && !b.hasPartitionBelowMinISR(img) {
			return fmt.Sprintf("broker %d is still marked", b.id)
		}
	}
	return ""
}
