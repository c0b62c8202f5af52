package sim

import (
	"time"
	"unsafe"

	"yakt/integration/sim/invariant"
)

// clock returns the time of a node. Like time.Now, the result has two readings. The wall clock
// jumps when somebody sets it, and the monotonic one does not.
func (n *node) clock() time.Time { return withMonotonic(epoch.Add(n.w.now+n.skew), n.w.now) }

// withMonotonic adds a monotonic reading to a time. Package time cannot set one reading alone, so
// this writes the fields of a Time. TestWallClockJumpsAlone fails if their layout changes.
func withMonotonic(wall time.Time, monotonic time.Duration) time.Time {
	const secondsFrom1885 = 2_682_288_000 // to 1970
	var t time.Time
	fields := (*struct {
		wall      uint64
		monotonic time.Duration
	})(unsafe.Pointer(&t))
	fields.wall = 1<<63 | uint64(wall.Unix()+secondsFrom1885)<<30 | uint64(wall.Nanosecond())
	fields.monotonic = monotonic
	return t
}

// setClock lets the clock of a node jump: by seconds, hours or weeks, or back to the right time.
func setClock(w *world) {
	n := w.randomNode()
	most := []time.Duration{5 * time.Second, time.Minute, time.Hour, 30 * 24 * time.Hour}[w.rand.IntN(4)]
	skew := w.between(-most, most)
	if n.skew != 0 && w.chance(0.5) {
		skew = 0
	}
	if skew > n.skew {
		w.count("clocks set forward")
	} else {
		w.count("clocks set back")
	}
	n.skew = skew
	w.tracef("node %d: its clock is off by %v", n.id, n.skew)
}

// maxAhead is how far timestamps may stay ahead of the clock. The controller allows ten seconds,
// and each batch may add a millisecond.
const maxAhead = 11 * time.Second

// checkLastTimestamp checks that no wrong time has stayed in the log, after all clocks were set
// right and several batches have followed.
func (w *world) checkLastTimestamp() {
	if ahead := time.UnixMilli(w.oracle.head.Timestamp()).Sub(epoch.Add(w.now)); ahead > maxAhead {
		violate(invariant.TimestampsReturnToTheClock, "the last batch is %v ahead of all clocks, expected at most %v",
			ahead, maxAhead)
	}
}
