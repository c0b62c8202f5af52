// Package histogram counts durations and sizes in buckets, for metrics.
//
// Observe takes a few nanoseconds and allocates nothing, so hot paths can call it. All histograms
// have the same buckets: eight for each power of two. A quantile is therefore wrong by at most 6 %.
package histogram

// The buckets form rows of eight. Each row after the first one covers the values from one power of two to the next:
//
//	row  buckets   values    values in each bucket
//	0     0 …  7    0 …  7   1
//	1     8 … 15    8 … 15   1
//	2    16 … 23   16 … 31   2
//	3    24 … 31   32 … 63   4
//
// So the position of a value's highest bit selects the row, and its next three bits select the "sub-bucket" in it.

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

const (
	// subBuckets is the number of buckets for each power of two.
	subBuckets = 8
	// subBucketBits is the number of bits that select one of those buckets.
	subBucketBits = 3
	// maxBits is the length in bits of the largest value that the buckets cover. In microseconds, that is more than
	// an hour. All larger values count in the last bucket.
	maxBits = 32
	// bucketCount is the number of all buckets: one row for the values of up to subBucketBits bits, and one for each
	// greater length.
	bucketCount = (maxBits - subBucketBits + 1) * subBuckets
)

// Histogram counts values from any goroutine. The zero value is empty.
type Histogram struct {
	// counts has the number of values in each bucket.
	counts [bucketCount]atomic.Uint64
	// sum is the sum of all values.
	sum atomic.Uint64
}

// Observe counts a value. It counts a negative one as 0.
func (h *Histogram) Observe(value int64) {
	counted := uint64(max(value, 0))
	h.counts[bucketOf(counted)].Add(1)
	h.sum.Add(counted)
}

// ObserveTime counts a duration in microseconds.
func (h *Histogram) ObserveTime(d time.Duration) { h.Observe(int64(d / time.Microsecond)) }

// bucketOf returns the bucket of a value. Values below 8 have a bucket each.
func bucketOf(value uint64) int {
	length := bits.Len64(value)
	switch {
	case length <= subBucketBits:
		return int(value)
	case length > maxBits:
		return bucketCount - 1
	}

	// A bucket depends only on the value's highest bit and the three after it. Row 1 drops no bits, row 2 drops one,
	// and so on. The first term below is the start of the row, and the second one is the sub-bucket.
	droppedBits := length - subBucketBits - 1
	return (droppedBits+1)*subBuckets + (int(value>>droppedBits) & (subBuckets - 1))
}

// lowerBound returns the smallest value of a bucket. It is the inverse of bucketOf.
func lowerBound(bucket int) float64 {
	if bucket < subBuckets {
		return float64(bucket)
	}

	row := bucket / subBuckets
	subBucket := bucket % subBuckets
	leadingBits := uint64(subBuckets + subBucket) // These are the value's highest bit and the three after it.
	droppedBits := row - 1
	return float64(leadingBits << droppedBits)
}

// Values returns the values that the histogram has counted so far. It takes no lock, so a value that is being
// observed meanwhile can be in only one of Count and Sum.
func (h *Histogram) Values() Values {
	v := Values{counts: make([]uint64, bucketCount), Sum: h.sum.Load()}
	for bucket := range h.counts {
		v.counts[bucket] = h.counts[bucket].Load()
		v.Count += v.counts[bucket]
	}
	return v
}

// Values is the content of a histogram at one moment. It is immutable. The zero value is empty.
type Values struct {
	// Count is the number of values.
	Count uint64
	// Sum is the sum of the values.
	Sum uint64
	// counts has the number of values in each bucket. It can be nil if Count is 0.
	counts []uint64
}

// Since returns the values that were added after an earlier content of the same histogram.
func (v Values) Since(earlier Values) Values {
	if earlier.Count == 0 {
		return v
	}

	added := Values{
		Count:  v.Count - earlier.Count,
		Sum:    v.Sum - earlier.Sum,
		counts: make([]uint64, bucketCount),
	}
	for bucket := range added.counts {
		added.counts[bucket] = v.counts[bucket] - earlier.counts[bucket]
	}
	return added
}

// Plus returns the values of two histograms together.
func (v Values) Plus(other Values) Values {
	both := Values{
		Count:  v.Count + other.Count,
		Sum:    v.Sum + other.Sum,
		counts: make([]uint64, bucketCount),
	}
	copy(both.counts, v.counts)
	for bucket, count := range other.counts {
		both.counts[bucket] += count
	}
	return both
}

// Zeros returns the content of a histogram that has counted n zeros.
func Zeros(n uint64) Values {
	v := Values{Count: n, counts: make([]uint64, bucketCount)}
	v.counts[0] = n
	return v
}

// Max returns an upper bound of the largest value, or NaN if there is none. The bound is the end of that value's
// bucket, so it is never above 2³² - 1, even for a larger value.
func (v Values) Max() float64 {
	for bucket := len(v.counts) - 1; bucket >= 0; bucket-- {
		if v.counts[bucket] > 0 {
			return lowerBound(bucket+1) - 1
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
	quantiles := make([]float64, len(ranks))
	if v.Count == 0 {
		for i := range quantiles {
			quantiles[i] = math.NaN()
		}
		return quantiles
	}

	// Since the ranks ascend, each search continues at the bucket where the previous one has ended.
	bucket := 0
	var inEarlierBuckets uint64
	for i, rank := range ranks {
		// The quantile is the nth smallest value, counted from 1. Rank 0 means the smallest one.
		nth := uint64(math.Ceil(rank * float64(v.Count)))
		nth = max(nth, 1)

		for inEarlierBuckets+v.counts[bucket] < nth {
			inEarlierBuckets += v.counts[bucket]
			bucket++
		}
		quantiles[i] = estimate(bucket)
	}
	return quantiles
}

// estimate returns the number that stands for all values in a bucket. In the first row that is the bucket's only
// value. In all others it is the middle between the bucket's lower bound and that of the next one.
func estimate(bucket int) float64 {
	if bucket < subBuckets {
		return lowerBound(bucket)
	}
	return (lowerBound(bucket) + lowerBound(bucket+1)) / 2
}

// Below returns the number of values less than 2^power. That is exact for each power below 32, because a bucket
// begins there.
func (v Values) Below(power int) uint64 {
	if v.Count == 0 {
		return 0
	}

	firstExcluded := bucketOf(1 << power)
	var below uint64
	for _, count := range v.counts[:firstExcluded] {
		below += count
	}
	return below
}
