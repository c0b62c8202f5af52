package writer

import (
	"fmt"
	"testing"
	"time"

	"yakt/controller/plan"
)

// TestFullBucketsAreForgotten lets a client use many names.
func TestFullBucketsAreForgotten(t *testing.T) {
	b := newMutationBuckets()
	now := time.UnixMilli(1_700_000_000_000)
	b.put(plan.MutationBucket{Key: "debt", Time: now, Full: now.Add(time.Hour)})
	for i := range 10_000 {
		now = now.Add(time.Millisecond)
		b.put(plan.MutationBucket{Key: fmt.Sprint(i), Time: now, Full: now.Add(10 * time.Millisecond)})
	}
	if _, ok := b.byKey["debt"]; !ok || len(b.byKey) > 1000 {
		t.Errorf("%d buckets remain; the one with a debt is among them: %t", len(b.byKey), ok)
	}
}
