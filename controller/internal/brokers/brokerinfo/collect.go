package brokerinfo

// This file builds a Sizes from the answers of all live brokers. Each broker lists all its replicas for that, so only
// one collection runs at a time, and all callers share its result for as long as it is recent enough for them.

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
)

// maxCollections is the number of collections that one caller waits for. It takes two, because one that has begun
// before the call may lack a broker.
const maxCollections = 2

// SizesQuery says which sizes a caller needs.
type SizesQuery struct {
	Image *image.Image
	Now   time.Time
	// Live reports whether a broker is worth asking.
	Live func(broker int32) bool
	// MaxAge is the age from which on the brokers are asked again.
	MaxAge time.Duration
	// Wait says that the caller waits for their answers. Otherwise it gets the old sizes, and a later call the new ones.
	Wait bool
	// SlowGrace is how much older the sizes may be, rather than that the caller waits for a slow broker.
	SlowGrace time.Duration
}

// collection is one round of requests to the brokers.
type collection struct {
	// done is closed when it has ended. From then on, sizes is immutable.
	done chan struct{}
	// readersWaitUntil is when Summary goes on with the answers so far.
	readersWaitUntil time.Time
	// recentImages has the metadata from shortly before its start.
	recentImages []observedImage
	// scope is nil for a collection of everything.
	scope *scope

	// mu guards the fields below, and the answers in sizes.
	mu    sync.Mutex
	sizes *Sizes
	// answered has the brokers whose request has ended, even with an error.
	answered map[int32]bool
	// summarized caches the result of summary. It is nil until that is needed, and after each further answer.
	summarized *report.Sizes
}

// Sizes returns the latest sizes, which are never nil. If they are too old or from other brokers than are live now,
// it asks the brokers again.
func (c *Collector) Sizes(q SizesQuery) *Sizes {
	brokers := c.brokersToAsk(q)
	if len(brokers) == 0 {
		return new(Sizes)
	}
	isSlow := func(id int32) bool { return c.ReachabilityIn(q.Image, id).Allowance() > 0 }
	hasGrace := q.SlowGrace > 0 && slices.ContainsFunc(brokers, isSlow)

	c.mu.Lock()
	defer c.mu.Unlock()
	for range maxCollections {
		if c.latest != nil && c.latest.satisfies(q.Now, q.MaxAge, brokers) {
			break
		}
		if c.collecting == nil {
			c.startCollection(q.Image, q.Now, brokers)
		}
		olderWillDo := hasGrace && c.latest != nil && c.latest.satisfies(q.Now, q.MaxAge+q.SlowGrace, brokers)
		if !q.Wait || olderWillDo {
			break
		}
		c.awaitCollection()
	}

	if c.latest == nil {
		return new(Sizes)
	}
	return c.latest.sizes
}

// brokersToAsk returns the live brokers. One that a person has registered over HTTP has no process to ask.
func (c *Collector) brokersToAsk(q SizesQuery) (brokers []int32) {
	for b := range q.Image.Brokers() {
		if !b.Manual() && q.Live(b.ID) {
			brokers = append(brokers, b.ID)
		}
	}
	return brokers
}

// satisfies reports whether the sizes are recent enough, and from these brokers.
func (c *collection) satisfies(now time.Time, maxAge time.Duration, brokers []int32) bool {
	age := now.Sub(c.sizes.collectedAt).Abs()
	return age < maxAge && slices.Equal(c.sizes.asked, brokers)
}

// startCollection begins to ask some brokers. The caller holds mu. It is released meanwhile, because the Runner may
// run the whole collection on this goroutine.
func (c *Collector) startCollection(img *image.Image, now time.Time, brokers []int32) *collection {
	earlier := c.latest
	started := c.newCollection(img, now, brokers, earlier)
	c.collecting = started // After a panic above, nobody may wait for a collection that never runs.

	c.mu.Unlock()
	defer c.mu.Lock()
	c.Runner.Go(func() { c.collect(started, earlier) })
	return started
}

// newCollection returns a collection that has not asked its brokers yet. earlier has ended, or is nil. The caller holds mu.
func (c *Collector) newCollection(img *image.Image, now time.Time, brokers []int32, earlier *collection) *collection {
	created := &collection{
		done:             make(chan struct{}),
		readersWaitUntil: time.Now().Add(readerWait),
		recentImages:     c.imagesBefore(now),
		answered:         map[int32]bool{},
		sizes:            newSizes(img, now, brokers),
	}
	created.sizes.configs = c.Configs
	if earlier != nil {
		created.sizes.lastKnown = earlier.sizes.knownDirsIn(img)
	}
	return created
}

// newSizes returns sizes that await the answers of some brokers.
func newSizes(img *image.Image, now time.Time, brokers []int32) *Sizes {
	return &Sizes{
		collectedAt: now,
		image:       img,
		asked:       brokers,
		topics:      map[records.UUID]*topicSizes{},
		allDirs:     map[int32][]Directory{},
		usableDirs:  map[int32][]Directory{},
		lastKnown:   map[int32]knownDirs{},
		lacksDirs:   map[int32]bool{},
		failures:    map[int32]error{},
	}
}

