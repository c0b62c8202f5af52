package apache

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// steadyProducer produces numbered records until the test stops it. It sends a record only after
// all in-sync replicas have acknowledged the previous one.
type steadyProducer struct {
	topic string
	end   context.CancelFunc
	done  chan struct{}

	mu      sync.Mutex
	sent    int // counts only acknowledged records
	last    time.Time
	longest time.Duration // between two acknowledgements
	err     error
}

func startSteadyProducer(t testing.TB, b *Broker, partitions int32, replicas int16, options ...kgo.Opt) *steadyProducer {
	t.Helper()
	s := &steadyProducer{topic: "steady", done: make(chan struct{}), last: time.Now()}
	client := b.Client(t, options...)
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), partitions, replicas, nil, s.topic); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.end = cancel
	go func() {
		defer close(s.done)
		pace := time.NewTicker(2 * time.Millisecond) // leaves CPU time for the brokers
		defer pace.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			<-pace.C
			record := &kgo.Record{Topic: s.topic, Value: fmt.Appendf(nil, "%d", n)}
			// Do not use ctx here: the test must know the result of the last record.
			err := client.ProduceSync(context.Background(), record).FirstErr()
			if !s.answered(err) {
				return
			}
		}
	}()
	t.Cleanup(func() {
		client.Close() // fails a record that still waits
		s.stop(t)
	})
	return s
}

// answered stores the result of a record and reports whether the producer should continue.
func (s *steadyProducer) answered(err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	if err != nil {
		return false
	}
	now := time.Now()
	s.longest = max(s.longest, now.Sub(s.last))
	s.last = now
	s.sent++
	return true
}

// acknowledged returns the number of records acknowledged so far.
func (s *steadyProducer) acknowledged() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent
}

// waitFor waits for n more acknowledgements.
func (s *steadyProducer) waitFor(t testing.TB, n int) {
	t.Helper()
	enough := s.acknowledged() + n
	harness.Eventually(t, time.Minute, fmt.Sprintf("%d records are acknowledged", enough), func() error {
		if sent := s.acknowledged(); sent < enough {
			return fmt.Errorf("only %d are acknowledged", sent)
		}
		return nil
	})
}

// pause returns the longest time without an acknowledgement since the previous call.
func (s *steadyProducer) pause() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	longest := s.longest
	s.longest = 0
	return longest
}

// stop stops the producer and returns the number of acknowledged records.
func (s *steadyProducer) stop(t testing.TB) int {
	t.Helper()
	s.end()
	<-s.done
	if s.err != nil && !errors.Is(s.err, kgo.ErrClientClosed) {
		t.Errorf("the producer failed after %d records: %v", s.sent, s.err)
	}
	return s.sent
}
