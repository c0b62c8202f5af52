package quorum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"yakt/integration/harness"
)

const (
	loadWorkers    = 4
	changeInterval = 5 * time.Millisecond // of each worker, when the quorum is that fast
	topicsKept     = 10                   // by each worker, which deletes the older ones

	// A worker slows down in a long step. A node replays the log when it starts, so at full speed
	// each restart would make the next one longer.
	quickTopics  = 50
	slowInterval = 40 * time.Millisecond
)

// load creates and deletes topics with several workers and remembers every acknowledged change.
type load struct {
	client *kadm.Client

	mu      sync.Mutex
	topics  map[string]bool // that must exist
	slowest time.Duration   // from the first attempt of a change to its acknowledgement
	failed  int             // attempts
	failure error           // the latest one
}

// during changes topics while f runs. It returns the number of changes and the duration of the
// slowest one.
func (l *load) during(t *testing.T, f func()) (changes int, slowest time.Duration) {
	t.Helper()
	l.slowest = 0
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var workers errgroup.Group
	counts := make([]int, loadWorkers)
	for w := range loadWorkers {
		workers.Go(func() (err error) {
			counts[w], err = l.work(ctx, fmt.Sprintf("load-%d-%d", time.Now().UnixNano(), w))
			return err
		})
	}
	f()
	stop()
	if err := workers.Wait(); err != nil {
		t.Fatal(err)
	}
	for _, n := range counts {
		changes += n
	}
	return changes, l.slowest
}

// work creates topics and deletes older ones until ctx ends. Then it adds a few more, so that
// changes also follow a short step.
func (l *load) work(ctx context.Context, prefix string) (changes int, err error) {
	tick := time.NewTicker(changeInterval)
	defer tick.Stop()
	for i, more := 0, topicsKept; more > 0; i++ {
		if ctx.Err() != nil {
			more--
		}
		if err := l.create(fmt.Sprintf("%s-%d", prefix, i)); err != nil {
			return changes, err
		}
		changes++
		if i >= topicsKept {
			if err := l.remove(fmt.Sprintf("%s-%d", prefix, i-topicsKept)); err != nil {
				return changes, err
			}
			changes++
		}
		if i == quickTopics {
			tick.Reset(slowInterval)
		}
		<-tick.C
	}
	return changes, nil
}

func (l *load) create(name string) error { return l.createWith(name, 1) }

func (l *load) createWith(name string, partitions int32) error {
	return l.change(name, true, func(ctx context.Context) error {
		_, err := l.client.CreateTopic(ctx, partitions, 1, nil, name)
		if errors.Is(err, kerr.TopicAlreadyExists) { // the response to an earlier attempt was lost
			return nil
		}
		return err
	})
}

func (l *load) remove(name string) error {
	return l.change(name, false, func(ctx context.Context) error {
		_, err := l.client.DeleteTopic(ctx, name)
		if errors.Is(err, kerr.UnknownTopicOrPartition) { // the response to an earlier attempt was lost
			return nil
		}
		return err
	})
}

// change repeats one change until the quorum acknowledges it.
func (l *load) change(name string, exists bool, attempt func(context.Context) error) error {
	start := time.Now()
	err := harness.Poll(stepTimeout, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		err := attempt(ctx)
		// A node that stops closes its new connections too. franz-go retries after any other end of
		// a connection, but not if it has never read from it.
		var unused *kgo.ErrFirstReadEOF
		slow := ctx.Err() != nil // the machine may have stalled
		if err != nil && !slow && !errors.As(err, &unused) {
			l.mu.Lock()
			l.failed++
			l.failure = err
			l.mu.Unlock()
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("change topic %s: not acknowledged within %v: %w", name, stepTimeout, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowest = max(l.slowest, time.Since(start))
	if exists {
		l.topics[name] = true
	} else {
		delete(l.topics, name)
	}
	return nil
}

// check waits until every node has exactly the acknowledged topics. Call it while no load runs.
func (l *load) check(t *testing.T, q *harness.Quorum) {
	t.Helper()
	want := slices.Sorted(maps.Keys(l.topics))
	for _, y := range q.Nodes {
		harness.Eventually(t, stepTimeout, "the acknowledged topics on "+y.Addr, func() error {
			m, err := y.Metadata()
			if err != nil {
				return err
			}
			var got []string
			for _, topic := range m.Topics {
				got = append(got, topic.Name)
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				return fmt.Errorf("topics %v\nwant %v", got, want)
			}
			return nil
		})
	}
}