// awaitCollection waits for the end of the running collection, if there is one. The caller holds mu, which is released
// meanwhile.
func (c *Collector) awaitCollection() {
	collecting := c.collecting
	if collecting == nil {
		return
	}

	c.mu.Unlock()
	defer c.mu.Lock()
	c.Tasks().Wait(collecting.done, nil)
}

// collect asks the brokers of a collection, all at once, and then makes it the latest one. earlier may be nil.
func (c *Collector) collect(running, earlier *collection) {
	sizes := running.sizes
	img, now, brokers := sizes.image, sizes.collectedAt, sizes.asked

	addTopics := sync.OnceFunc(running.addTopics) // It runs while the brokers prepare their answers.

	// All brokers share one timeout, because their answers share this node's link.
	ctx, cancel := c.Tasks().WithTimeout(c.Runner.Context(), describeTimeout)
	defer cancel()

	allAnswered := scheduler.Each(c.Tasks(), brokers, func(id int32) {
		b, _ := img.Broker(id)
		resp, err := c.Client.DescribeReplicas(ctx, b)
		addTopics()
		running.addOutcome(id, resp, err)
		if err == nil && len(resp.Dirs) > 1 && c.Dirs != nil {
			c.askPermission(ctx, running, b)
		}
		if err == nil && c.Configs != nil {
			c.Configs.awaitStaticMinISR(ctx, img, b, now) // A plan that waits for the sizes needs this too.
		}
	})
	addTopics()
	sizes.moveOffsets = c.askMoveOffsets(img, now)
	c.Tasks().Wait(allAnswered, nil)
	sizes.topicsByName = nil

	someAreMissing := len(sizes.failures) > 0 || len(brokers) < img.NumBrokers()
	if earlier != nil && someAreMissing {
		running.mu.Lock()
		sizes.keepEarlierSizes(earlier.sizes)
		running.mu.Unlock()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	close(running.done)
	c.collecting = nil
	c.latest = running
}

// addOutcome records the answer of a broker, or its error.
func (c *collection) addOutcome(broker int32, resp *kmsg.DescribeLogDirsResponse, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.answered[broker] = true
	c.summarized = nil
	if err == nil {
		err = c.sizes.addAnswer(broker, resp)
	}
	if err != nil {
		c.sizes.failures[broker] = err
	}
}

// askMoveOffsets returns the offsets of the balancer's moves that are copying. It leaves out a move if one of its two
// brokers does not answer.
func (c *Collector) askMoveOffsets(img *image.Image, now time.Time) map[image.PartitionKey]*moveOffsets {
	var leaders, targets []Replica
	for at, m := range goals.Read(img).Moves {
		_, p := at.Lookup(img)
		if p != nil && p.HasLeader() && m.Stage(p) == stored.Copying {
			leaders = append(leaders, Replica{at, p.Leader})
			targets = append(targets, Replica{at, m.Add})
		}
	}

	starts := c.Positions(img, now, LogStart, leaders)
	ends := c.Positions(img, now, LogEnd, slices.Concat(leaders, targets))

	all := map[image.PartitionKey]*moveOffsets{}
	for i, leader := range leaders {
		leaderStart := starts[leader]
		leaderEnd := ends[leader]
		targetEnd := ends[targets[i]]
		if leaderStart.Err == nil && leaderEnd.Err == nil && targetEnd.Err == nil {
			all[leader.PartitionKey] = &moveOffsets{
				leaderStart: leaderStart.Offset,
				leaderEnd:   leaderEnd.Offset,
				targetEnd:   targetEnd.Offset,
			}
		}
	}
	return all
}

// addAnswer records the answer of a broker. It fails if that does not show how much room the broker has.
func (s *Sizes) addAnswer(broker int32, resp *kmsg.DescribeLogDirsResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}

	b, _ := s.image.Broker(broker)
	s.addDirectories(b, resp.Dirs)

	// A broker whose directories are all cordoned gets no replicas, so its room does not matter.
	if len(s.usableDirs[broker]) == 0 && !b.Cordoned() {
		return errNoWorkingDir
	}
	return nil
}

// keepEarlierSizes keeps the earlier size of each partition of which no replica in sync has answered, if that was
// larger. A replica that is behind shows too little, and still needs room for the rest.
func (s *Sizes) keepEarlierSizes(earlier *Sizes) {
	answered := func(broker int32) bool { return len(s.usableDirs[broker]) > 0 }
	s.image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at := image.PartitionKey{Topic: t.ID, ID: id}
		if !slices.ContainsFunc(p.ISR, answered) && earlier.CopySize(at) > s.CopySize(at) {
			s.topics[t.ID].copySizes[id] = earlier.CopySize(at)
		}
		return true
	})
}
