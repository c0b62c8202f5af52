package balance

// This file notices that the local moves of a broker do not end. A broker reports no error for a copy that has failed. It also copies
// one partition after the other into each directory, so only all of its moves together show a standstill.

import (
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
)

// localPace is what the listings have shown about the local moves of one broker.
type localPace struct {
	// lowestLags has the fewest offsets that the copy of each move has lacked.
	lowestLags map[image.PartitionKey]int64
	// advancedAt is when a copy last came closer to its replica, or a move began or ended.
	advancedAt time.Time
	// copiedBytes is the size of all copies, and grewAt is when that last changed.
	copiedBytes int64
	grewAt      time.Time
}

// observe records the latest listing of a broker. moves has the stored ones of all brokers.
func (p *localPace) observe(b *localBroker, moves map[image.PartitionKey]stored.LocalMove, now time.Time) {
	const notBegun = 1 << 62

	lags := map[image.PartitionKey]int64{}
	var copiedBytes int64
	hasAdvanced := b.whyUnlisted != "" // The time without an answer is a wait for the broker, and no standstill.
	for at, m := range moves {
		if m.Broker != b.id {
			continue
		}
		lag := int64(notBegun)
		if future, path := b.listing.FutureOf(at, b.id); path != "" {
			lag = future.OffsetLag
			copiedBytes += future.Size
		}

		lowest, isKnown := p.lowestLags[at]
		if !isKnown || lag < lowest || b.whyUnlisted != "" {
			lowest = lag
			hasAdvanced = true
		}
		lags[at] = lowest
	}

	if hasAdvanced || len(lags) != len(p.lowestLags) {
		p.advancedAt = now
	}
	if copiedBytes != p.copiedBytes {
		p.grewAt = now
	}
	p.lowestLags, p.copiedBytes = lags, copiedBytes
}

// whyStalled says why the moves have not come closer to their end for standstillTimeout, or returns "" if they have.
func (p *localPace) whyStalled(broker int32, now time.Time) string {
	switch {
	case !hasPassed(standstillTimeout, p.advancedAt, now):
		return ""
	case !hasPassed(standstillTimeout, p.grewAt, now):
		return fmt.Sprintf("Broker %d copies between its disks more slowly than producers write; "+
			"raise the throttle with `yakt goals --rate RATE`.", broker)
	}
	return fmt.Sprintf("Broker %d has stopped copying between its disks; see its log. A restart resumes the copy.", broker)
}

// hasPassed reports whether two times are at least d apart, so a clock that is set back far ends a wait too.
func hasPassed(d time.Duration, since, now time.Time) bool { return now.Sub(since).Abs() >= d }
