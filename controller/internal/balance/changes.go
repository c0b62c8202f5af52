package balance

import (
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// changes has what this active controller has seen happen to partitions. That is the only evidence when
// brokers cannot be asked. Any goroutine may use it.
//
// After a change of its ISR, a partition is doubtful: a member may be far behind. Its leader removes a
// follower that has not caught up for replica.lag.time.max.ms, and checks that twice in this time.
type changes struct {
	wait  time.Duration
	began time.Time // this term

	mu        sync.Mutex
	inherited *image.Image // whose partitions have an unknown past; nil after the first wait
	// When each doubtful partition has last changed. newer replaces older after each wait.
	newer, older map[goals.Partition]time.Time
	turned       time.Time
}

// Note tells the balancer the records that follow an image. reported marks those of a partition's leader.
func (b *Balancer) Note(before Cluster, recs []records.Record, reported bool) {
	c := &b.changes
	c.mu.Lock()
	defer c.mu.Unlock()
	if before.Now.Sub(c.turned) >= c.wait {
		c.newer, c.older, c.turned, c.inherited = nil, c.newer, before.Now, nil
	}
	for _, record := range recs {
		r, ok := record.(*records.PartitionChange)
		if !ok {
			continue
		}
		at := goals.Partition{Topic: r.TopicID, ID: r.PartitionID}
		if reported && !before.endsSoundly(at, r) || c.left(at, before.Now) > 0 {
			goals.Put(&c.newer, at, before.Now)
		}
	}
}

// endsSoundly reports whether a record ends a reassignment during which the high watermark could move.
func (c *Cluster) endsSoundly(at goals.Partition, r *records.PartitionChange) bool {
	if r.AddingReplicas == nil {
		return false
	}
	t, p := c.partition(at)
	if p == nil {
		return false
	}
	old := without(p.Replicas, p.Adding...)
	return len(without(old, p.ISR...)) == 0 && len(old) >= c.minISR(t, old...)
}

// doubt notes that a member of an ISR is behind.
func (c *changes) doubt(at goals.Partition, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	goals.Put(&c.newer, at, now)
}

// settles returns how long a partition has to stay unchanged until its ISR can be trusted.
func (c *changes) settles(at goals.Partition, now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.left(at, now)
}

func (c *changes) left(at goals.Partition, now time.Time) time.Duration {
	changed, doubtful := c.newer[at]
	if !doubtful {
		changed, doubtful = c.older[at]
	}
	if !doubtful && c.inherited != nil {
		changed = c.began
		if t, ok := c.inherited.Topic(at.Topic); ok {
			p, _ := t.Partition(at.ID)
			doubtful = p.PartitionEpoch > 0
		}
	}
	if !doubtful {
		return 0
	}
	return max(changed.Add(c.wait).Sub(now), 0)
}
