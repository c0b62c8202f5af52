package clients

// This file asks a broker for the defaults in its properties file, such as log.retention.ms. Topics and groups inherit them,
// and no controller can read that file.

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"yakt/controller/image"
)

const (
	// answerWait is how long clients wait for the answer of a broker. Its first one may take a second.
	answerWait = 1500 * time.Millisecond
	// askTimeout is how long the brokers have to answer. A late answer serves later clients.
	askTimeout = 10 * time.Second
	// askBackoff is the pause after no broker has answered. Each refusal may be a line in a broker's log.
	askBackoff = 30 * time.Second
	// closedBackoff replaces it after a closed port, because a broker opens its port a moment after it is unfenced.
	closedBackoff = 200 * time.Millisecond
	// maxAsked is the number of brokers that are asked at once, so that one which hangs delays nobody.
	maxAsked = 3
)

// Files knows the defaults in the file of one real broker. Any goroutine may use it.
type Files struct {
	// Ask returns the defaults for topics and groups that a broker's file sets. With nil, they are never known.
	Ask    func(ctx context.Context, b *image.Broker) (map[string]string, error)
	Clock  func() time.Time
	Logger *slog.Logger

	// mu guards the fields below.
	mu sync.Mutex
	// known is the last answer, or nil.
	known *file
	// round is the last attempt to get an answer, or nil.
	round *round
	// warned says that the log has a failure which no success has followed.
	warned bool
}

// file has the properties of one process of a broker. They cannot change while it runs.
type file struct {
	broker     int32
	epoch      int64
	properties map[string]string
}

// round is one attempt to get an answer from any of some brokers.
type round struct {
	// brokers is the state of the registrations when it began.
	brokers image.BrokerState
	began   time.Time
	// backoff is the time from then until the next round.
	backoff time.Duration
	// waitOver ends with the first answer, with the last failure, or after answerWait.
	waitOver context.Context
}

// Properties returns the id of a real broker, and the defaults in its file. It returns false if no broker has told them,
// after at most answerWait. The caller must not change the map.
func (f *Files) Properties(ctx context.Context, img *image.Image) (broker int32, properties map[string]string, ok bool) {
	if waitOver := f.askIfDue(img); waitOver != nil {
		select {
		case <-waitOver:
		case <-ctx.Done():
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	// The answer of a broker that has stopped was true for all records so far. A new process may have another file.
	if f.known.registration(img) == nil {
		return 0, nil, false
	}
	return f.known.broker, f.known.properties, true
}

// registration returns the broker whose file this is, or nil if the file is nil or another process has registered since.
func (f *file) registration(img *image.Image) *image.Broker {
	if f == nil {
		return nil
	}
	b, registered := img.Broker(f.broker)
	if !registered || b.Epoch != f.epoch {
		return nil
	}
	return b
}

// askIfDue begins a round, unless a running broker has answered, or the same brokers were asked lately. It returns the
// channel to wait for, or nil.
func (f *Files) askIfDue(img *image.Image) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()

	if b := f.known.registration(img); f.Ask == nil || (b != nil && !b.Fenced) {
		return nil
	}
	now := f.Clock()
	if last := f.round; last != nil && last.brokers == img.BrokerState() && now.Sub(last.began).Abs() < last.backoff {
		return last.waitOver.Done()
	}

	var running []*image.Broker
	for b := range img.Brokers() {
		if !b.Manual() && !b.Fenced {
			running = append(running, b)
		}
	}
	if len(running) == 0 {
		return nil
	}
	rand.Shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })

	waitOver, endWait := context.WithTimeout(context.Background(), answerWait)
	r := &round{brokers: img.BrokerState(), began: now, backoff: askBackoff, waitOver: waitOver}
	f.round = r
	go func() {
		defer endWait()
		f.askAny(r, running[:min(len(running), maxAsked)])
	}()
	return waitOver.Done()
}

// askAny asks some brokers at once, and keeps the first answer.
func (f *Files) askAny(r *round, brokers []*image.Broker) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()

	type reply struct {
		file
		err error
	}
	replies := make(chan reply, len(brokers))
	for _, b := range brokers {
		go func() {
			properties, err := f.Ask(ctx, b)
			replies <- reply{file{broker: b.ID, epoch: b.Epoch, properties: properties}, err}
		}()
	}

	var last reply
	for range brokers {
		if last = <-replies; last.err == nil {
			break
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if last.err == nil {
		f.known = &last.file
	} else if !f.warned {
		f.Logger.Warn("no broker tells its defaults, so clients of this node see only the configs that the metadata has",
			"broker", last.broker, "err", last.err)
	}
	f.warned = last.err != nil
	if errors.Is(last.err, syscall.ECONNREFUSED) {
		r.backoff = closedBackoff
	}
}
