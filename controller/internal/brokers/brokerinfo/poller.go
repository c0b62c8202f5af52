package brokerinfo

// This file asks brokers where their logs end, for callers that work in rounds. A round waits a moment for the quick brokers. The
// answers of the others are there in a later round, so a slow broker delays only what concerns itself.

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/records/collections"
)

const (
	// maxPollWait is the longest time for which Send waits. A comparison sends twice, and must fit into a round.
	maxPollWait = MaxLogEndAge / 8
	// pollTimeout only ends a wait behind other queries. The gate ends a query sooner if its broker is silent.
	pollTimeout = roundTripsPerQuery * MaxAnswerTimeout
)

// TimedPosition is an answer with the period in which it was true.
type TimedPosition struct {
	Position
	// SentAt is when the request was sent, and ArrivedAt is when its response or its error came.
	SentAt, ArrivedAt time.Time
}

// LogEndRequest asks one broker for the end of one log.
type LogEndRequest struct {
	subject Subject
	isSent  atomic.Bool
	answer  atomic.Pointer[TimedPosition]
}

// AwaitsTurn reports whether the request still waits behind other queries to its broker, or for a connection.
func (r *LogEndRequest) AwaitsTurn() bool { return !r.isSent.Load() && r.Answer() == nil }

// Answer returns the result, or nil while the request is under way.
func (r *LogEndRequest) Answer() *TimedPosition { return r.answer.Load() }

// LogEndPoller sends each broker one ListOffsets at a time, for all logs that are wanted by then. The zero value is ready for use.
type LogEndPoller struct {
	// mu guards the fields below.
	mu sync.Mutex
	// queued has the requests that have not been sent, by broker.
	queued map[int32]*requestBatch
	// busy has the brokers that a task is asking.
	busy map[int32]bool
}

type requestBatch struct {
	// img and now are those of the latest request.
	img      *image.Image
	now      time.Time
	requests map[image.PartitionKey]*LogEndRequest
}

// Queue adds a request for the next Send. It replaces one about the same log that has not been sent, since a broker refuses a
// partition that is named twice. The image must have the partition.
func (p *LogEndPoller) Queue(img *image.Image, now time.Time, log Replica) *LogEndRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queued[log.Broker] == nil {
		collections.Put(&p.queued, log.Broker, new(requestBatch))
	}

	request := &LogEndRequest{subject: SubjectsIn(img, log.PartitionKey)[0]}
	batch := p.queued[log.Broker]
	batch.img, batch.now = img, now
	collections.Put(&batch.requests, log.PartitionKey, request)
	return request
}

// Send begins the queued requests, and waits a moment for the brokers that are expected to answer within it.
func (p *LogEndPoller) Send(c *Collector) {
	awaited := p.beginTasks(c)

	ctx := context.Background()
	if c.Clock != nil && len(awaited) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = c.Tasks().WithTimeout(ctx, maxPollWait)
		defer cancel()
	}
	for _, done := range awaited {
		c.Tasks().Wait(done, ctx.Done())
	}
}

// beginTasks begins one for each broker with queued requests. It returns the ends of those that are expected to be quick.
func (p *LogEndPoller) beginTasks(c *Collector) (awaited []chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, broker := range slices.Sorted(maps.Keys(p.queued)) {
		if p.busy[broker] {
			continue // Its task sends these next.
		}
		collections.Put(&p.busy, broker, true)

		done := make(chan struct{})
		c.Tasks().Go(func() {
			defer close(done)
			for batch := p.nextBatch(broker); batch != nil; batch = p.nextBatch(broker) {
				c.askLogEnds(broker, batch)
			}
		})
		if queryTime := 2 * c.ReachabilityIn(p.queued[broker].img, broker).ResponseTime(); queryTime <= maxPollWait {
			awaited = append(awaited, done)
		}
	}
	return awaited
}

// nextBatch takes the queued requests to a broker. If there are none, it returns nil, and the broker's task must end.
func (p *LogEndPoller) nextBatch(broker int32) *requestBatch {
	p.mu.Lock()
	defer p.mu.Unlock()
	batch := p.queued[broker]
	delete(p.queued, broker)
	if batch == nil {
		delete(p.busy, broker)
	}
	return batch
}

// askLogEnds sends one ListOffsets, and stores the answer of each request.
func (c *Collector) askLogEnds(broker int32, batch *requestBatch) {
	var subjects []Subject
	for _, at := range slices.SortedFunc(maps.Keys(batch.requests), image.PartitionKey.Compare) {
		subjects = append(subjects, batch.requests[at].subject)
	}

	clock, timeout := c.Clock, pollTimeout
	if clock == nil {
		clock = func() time.Time { return batch.now }
	}
	if c.Clock == nil || c.ReachabilityIn(batch.img, broker).IsFailing() {
		timeout = offsetsTimeout
	}

	// The wait for the connection is no part of an answer's age. The gate may report the sending after this call has returned.
	var sentAt atomic.Pointer[time.Time]
	sentAt.Store(new(clock()))
	ctx := context.WithValue(c.Runner.Context(), sentKey{}, func() {
		sentAt.Store(new(clock()))
		for _, request := range batch.requests {
			request.isSent.Store(true)
		}
	})

	call := offsetsCall{client: c.Client, img: batch.img, broker: broker, timeout: timeout, obeysBackoff: true}
	positions := c.listOffsets(ctx, call, clock(), LogEnd, subjects)
	for i, position := range positions {
		batch.requests[subjects[i].at].answer.Store(&TimedPosition{Position: position, SentAt: *sentAt.Load(), ArrivedAt: clock()})
	}
}

// sentKey is the key under which the context of a request has the function behind RecordSent.
type sentKey struct{}

// RecordSent is for a Client. It says that the request of ctx is about to be written.
func RecordSent(ctx context.Context) {
	if note, isTimed := ctx.Value(sentKey{}).(func()); isTimed {
		note()
	}
}
