package apache

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// acks is a setting of producers.
type acks string

const (
	acksOne acks = "1"
	acksAll acks = "all"
)

// ledger writes to untidyTopics with both settings, and remembers each acknowledged record.
type ledger struct {
	life      context.Context
	seeds     kgo.Opt
	producers map[acks]*kgo.Client
	numbers   atomic.Int64

	mu       sync.Mutex
	receipts map[int64]*receipt // by the number in the key
	counts   map[string]int
}

// origin is where a record was acknowledged.
type origin struct {
	topic             string
	partition, leader int32
	acks              acks
}

type receipt struct {
	origin
	offset int64
	at     time.Time
	read   bool // by an audit
}

// loss has the lost records of one origin.
type loss struct {
	origin
	records int
	first   time.Time
}

func startLedger(t testing.TB, brokers []*Broker) *ledger {
	var addrs []string
	for _, b := range brokers {
		addrs = append(addrs, b.Addr)
	}
	l := &ledger{
		life: t.Context(), seeds: kgo.SeedBrokers(addrs...), producers: map[acks]*kgo.Client{},
		receipts: map[int64]*receipt{}, counts: map[string]int{},
	}
	for name, setting := range map[acks]kgo.Acks{acksOne: kgo.LeaderAck(), acksAll: kgo.AllISRAcks()} {
		l.producers[name] = brokers[0].Client(t, l.seeds, kgo.RequiredAcks(setting), kgo.DisableIdempotentWrite(),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.ProducerBatchMaxBytes(32<<10), kgo.MaxBufferedRecords(1<<20), kgo.MetadataMinAge(500*time.Millisecond))
	}
	go func() {
		for i := int32(0); l.life.Err() == nil; i++ {
			harness.Pause(l.life, 50*time.Millisecond)
			for _, topic := range untidyTopics {
				l.send(topic.name, i%untidyPartitions, acksOne, 100)
				l.send(topic.name, i%untidyPartitions, acksAll, 100)
			}
			// Compaction removes these.
			obsolete := &kgo.Record{Topic: "compacted", Partition: i % untidyPartitions, Key: []byte("same"), Value: make([]byte, 2<<10)}
			l.producers[acksOne].Produce(l.life, obsolete, nil)
		}
	}()
	return l
}

func (l *ledger) send(topic string, partition int32, acks acks, size int) {
	client, number := l.producers[acks], l.numbers.Add(1)
	record := &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, number), Value: make([]byte, size)}
	client.Produce(l.life, record, func(r *kgo.Record, err error) {
		leader, _, _ := client.PartitionLeader(topic, partition)
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			l.receipts[number] = &receipt{origin: origin{topic, partition, leader, acks}, offset: r.Offset, at: time.Now()}
			l.counts["acks="+string(acks)]++
		}
	})
}

// burst writes some MiB with acks=1 where one absent broker stops the high watermark.
func (l *ledger) burst() {
	for i := range int32(400) {
		l.send("two-of-two", i%untidyPartitions, acksOne, 8<<10)
		l.send("three-of-three", i%untidyPartitions, acksOne, 8<<10)
	}
}

func (l *ledger) totals() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.counts)
}

// audit reads all topics from their start. It returns the records that are missing, apart from those that
// retention has deleted, and forgets both. All partitions must take records with acks=all.
func (l *ledger) audit(t testing.TB) (lost []loss) {
	l.mu.Lock()
	missing := maps.Clone(l.receipts)
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var topics []string
	var markers []*kgo.Record
	marker := fmt.Sprint("audit ", l.numbers.Add(1))
	for _, topic := range untidyTopics {
		topics = append(topics, topic.name)
		for id := range int32(untidyPartitions) {
			markers = append(markers, &kgo.Record{Topic: topic.name, Partition: id, Key: []byte(marker), Value: []byte{0}})
		}
	}
	if err := l.producers[acksAll].ProduceSync(ctx, markers...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	consumer, err := kgo.NewClient(l.seeds, kgo.ConsumeTopics(topics...), kgo.MetadataMinAge(500*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	for len(markers) > 0 {
		if ctx.Err() != nil {
			t.Fatalf("cannot read %s-%d to its end", markers[0].Topic, markers[0].Partition)
		}
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			if number, _ := strconv.ParseInt(string(r.Key), 10, 64); missing[number] != nil {
				missing[number].read = true
				delete(missing, number)
			} else if string(r.Key) == marker {
				markers = slices.DeleteFunc(markers, func(m *kgo.Record) bool { return m.Topic == r.Topic && m.Partition == r.Partition })
			}
		}
	}
	var starts kadm.ListedOffsets
	harness.Eventually(t, time.Minute, "the starts of the logs", func() (err error) {
		if starts, err = kadm.NewClient(consumer).ListStartOffsets(ctx, topics...); err != nil {
			return err
		}
		return starts.Error()
	})

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, number := range slices.Sorted(maps.Keys(missing)) {
		r := missing[number]
		delete(l.receipts, number)
		if start, _ := starts.Lookup(r.topic, r.partition); r.offset < start.Offset && r.topic != "kept" && r.topic != "compacted" {
			if !r.read {
				l.counts["expired unread"]++
			}
			continue
		}
		i := slices.IndexFunc(lost, func(other loss) bool { return other.origin == r.origin })
		if i < 0 {
			i, lost = len(lost), append(lost, loss{origin: r.origin, first: r.at})
		}
		lost[i].records++
	}
	return lost
}
