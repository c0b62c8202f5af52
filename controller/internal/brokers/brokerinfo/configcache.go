package brokerinfo

// This file has the one cache of the brokers' configs. Clients get the defaults of topics and groups from it, the balancer
// the static min.insync.replicas, and the health checks the value that each broker applies.

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
)

const (
	// clientWait is how long clients wait for the answer of a broker. Its first one may take a second.
	clientWait = 1500 * time.Millisecond
	// firstConfigsBackoff is the pause after the first failure. It is short, because a broker opens its port a moment after
	// it is unfenced. It doubles up to maxConfigsBackoff, because each refusal may be a line in the broker's log.
	firstConfigsBackoff = 300 * time.Millisecond
	maxConfigsBackoff   = 5 * time.Minute
)

// ConfigCache has the latest configs of each registered broker. Any goroutine may use it.
type ConfigCache struct {
	// ReadsOnce keeps the first answer of each process, unless it shows a fault. It must be set before the first use.
	ReadsOnce bool
	// Reachability is that of the Collector. It may be nil.
	Reachability func(*image.Broker) Reachability
	// Scheduler is nil outside a simulation.
	Scheduler scheduler.Scheduler

	// ask sends one request. With nil, no configs are ever known.
	ask    func(ctx context.Context, b *image.Broker) (Configs, error)
	logger *slog.Logger
	// ctx ends all requests. They outlast the client that has caused them, since a late answer serves later clients.
	ctx    context.Context
	cancel context.CancelFunc

	// mu guards the fields below, and all entries.
	mu      sync.Mutex
	entries map[process]*configsEntry
	// stored has the min.insync.replicas that the metadata sets for each broker, as of the last call of Observe.
	stored map[int32]storedMinISR
	// changed is signalled whenever a request ends or becomes slow.
	changed scheduler.Cond
	// warned says that the log has a warning about missing defaults which no success has followed.
	warned bool
}

// process identifies one run of a broker. The next run may have another properties file.
type process struct {
	id    int32
	epoch int64
}

// configsEntry is what the cache knows about one process.
type configsEntry struct {
	// configs is the latest answer, or nil. It stays when later requests fail.
	configs *Configs
	// readAt is when the request for that answer was sent.
	readAt time.Time
	// differingSince says since when that answer, or an earlier one, has had another value than each of some stored configs.
	differingSince map[storedConfig]time.Time

	// askedAt is when the latest request was sent, and asking says that it is still in flight.
	askedAt time.Time
	asking  bool
	// slow says that the broker has taken longer than clientWait. Clients do not wait for it until it is quick again.
	slow bool

	// err is the error of the latest request that has ended, or nil.
	err error
	// failures counts the errors in a row, and failingSince is when the first of those requests was sent.
	failures     int
	failingSince time.Time
}

// NewConfigCache returns an empty cache. ask may be nil.
func NewConfigCache(ask func(context.Context, *image.Broker) (Configs, error), logger *slog.Logger) *ConfigCache {
	ctx, cancel := context.WithCancel(context.Background())
	return &ConfigCache{
		ask:     ask,
		logger:  logger,
		ctx:     ctx,
		cancel:  cancel,
		entries: map[process]*configsEntry{},
	}
}

// Close cancels the requests in flight.
func (c *ConfigCache) Close() { c.cancel() }

// Defaults returns the id of a real broker, and its Configs.Static. It returns false if no broker has answered, after at
// most clientWait. The caller must not change the map.
func (c *ConfigCache) Defaults(ctx context.Context, img *image.Image, now time.Time) (broker int32, static map[string]string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// All brokers are asked at once, so that one which hangs delays nobody.
	if c.findBroker(img, isUnfencedWithConfigs) == nil {
		for b := range img.Brokers() {
			if !b.Manual() && !b.Fenced {
				c.askIfMissing(b, now)
			}
		}
	}
	for ctx.Err() == nil && c.findBroker(img, isUnfencedWithConfigs) == nil && c.findBroker(img, mayAnswerSoon) != nil {
		c.changed.Wait(ctx, c.tasks(), &c.mu)
	}

	source := c.findBroker(img, isUnfencedWithConfigs)
	if source == nil {
		// The answer of a broker that has stopped was true for all records so far.
		source = c.findBroker(img, hasConfigs)
	}
	if source == nil {
		c.warnOfMissingDefaults(img)
		return 0, nil, false
	}
	c.warned = false
	return source.ID, c.entryOf(source).configs.Static, true
}

