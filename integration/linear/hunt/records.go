//go:build linux

package hunt

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// recordsTopic has a replica on each broker, and a partition for each to lead.
	recordsTopic    = "records"
	produceInterval = 200 * time.Millisecond
)

// records has what the brokers have acknowledged with acks=all. Any goroutine may use it.
type records struct {
	mu     sync.Mutex
	values map[position]string
	sent   [brokerCount]time.Duration // of the latest acknowledged record of each partition
}

type position struct {
	partition int32
	offset    int64
}

func newKafkaClient(brokers []*machine, options ...kgo.Opt) (*kgo.Client, error) {
	var seeds []string
	for _, m := range brokers {
		seeds = append(seeds, m.address().String())
	}
	// These timeouts let it turn away from a frozen broker.
	return kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(200*time.Millisecond),
		kgo.RequestTimeoutOverhead(2*time.Second), kgo.ProduceRequestTimeout(2*time.Second))...)
}

func (c *cluster) startProducer() {
	c.records = &records{values: map[position]string{}}
	producer, err := newKafkaClient(c.brokers, kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	c.must(err)
	context.AfterFunc(c.ctx, producer.Close) // a record that is on its way ignores the context
	for partition := range c.records.sent {
		n := 0
		c.background.Go(func() {
			every(c.ctx, produceInterval, func() {
				n++
				sent := c.now()
				record := &kgo.Record{Topic: recordsTopic, Partition: int32(partition), Value: []byte(strconv.Itoa(n))}
				if producer.ProduceSync(c.ctx, record).FirstErr() != nil {
					return
				}
				if err := c.records.add(record, sent); err != nil && !c.ledger.doubtful() {
					c.found(err)
				}
			})
		})
	}
}

func (r *records) add(record *kgo.Record, sent time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := position{record.Partition, record.Offset}
	if _, ok := r.values[at]; ok {
		return nothingIsLost.broken("two records were acknowledged at %+v", at)
	}
	r.values[at], r.sent[at.partition] = string(record.Value), sent
	return nil
}

// flowSince returns an error unless each partition has taken a record that was sent after a time.
func (r *records) flowSince(at time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for partition, sent := range r.sent {
		if sent < at {
			return fmt.Errorf("partition %d has acknowledged no record since %.2f", partition, sent.Seconds())
		}
	}
	return nil
}

// verify consumes all acknowledged records from the beginning.
func (r *records) verify(ctx context.Context, brokers []*machine) error {
	r.mu.Lock()
	missing := maps.Clone(r.values)
	r.mu.Unlock()
	consumer, err := newKafkaClient(brokers, kgo.ConsumeTopics(recordsTopic), kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		return err
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for len(missing) > 0 {
		if ctx.Err() != nil {
			return fmt.Errorf("a consumer does not get %d acknowledged records", len(missing))
		}
		for record := range consumer.PollFetches(ctx).RecordsAll() {
			if at := (position{record.Partition, record.Offset}); missing[at] == string(record.Value) {
				delete(missing, at)
			}
		}
	}
	return nil
}
