package brokerinfo

// This file has what the brokers' configs say about min.insync.replicas.
//
// Package minisr needs the static value. It applies unless the metadata has one for the topic, the broker or the cluster, and
// only a cluster with ELR (KIP-966) always has the last. The request needs a permission that DescribeLogDirs does not, so a
// refusal is no failure of the sizes.
//
// The health checks need the applied value. Elections rely on the stored one, so they can lose acknowledged records if a
// leader has accepted those with fewer replicas in sync.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/report"
)

const (
	// settleTime is how long a broker may take to apply a new stored value, or to open its port, before that is reported.
	settleTime = 10 * time.Second
	// refreshInterval is the time between two requests to a broker that applies the stored value.
	refreshInterval = time.Minute
	// recheckInterval replaces it while the broker's latest answer differs from a stored value.
	recheckInterval = 5 * time.Second
)

var errNoMinISR = errors.New("the broker's response has no valid " + configs.MinISR)

// storedMinISR is the value that the metadata sets for a broker, or 0, and since when this controller knows it.
type storedMinISR struct {
	value int
	since time.Time
}

// Observe records when the stored min.insync.replicas changes, and forgets the processes that are no longer registered.
// Standbys call it too, so that a failover does not give the brokers another settleTime.
func (c *ConfigCache) Observe(img *image.Image, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	maps.DeleteFunc(c.entries, func(p process, _ *configsEntry) bool {
		b, registered := img.Broker(p.id)
		return !registered || b.Epoch != p.epoch
	})

	earlier := c.stored
	c.stored = make(map[int32]storedMinISR, img.NumBrokers())
	for b := range img.Brokers() {
		stored := earlier[b.ID]
		if value := minisr.OfBroker(img, b.ID); value != stored.value {
			stored = storedMinISR{value: value, since: now}
		}
		c.stored[b.ID] = stored
	}
}

// Refresh asks the active brokers whose answers are missing or old. It does not wait.
func (c *ConfigCache) Refresh(img *image.Image, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for b := range img.Brokers() {
		stored := c.stored[b.ID].value
		if !b.Active() || b.Manual() {
			continue
		}

		e := c.entryOf(b)
		e.recordDifferences(img, b.ID, now)
		switch latest := e.configs; {
		case len(e.differingSince) > 0 || (latest != nil && latest.appliesLessThan(stored)):
			c.askIfOlder(b, now, recheckInterval)
		case latest == nil || !c.ReadsOnce:
			c.askIfOlder(b, now, refreshInterval)
		}
	}
}

// appliesLessThan reports whether the broker is known to apply a lower min.insync.replicas than a given one.
func (c *Configs) appliesLessThan(minISR int) bool {
	return c.AppliedMinISR > 0 && c.AppliedMinISR < minISR
}

// MinISRs compares the stored min.insync.replicas with the configs of each broker that has been asked.
func (c *ConfigCache) MinISRs(img *image.Image) map[int32]report.BrokerMinISR {
	c.mu.Lock()
	defer c.mu.Unlock()

	all := map[int32]report.BrokerMinISR{}
	for b := range img.Brokers() {
		e := c.entries[process{b.ID, b.Epoch}]
		if e == nil {
			continue
		}

		result := report.BrokerMinISR{Stored: minisr.OfBroker(img, b.ID)}
		if e.configs != nil {
			result.Static = e.configs.StaticMinISR
			result.Applied = e.configs.AppliedMinISR
		}

		// Only an active broker can lead, and no value is lower than 1.
		if b.Active() && result.Stored > 1 {
			if err := e.lastingError(); err != nil {
				result.Unreadable = err.Error()
			} else {
				result.TooLow = e.provesLowerValue(result.Stored, c.stored[b.ID])
			}
		}
		all[b.ID] = result
	}
	return all
}

// lastingError says why the applied value is unknown, or returns nil. A short series of failures does not count.
func (e *configsEntry) lastingError() error {
	if e.keepsFailing() {
		return e.err
	}
	if e.configs != nil && e.configs.AppliedMinISR == 0 {
		return errNoMinISR
	}
	return nil
}

// keepsFailing reports whether the requests have failed for longer than a broker needs to open its port.
func (e *configsEntry) keepsFailing() bool {
	return e.err != nil && e.askedAt.Sub(e.failingSince) >= settleTime
}

// provesLowerValue reports whether the broker applies less than the stored value, although it has had time to apply that.
func (e *configsEntry) provesLowerValue(stored int, observed storedMinISR) bool {
	if e.configs == nil || observed.value != stored {
		return false
	}
	return e.configs.appliesLessThan(stored) && e.readAt.Sub(observed.since) >= settleTime
}

// awaitStaticMinISR waits for the configs of a broker that has not reported them, unless the metadata overrides all files.
func (c *ConfigCache) awaitStaticMinISR(ctx context.Context, img *image.Image, b *image.Broker, now time.Time) {
	if minisr.OfCluster(img) == 0 {
		_, _ = c.fetch(ctx, b, now) // The cache keeps the answer or the error.
	}
}

// KnownStaticMinISR returns the min.insync.replicas in the file of a broker, or 0 if it has not told that. It does not ask.
func (c *ConfigCache) KnownStaticMinISR(img *image.Image, broker int32) int {
	if answer, _ := c.latestOutcome(img, broker); answer != nil {
		return answer.StaticMinISR
	}
	return 0
}

// MinISRInFile is a plan.MinISRInFile. It does not ask. A broker that can lead, but keeps failing to tell its configs, counts as
// one that sets no value: its file may demand more replicas than the others', and waiting would not reveal that.
func (c *ConfigCache) MinISRInFile(b *image.Broker) (value int, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	e := c.entries[process{b.ID, b.Epoch}]
	switch {
	case e == nil:
		return 0, false
	case e.configs == nil:
		return 0, b.Active() && e.keepsFailing()
	}
	return e.configs.ExplicitMinISR, true
}

// WhyNoMinISR says why KnownStaticMinISR returns 0, as a part of a sentence.
func (c *ConfigCache) WhyNoMinISR(img *image.Image, broker int32) string {
	answer, err := c.latestOutcome(img, broker)
	if answer != nil && answer.StaticMinISR == 0 {
		err = errNoMinISR
	}
	if err != nil {
		return fmt.Sprintf("that config cannot be fetched from broker %d (%v)", broker, err)
	}
	return fmt.Sprintf("that config has not been fetched from broker %d yet", broker)
}

// latestOutcome returns the latest answer of a broker's registered process, and the error of its latest request. Both may be nil.
func (c *ConfigCache) latestOutcome(img *image.Image, broker int32) (*Configs, error) {
	b, registered := img.Broker(broker)
	if !registered {
		return nil, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[process{b.ID, b.Epoch}]; e != nil {
		return e.configs, e.err
	}
	return nil, nil
}
