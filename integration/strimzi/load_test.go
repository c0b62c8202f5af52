package strimzi

// This file has the clients that use the cluster during a test: a producer with acks=all, and an admin client that changes
// the metadata. In the end the cluster must have all that it has acknowledged to them.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

const (
	recordsTopic = "records"
	// loadInterval is the pause between two records, and between two changes.
	loadInterval = 250 * time.Millisecond
	// changesPerTopic says how many changes of a config come between two new topics, which cost the broker more.
	changesPerTopic = 20
	// attemptTimeout limits one request of the admin client.
	attemptTimeout = 3 * time.Second
)

// load is the two clients, and what the cluster has acknowledged to them.
type load struct {
	client *kgo.Client
	admin  *kadm.Client

	// mu guards the fields below.
	mu sync.Mutex
	// records has the value of each acknowledged record, by its offset.
	records map[int64]string
	topics  []string
	// lastChange is when the last change of the metadata was acknowledged.
	lastChange time.Time
	// longestPause is the longest time between two such changes since takePause was called.
	longestPause time.Duration
}

// connect returns a client of the broker.
func (c *cluster) connect(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	options = append(options, kgo.SeedBrokers("my-cluster-kafka-bootstrap.kafka.svc:9092"), kgo.Dialer(c.rig.Dial))
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// startLoad starts both clients, which run until the test ends.
func (c *cluster) startLoad(t *testing.T) *load {
	t.Helper()
	l := &load{client: c.connect(t, kgo.RequiredAcks(kgo.AllISRAcks())), records: map[int64]string{}}
	l.admin = kadm.NewClient(c.connect(t))
	await(t, "the topic exists", func() error {
		_, err := l.admin.CreateTopic(t.Context(), 1, 1, nil, recordsTopic)
		return err
	})
	l.lastChange = time.Now()

	var clients sync.WaitGroup
	clients.Go(func() { repeat(t.Context(), l.produce) })
	clients.Go(func() { repeat(t.Context(), l.change) })
	t.Cleanup(clients.Wait)
	return l
}

// repeat calls step with 0, 1, 2 and so on, until ctx ends.
func repeat(ctx context.Context, step func(ctx context.Context, n int)) {
	for n := 0; ctx.Err() == nil; n++ {
		step(ctx, n)
		harness.Pause(ctx, loadInterval)
	}
}

// produce sends one record. It does not wait beyond ctx, although the client would for a record that it has sent.
func (l *load) produce(ctx context.Context, n int) {
	done := make(chan struct{})
	l.client.Produce(ctx, &kgo.Record{Topic: recordsTopic, Value: []byte(strconv.Itoa(n))}, func(r *kgo.Record, err error) {
		defer close(done)
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			l.records[r.Offset] = string(r.Value)
		}
	})

	select {
	case <-done:
	case <-ctx.Done():
	}
}

// change makes one change that only an active controller can acknowledge.
func (l *load) change(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	var created []string
	var err error
	if n%changesPerTopic == 0 {
		created = []string{fmt.Sprint("topic-", n)}
		_, err = l.admin.CreateTopic(ctx, 1, 1, nil, created[0])
	} else {
		err = l.setRetention(ctx, 24*time.Hour+time.Duration(n)*time.Second)
	}
	if err != nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.topics = append(l.topics, created...)
	l.longestPause = max(l.longestPause, time.Since(l.lastChange))
	l.lastChange = time.Now()
}

func (l *load) setRetention(ctx context.Context, retention time.Duration) error {
	change := kadm.AlterConfig{Name: "retention.ms", Value: new(fmt.Sprint(retention.Milliseconds()))}
	responses, err := l.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, recordsTopic)
	if err != nil {
		return err
	}
	return responses[0].Err
}

// takePause returns the longest time without a change of the metadata since its last call.
func (l *load) takePause() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	pause := l.longestPause
	l.longestPause = 0
	return pause.Round(100 * time.Millisecond)
}

// acknowledged returns the records and topics so far.
func (l *load) acknowledged() (records map[int64]string, topics []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.records), slices.Clone(l.topics)
}

// check waits for one more record and one more topic, and then requires that the cluster has all of them.
func (l *load) check(t *testing.T, c *cluster) {
	t.Helper()
	earlierRecords, earlierTopics := l.acknowledged()
	await(t, "the clients make progress", func() error {
		records, topics := l.acknowledged()
		if len(records) == len(earlierRecords) || len(topics) == len(earlierTopics) {
			return fmt.Errorf("there are still %d records or %d topics", len(records), len(topics))
		}
		return nil
	})

	records, topics := l.acknowledged()
	await(t, "the broker has all topics", func() error {
		listed, err := l.admin.ListTopics(t.Context())
		missing := slices.DeleteFunc(slices.Clone(topics), listed.Has)
		if err == nil && len(missing) > 0 {
			err = fmt.Errorf("it lacks %v", missing)
		}
		return err
	})
	t.Logf("%d records and %d topics have been acknowledged", len(records), len(topics))

	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	consumer := c.connect(t, kgo.ConsumeTopics(recordsTopic))
	for len(records) > 0 && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if records[r.Offset] == string(r.Value) {
				delete(records, r.Offset)
			}
		})
	}
	consumer.Close()
	if len(records) > 0 {
		t.Fatalf("%d acknowledged records are lost", len(records))
	}
}
