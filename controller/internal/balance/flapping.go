package balance

// This file notices a wait for a steady ISR that will not end by itself. Each change of the ISR starts that wait again, so a
// follower that keeps leaving and rejoining would hold a goal up for ever, while `yakt status` calls it running.

import (
	"maps"
	"time"

	"yakt/controller/image"
)

// maxSettleTimes is the number of waits for a steady ISR after which a partition counts as blocked. The ISR changes once or twice
// when a move or a restart ends.
const maxSettleTimes = 4

const flappingReason = "The partition's ISR keeps changing, so that wait does not end; " +
	"stop the broker that keeps leaving and rejoining it, which `yakt events --type partitions` shows."

// settleWaits has the partitions whose handovers wait for a steady ISR. Unlike a catchUpTarget, an entry outlasts changes of the ISR.
type settleWaits map[image.PartitionKey]settleWait

// settleWait says when a partition was first and last seen to wait.
type settleWait struct{ first, last time.Time }

// note records that a partition waits.
func (w settleWaits) note(at image.PartitionKey, now time.Time) {
	wait, goesOn := w[at]
	if !goesOn {
		wait.first = now
	}
	wait.last = now
	w[at] = wait
}

// forgetEnded drops the partitions that have not waited for some time, as after their goal was undone.
func (w settleWaits) forgetEnded(now time.Time, after time.Duration) {
	maps.DeleteFunc(w, func(_ image.PartitionKey, wait settleWait) bool { return now.Sub(wait.last).Abs() > after })
}

// isFlapping reports whether a partition has waited for much longer than its ISR needs to settle.
func (w settleWaits) isFlapping(at image.PartitionKey, settleTime time.Duration) bool {
	return w[at].last.Sub(w[at].first) > maxSettleTimes*settleTime
}
