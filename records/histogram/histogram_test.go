package histogram

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestBucketsAscendWithoutGaps(t *testing.T) {
	for b := range bucketCount - 1 {
		first, next := uint64(lowerBound(b)), uint64(lowerBound(b+1))
		if bucketOf(first) != b || bucketOf(next-1) != b || next <= first {
			t.Errorf("bucket %d has the values from %d to %d", b, first, next-1)
		}
	}
	if bucketOf(math.MaxUint64) != bucketCount-1 {
		t.Error("the largest value is in no bucket")
	}
}

func TestQuantilesAreCloseToTheValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h Histogram
		v := rapid.Int64Range(0, 1<<31).Draw(t, "value")
		h.Observe(v)
		got := h.Values().Quantiles(0.5)[0]
		if math.Abs(got-float64(v)) > float64(v)/15 {
			t.Fatalf("the quantile of %d is %v", v, got)
		}
	})
}

func TestValuesDescribeWhatWasAdded(t *testing.T) {
	var h Histogram
	v := h.Values()
	if !math.IsNaN(v.Mean()) || !math.IsNaN(v.Quantiles(0.5)[0]) || !math.IsNaN(v.Max()) || v.Below(20) != 0 {
		t.Errorf("an empty histogram has the values %+v", v)
	}
	h.ObserveTime(time.Second)
	before := h.Values()
	for i := range int64(100) {
		h.Observe(i % 4)
	}
	h.Observe(-1)
	added := h.Values().Since(before)
	if added.Count != 101 || added.Sum != 150 || added.Below(1) != 51 || added.Below(20) != 101 {
		t.Errorf("the added values are %+v", added)
	}
	if q := added.Quantiles(0, 0.5, 0.99, 1); q[0] != 0 || q[1] != 1 || q[2] != 3 || q[3] != 3 {
		t.Errorf("the quantiles are %v", q)
	}
	if added.Max() != 3 || added.Plus(Zeros(9)).Count != 110 || added.Plus(Zeros(9)).Quantiles(0.4)[0] != 1 {
		t.Errorf("the largest value is %v", added.Max())
	}
	if all := h.Values(); all.Below(19) != 101 || all.Below(20) != 102 {
		t.Errorf("%d of %d values are below 2^19", all.Below(19), all.Count)
	}
}

func BenchmarkObserve(b *testing.B) {
	var h Histogram
	b.ReportAllocs()
	for i := range b.N {
		h.Observe(int64(i))
	}
}