func hasConfigs(_ *image.Broker, e *configsEntry) bool { return e.configs != nil }

func isUnfencedWithConfigs(b *image.Broker, e *configsEntry) bool {
	return !b.Fenced && e.configs != nil
}

func mayAnswerSoon(_ *image.Broker, e *configsEntry) bool { return e.asking && !e.slow }

func hasFailed(_ *image.Broker, e *configsEntry) bool { return e.err != nil }

// findBroker returns the first broker whose entry meets a condition, or nil. The caller holds mu.
func (c *ConfigCache) findBroker(img *image.Image, condition func(*image.Broker, *configsEntry) bool) *image.Broker {
	for b := range img.Brokers() {
		if e := c.entries[process{b.ID, b.Epoch}]; e != nil && condition(b, e) {
			return b
		}
	}
	return nil
}

// warnOfMissingDefaults logs once why clients get no defaults. The caller holds mu.
func (c *ConfigCache) warnOfMissingDefaults(img *image.Image) {
	b := c.findBroker(img, hasFailed)
	if b == nil || c.warned {
		return
	}
	c.warned = true
	c.logger.Warn("cannot fetch the brokers' default configs, so DescribeConfigs on this node returns only dynamic configs",
		"broker", b.ID, "err", c.entryOf(b).err)
}

// fetch returns the configs of a broker, and waits for them if this process has not answered yet. During the back-off
// after a failure, it returns that failure.
func (c *ConfigCache) fetch(ctx context.Context, b *image.Broker, now time.Time) (Configs, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.askIfMissing(b, now)
	e := c.entryOf(b)
	for e.configs == nil && e.asking {
		if err := ctx.Err(); err != nil {
			return Configs{}, err
		}
		c.changed.Wait(ctx, c.tasks(), &c.mu)
	}

	if e.configs == nil {
		return Configs{}, e.err
	}
	return *e.configs, nil
}

func (c *ConfigCache) tasks() scheduler.Scheduler { return scheduler.OrReal(c.Scheduler) }

// entryOf returns the entry of a broker's process, and creates it if necessary. The caller holds mu.
func (c *ConfigCache) entryOf(b *image.Broker) *configsEntry {
	key := process{b.ID, b.Epoch}
	if c.entries[key] == nil {
		c.entries[key] = new(configsEntry)
	}
	return c.entries[key]
}

// askIfMissing asks a broker that has not answered yet. The caller holds mu.
func (c *ConfigCache) askIfMissing(b *image.Broker, now time.Time) {
	if c.entryOf(b).configs == nil {
		c.askIfOlder(b, now, 0)
	}
}

// askIfOlder sends a request in the background if the last one is at least maxAge old. After a failure, the back-off
// replaces maxAge. The caller holds mu.
func (c *ConfigCache) askIfOlder(b *image.Broker, now time.Time, maxAge time.Duration) {
	e := c.entryOf(b)
	if e.failures > 0 {
		maxAge = min(firstConfigsBackoff<<min(e.failures-1, maxDoublings), maxConfigsBackoff)
	}
	if e.asking || now.Sub(e.askedAt).Abs() < maxAge {
		return
	}

	e.asking = true
	e.askedAt = now
	c.tasks().Go(func() { c.request(b, e) })
}

// request asks a broker, and stores the outcome in its entry.
func (c *ConfigCache) request(b *image.Broker, e *configsEntry) {
	timeout := describeTimeout
	if c.Reachability != nil {
		timeout += c.Reachability(b).Allowance()
	}
	ctx, cancel := c.tasks().WithTimeout(c.ctx, timeout)
	defer cancel()

	stopTimer := c.tasks().AfterFunc(clientWait, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.slow = true
		c.changed.Broadcast()
	})
	configs, err := c.ask(ctx, b)
	wasQuick := stopTimer()

	c.mu.Lock()
	defer c.mu.Unlock()
	e.asking = false
	e.slow = !wasQuick
	e.err = err
	if err == nil {
		e.configs = &configs
		e.readAt = e.askedAt
		e.failures = 0
	} else {
		if e.failures == 0 {
			e.failingSince = e.askedAt
		}
		e.failures++
	}
	c.changed.Broadcast()
}
