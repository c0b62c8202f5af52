package writer

import (
	"maps"

	"yakt/controller/plan"
)

// minPruneAt is the number of buckets below which none is removed.
const minPruneAt = 1000

// mutationBuckets holds the token buckets of the quotas on metadata changes (KIP-599). Plans read them, and
// return the new state of the one that they have used. A missing bucket counts as full.
//
// They are soft state, which is not in the log: after a change of the leadership, the new leader starts
// with full buckets. Only the run loop uses them.
type mutationBuckets struct {
	byKey map[string]plan.MutationBucket
	// pruneAt is the number of buckets at which put next removes the full ones.
	pruneAt int
}

func newMutationBuckets() mutationBuckets {
	return mutationBuckets{byKey: map[string]plan.MutationBucket{}, pruneAt: minPruneAt}
}

// put stores the new state of a bucket. Clients choose their ids, and could fill the memory with buckets.
// So from time to time it removes those that are full again.
func (b *mutationBuckets) put(bucket plan.MutationBucket) {
	b.byKey[bucket.Key] = bucket
	if len(b.byKey) < b.pruneAt {
		return
	}

	now := bucket.Time
	maps.DeleteFunc(b.byKey, func(_ string, old plan.MutationBucket) bool { return !old.Full.After(now) })

	// The next pass waits until the buckets have doubled, so that a put costs little on average.
	b.pruneAt = max(minPruneAt, 2*len(b.byKey))
}
