package metrics

import (
	"testing"
	"time"
)

// scrapes returns the ages of the samples that rates and quantiles compare with, after scrapes at
// an interval.
func scrapes(interval time.Duration, n int) (rates, quantiles time.Duration, kept int) {
	now := time.Unix(1, 0)
	e := &exporter{samples: []sample{{at: now}}}
	for range n {
		now = now.Add(interval)
		rates = now.Sub(e.baseline(now, sampleInterval).at)
		quantiles = now.Sub(e.baseline(now, quantileWindow).at)
		e.keep(sample{at: now})
	}
	return rates, quantiles, len(e.samples)
}

func TestRatesCoverTheTimeSinceTheLastScrape(t *testing.T) {
	for _, test := range []struct {
		interval, rates, quantiles time.Duration
	}{
		{time.Second, 40 * time.Second, 5*time.Minute + 10*time.Second},
		{15 * time.Second, 30 * time.Second, 5 * time.Minute},
		{time.Minute, time.Minute, 5 * time.Minute},
		{10 * time.Minute, 10 * time.Minute, 10 * time.Minute},
	} {
		rates, quantiles, kept := scrapes(test.interval, 1000)
		if rates != test.rates || quantiles != test.quantiles || kept > 12 {
			t.Errorf("scrapes each %v: rates over %v, quantiles over %v, %d samples", test.interval, rates, quantiles,
				kept)
		}
	}
	if rates, quantiles, _ := scrapes(time.Second, 5); rates != 5*time.Second || quantiles != rates {
		t.Errorf("after five seconds: rates over %v, quantiles over %v", rates, quantiles)
	}
}
