package writer

import (
	"maps"

	"yakt/controller/plan"
)

// mutationBuckets holds the soft state of the quotas on metadata changes (KIP-599). Only the run
// loop uses it. After a change of the leadership, the new leader starts with full buckets.
type mutationBuckets struct {
	byKey map[string]plan.MutationBucket
	limit int // put removes full buckets when there are so many
}

func newMutationBuckets() mutationBuckets {
	return mutationBuckets{byKey: map[string]plan.MutationBucket{}, limit: 1000}
}

// put replaces a bucket. Clients choose their ids, so put removes the buckets that are full again.
func (b *mutationBuckets) put(bucket plan.MutationBucket) {
	b.byKey[bucket.Key] = bucket
	if len(b.byKey) < b.limit {
		return
	}
	maps.DeleteFunc(b.byKey, func(_ string, old plan.MutationBucket) bool { return !old.Full.After(bucket.Time) })
	b.limit = max(1000, 2*len(b.byKey))
}
