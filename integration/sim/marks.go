package sim

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

// The controller marks a broker whose unclean restart has removed it from an ISR or ELR, and elections then wait for its
// replicas without a limit. guarantee.go ignores the marks, so a missing one shows as a loss. This file checks that none
// stays for too long.

// isMarked reports whether the metadata has the mark of a broker's unclean restart.
func isMarked(img *image.Image, id int32) bool { return hasMark(img, "restarted", id) }

// hasLeft reports whether the metadata has the mark of a broker that has lately left an ISR.
func hasLeft(img *image.Image, id int32) bool { return hasMark(img, "left", id) }

// hasCrashedMember reports whether the metadata says that a clean candidate of a partition has restarted uncleanly.
func hasCrashedMember(img *image.Image, p *image.Partition) bool {
	return slices.ContainsFunc(cleanCandidates(p), func(id int32) bool { return hasMark(img, "crashed", id) })
}

func hasMark(img *image.Image, kind string, id int32) bool {
	_, marked := markOf(img, kind, id)
	return marked
}

func markOf(img *image.Image, kind string, id int32) (value string, marked bool) {
	return img.Config(image.ConfigBroker, "2147483647", fmt.Sprintf("yakt.balance.policy.recovery.%s.%d", kind, id))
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
		violate(invariant.MarksAreCleared, "broker %d is still marked at %v, although its partitions have healed at %v",
			b.id, w.now, b.markJustifiedAt)
	}
	b.checkMarksOfRecentISR(img)
}

// departureWatch is what a broker's marks of a departure or a crash have last been seen with.
type departureWatch struct {
	// value changes with each departure, and a controller of another term starts its timer again.
	value string
	term  int32
	// justifiedAt is the latest round in which the broker had no such mark, or a reason for one.
	justifiedAt time.Duration
}

// checkMarksOfRecentISR checks that those marks go once a departure is old, unless an outage lasts or may have begun.
func (b *broker) checkMarksOfRecentISR(img *image.Image) {
	w := b.w
	value, _ := markOf(img, "left", b.id)
	isMarked := hasLeft(img, b.id) || hasMark(img, "crashed", b.id)
	isRenewed := value != b.departure.value || img.Epoch() != b.departure.term
	isTroubled := img.NumLeaderlessOfBroker(b.id) > 0 || w.missingBroker() != "" || slices.ContainsFunc(w.brokers, (*broker).isTroubled)
	if !isMarked || isRenewed || isTroubled || w.workingController() == nil {
		b.departure = departureWatch{value: value, term: img.Epoch(), justifiedAt: w.now}
	}
	if calm := w.now - b.departure.justifiedAt; calm > recentSessions*w.pace.session+reactionTime {
		violate(invariant.MarksAreCleared, "broker %d is still marked at %v, after %v without a departure or an outage", b.id, w.now, calm)
	}
}

// isTroubled reports whether a controller may have missed the broker's heartbeats.
func (b *broker) isTroubled() bool {
	return b.w.now < max(b.troubledUntil, b.silentUntil, b.cutUntil) || b.frozen
}

// hasPartitionBelowMinISR reports whether a partition of the broker is below an effective min.insync.replicas of two or more.
func (b *broker) hasPartitionBelowMinISR(img *image.Image) (below bool) {
	img.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		effective := min(b.w.oracle.rulesOf(img, t.Name).minISR, len(p.Replicas))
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
