package brokerinfo

// This file gives a preview the sizes that have arrived within a few seconds. One hung broker must neither hold the preview
// up, nor hide what the others have said about their disks.

import (
	"context"
	"errors"
	"maps"
	"slices"

	"yakt/records"
)

// SizesSoFar is Sizes for a person, who waits as long as for a Summary. A broker that is slower counts as failed. It ignores q.Wait.
func (c *Collector) SizesSoFar(ctx context.Context, q SizesQuery) *Sizes {
	brokers := c.brokersToAsk(q)
	if len(brokers) == 0 {
		return new(Sizes)
	}

	latest := c.latestCollection()
	for range maxCollections {
		if latest != nil && latest.satisfies(q.Now, q.MaxAge, brokers) {
			break
		}
		latest = c.joinCollection(q, brokers)
		if ended := awaitUntil(ctx, latest.done, latest.readersWaitUntil); !ended {
			return latest.snapshot()
		}
	}
	return latest.sizes
}

// snapshot returns a copy of the answers so far, which later answers do not change.
func (c *collection) snapshot() *Sizes {
	c.mu.Lock()
	defer c.mu.Unlock()

	s := c.sizes
	copied := &Sizes{
		collectedAt: s.collectedAt,
		image:       s.image,
		asked:       s.asked,
		failures:    maps.Clone(s.failures),
		topics:      make(map[records.UUID]*topicSizes, len(s.topics)),
		allDirs:     maps.Clone(s.allDirs),
		usableDirs:  maps.Clone(s.usableDirs),
		lastKnown:   maps.Clone(s.lastKnown),
		lacksDirs:   maps.Clone(s.lacksDirs),
		alterErrors: maps.Clone(s.alterErrors),
	}
	for id, t := range s.topics {
		copied.topics[id] = &topicSizes{id: id, topic: t.topic, copySizes: slices.Clone(t.copySizes), reports: slices.Clone(t.reports), width: t.width}
	}
	for _, broker := range s.asked {
		if !c.answered[broker] {
			copied.failures[broker] = errors.New(noAnswerInTime)
		}
	}
	return copied
}
