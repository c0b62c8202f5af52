// Package histogram counts durations and sizes in buckets, for metrics.
//
// Observe takes a few nanoseconds and allocates nothing, so hot paths can call it. All histograms
// have the same buckets: eight for each power of two. A quantile is therefore wrong by at most 6 %.
package histogram

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

const (
	subBuckets    = 8 // buckets for each power of two
	subBucketBits = 3
	// maxBits is the length of the largest value with a bucket of its own. In microseconds, that is
	// more than an hour.
	maxBits     = 32
	bucketCount = (maxBits - subBucketBits + 1) * subBuckets
)

// Histogram counts values from any goroutine. The zero value is empty.
type Histogram struct {
	counts [bucketCount]atomic.Uint64
	sum    atomic.Uint64
}

// Observe counts a value. It counts a negative one as 0.
func (h *Histogram) Observe(value int64) {
	v := uint64(max(value, 0))
	h.counts[bucketOf(v)].Add(1)
	h.sum.Add(v)
}

// ObserveTime counts a duration in microseconds.
func (h *Histogram) ObserveTime(d time.Duration) { h.Observe(int64(d / time.Microsecond)) }

// bucketOf returns the bucket of a value. Values below 8 have a bucket each.
func bucketOf(v uint64) int {
	n := bits.Len64(v)
	switch {
	case n <= subBucketBits:
		return int(v)
	case n > maxBits:
		return bucketCount - 1
	}
	shift := n - subBucketBits - 1
	return (shift+1)*subBuckets + int(v>>shift)&(subBuckets-1)
}

// lowerBound returns the smallest value of a bucket.
func lowerBound(bucket int) float64 {
	if bucket < subBuckets {
		return float64(bucket)
	}
	shift := bucket/subBuckets - 1
	return float64(uint64(subBuckets+bucket%subBuckets) << shift)
}

// Values returns the values that the histogram has counted so far.
func (h *Histogram) Values() Values {
	v := Values{counts: make([]uint64, bucketCount), Sum: h.sum.Load()}
	for i := range h.counts {
		v.counts[i] = h.counts[i].Load()
		v.Count += v.counts[i]
	}
	return v
}

// Values is the content of a histogram at one moment. It is immutable. The zero value is empty.
type Values struct {
	Count  uint64
	Sum    uint64
	counts []uint64 // by bucket
}

// Since returns the values that were added after an earlier content of the same histogram.
func (v Values) Since(earlier Values) Values {
	if earlier.Count == 0 {
		return v
	}
	added := Values{Count: v.Count - earlier.Count, Sum: v.Sum - earlier.Sum, counts: make([]uint64, bucketCount)}
	for i := range added.counts {
		added.counts[i] = v.counts[i] - earlier.counts[i]
	}
	return added
}

// Plus returns the values of two histograms together.
func (v Values) Plus(other Values) Values {
	sum := Values{Count: v.Count + other.Count, Sum: v.Sum + other.Sum, counts: make([]uint64, bucketCount)}
	copy(sum.counts, v.counts)
	for i, n := range other.counts {
		sum.counts[i] += n
	}
	return sum
}

// Zeros returns the content of a histogram that has counted n zeros.
func Zeros(n uint64) Values {
	v := Values{Count: n, counts: make([]uint64, bucketCount)}
	v.counts[0] = n
	return v
}

// Max returns an upper bound of the largest value, or NaN if there is none.
func (v Values) Max() float64 {
	for b := len(v.counts) - 1; b >= 0; b-- {
		if v.counts[b] > 0 {
			return lowerBound(b+1) - 1
		}
	}
	return math.NaN()
}

// Mean returns the mean of the values, or NaN if there is none.
func (v Values) Mean() float64 {
	if v.Count == 0 {
		return math.NaN()
	}
	return float64(v.Sum) / float64(v.Count)
}

// Quantiles returns the value at each rank, or NaN if there is no value. The ranks ascend from 0
// to 1.
func (v Values) Quantiles(ranks ...float64) []float64 {
	all := make([]float64, len(ranks))
	below, bucket := uint64(0), 0
	for i, rank := range ranks {
		if v.Count == 0 {
			all[i] = math.NaN()
			continue
		}
		nth := max(uint64(math.Ceil(rank*float64(v.Count))), 1)
		for below+v.counts[bucket] < nth {
			below += v.counts[bucket]
			bucket++
		}
		all[i] = lowerBound(bucket)
		if bucket >= subBuckets { // the middle of a wider bucket
			all[i] = (all[i] + lowerBound(bucket+1)) / 2
		}
	}
	return all
}

// Below returns the number of values less than 2^power.
func (v Values) Below(power int) uint64 {
	if v.Count == 0 {
		return 0
	}
	n := uint64(0)
	for _, c := range v.counts[:bucketOf(1<<power)] {
		n += c
	}
	return n
}
