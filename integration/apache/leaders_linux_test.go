package apache

// This file measures what clients notice when the leaders return after a rolling restart.

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestLeadersReturnAfterRollingRestart restarts three brokers, each as soon as the previous one is in sync. Both controllers
// have their default settings. It prints the figures.
func TestLeadersReturnAfterRollingRestart(t *testing.T) {
	tier.Soak(t, "leaders")
	t.Run("apache", func(t *testing.T) { measureLeaderReturn(t, sickOptions{apache: true}) })
	t.Run("yakt", func(t *testing.T) { measureLeaderReturn(t, sickOptions{}) })
}

func measureLeaderReturn(t *testing.T, o sickOptions) {
	o.manyPartitions = 1000
	o.broker = []string{"offsets.topic.replication.factor=3"}
	c := startSickCluster(t, o)

	var rejoined time.Time
	for _, b := range c.brokers {
		t.Logf("broker %d stops at %s", b.ID, time.Now().Format(time.TimeOnly))
		if err := stopJVM(b.Process(), sickTimeout); err != nil {
			t.Fatalf("broker %d after SIGTERM: %v", b.ID, err)
		}
		b.Start(t)
		awaitSlowStart(t, b)
		rejoined = time.Now()
		c.awaitInSync(t)
		t.Logf("broker %d is in sync after %.0f s; %d leaders are away", b.ID, time.Since(rejoined).Seconds(), c.leadersAway(t))
	}
	inSync := time.Now()
	began, ended := c.awaitLeaderReturn(t)

	// A broker shows a new leader in its metadata before it acts on it.
	calm := ended.Add(2 * time.Second)
	const period = 5 * time.Second
	harness.Pause(t.Context(), time.Until(calm)+3*period)
	t.Log("retries:", c.writers.takeFigures(t).retries)
	lost := c.checkNothingLost(t)

	t.Logf("the leaders were even %.0f s after the last broker had rejoined; their return took %.1f s",
		ended.Sub(rejoined).Seconds(), ended.Sub(began).Seconds())
	t.Logf("%d of %d records with acks=1 are lost", lost, len(c.writers.acksOne))
	t.Log("during the return:", c.writers.describeLatency(began, calm))
	t.Log("afterwards:", c.writers.describeLatency(calm.Add(period), calm.Add(3*period)))
	for since := time.Duration(0); since < time.Minute; since += period {
		from := inSync.Add(since)
		t.Logf("%v after the last broker was in sync: %s", since, c.writers.describeLatency(from, from.Add(period)))
	}
}

// leadersAway counts the partitions that their preferred leader does not lead.
func (c *sickCluster) leadersAway(t *testing.T) (n int) {
	for _, p := range c.partitions(t) {
		if p.Leader != p.Replicas[0] {
			n++
		}
	}
	return n
}

// awaitLeaderReturn returns the last time at which no further leader had returned, and the first at which all had.
func (c *sickCluster) awaitLeaderReturn(t *testing.T) (began, ended time.Time) {
	began = time.Now()
	atFirst := c.leadersAway(t)
	c.await(t, "the preferred replicas lead", func() error {
		asked := time.Now()
		away := c.leadersAway(t)
		if away >= atFirst {
			began = asked
		}
		if away > 0 {
			return fmt.Errorf("%d leaders are away", away)
		}
		return nil
	})
	return began, time.Now()
}

// describeLatency sums up the records with acks=all that were sent in a period.
func (w *partitionWriters) describeLatency(from, to time.Time) string {
	var latencies []time.Duration
	for _, timing := range w.timings {
		if timing.sent.After(from) && timing.sent.Before(to) {
			latencies = append(latencies, timing.acknowledged.Sub(timing.sent))
		}
	}
	n := len(latencies)
	if n == 0 {
		return "no records"
	}
	slices.Sort(latencies)
	quick, _ := slices.BinarySearch(latencies, time.Second)
	return fmt.Sprintf("p50 %v, p99 %v, at most %v; %d of %d records took a second or more",
		latencies[n/2], latencies[n*99/100], latencies[n-1], n-quick, n)
}
