package writer

// This file holds the allocations of the writer's main paths within their budgets. The clock stands still and one
// goroutine does all the work, so each run forms the same batches.

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
	"yakt/integration/harness/allocations"
	"yakt/records"
)

const (
	// smallTopics is the number of topics with one partition in a busyCluster.
	smallTopics = 10_000
	// requestsPerRound is the number of requests that wait together, as they do with a few hundred clients.
	requestsPerRound = 50
	// busyBrokerEpoch is the epoch of the brokers 1 to 3, which have all replicas.
	busyBrokerEpoch = 5
)

func TestAllocationsOfCreateTopics(t *testing.T) {
	c := startBusyCluster(t, smallTopics)
	requests := c.creations(2000)
	allocations.Check(t, allocations.Budget{Bytes: 5365, Objects: 45.84}, len(requests), func() { c.runAll(requests) })
}

// The budgets are for one partition.
func TestAllocationsOfAlterPartition(t *testing.T) {
	t.Run("100 partitions of one topic in a request", func(t *testing.T) {
		c := startBusyCluster(t, smallTopics)
		requests := c.shrinkings(c.addTopics(requestsPerRound, 100), 1)
		allocations.Check(t, allocations.Budget{Bytes: 534, Objects: 2.21}, 100*len(requests), func() { c.runAll(requests) })
	})
	t.Run("one small topic in a request", func(t *testing.T) {
		c := startBusyCluster(t, smallTopics)
		requests := c.shrinkings(c.topics[:2000], 1)
		allocations.Check(t, allocations.Budget{Bytes: 2187, Objects: 12.11}, len(requests), func() { c.runAll(requests) })
	})
}

// The budget is for one partition.
func TestAllocationsOfFencing(t *testing.T) {
	c := startBusyCluster(t, smallTopics)
	allocations.Check(t, allocations.Budget{Bytes: 585, Objects: 3.61}, smallTopics, func() { c.fence(1) })
	if led := c.writer.Image().NumLed(1); led != 0 {
		t.Errorf("the fenced broker still leads %d partitions", led)
	}
}

// The budgets are for one topic. A reader, such as the history, asks for the image after each batch.
func TestAllocationsOfStandby(t *testing.T) {
	check := func(t *testing.T, budget allocations.Budget, requests func(*busyCluster) []*Operation) {
		c := startBusyCluster(t, smallTopics)
		standby := New(c.writer.cfg)
		standby.Restore(c.writer.Image())
		c.committed = nil
		operations := requests(c)
		c.runAll(operations)

		allocations.Check(t, budget, len(operations), func() {
			for batch := range slices.Chunk(c.committed, 1) {
				standby.Apply(batch)
				standby.Image()
			}
		})
		if got, want := standby.Image().EndOffset(), c.writer.Image().EndOffset(); got != want {
			t.Errorf("the standby is at offset %d, want %d", got, want)
		}
	}
	t.Run("new topics", func(t *testing.T) {
		check(t, allocations.Budget{Bytes: 3026, Objects: 15.80}, func(c *busyCluster) []*Operation {
			return c.creations(2000)
		})
	})
	t.Run("ISR changes", func(t *testing.T) {
		check(t, allocations.Budget{Bytes: 293, Objects: 2.29}, func(c *busyCluster) []*Operation {
			return c.shrinkings(c.topics[:2000], 1)
		})
	})
}

// busyCluster is a fixture with three brokers and many topics. Its log checks nothing, because that would allocate.
type busyCluster struct {
	*fixture
	random *rand.Rand
	// topics has the ids of the topics with one partition. Their names are in another order.
	topics []records.UUID
}

func startBusyCluster(t *testing.T, topics int) *busyCluster {
	allocations.SkipIfInstrumented(t)
	c := &busyCluster{fixture: start(t, nil), random: rand.New(rand.NewPCG(3, 4))}
	c.writer.Attach(c)
	for id := int32(1); id <= 3; id++ {
		c.mustWrite(&records.RegisterBroker{
			BrokerID: id, BrokerEpoch: busyBrokerEpoch, IncarnationID: records.UUID{1}, LogDirs: []records.UUID{{byte(id)}},
		})
	}
	c.topics = c.addTopics(topics, 1)
	return c
}

func (c *busyCluster) Append(b records.Batch, _ []byte, done func(error)) {
	c.pending = append(c.pending, func() {
		c.committed = append(c.committed, b)
		c.writer.Apply([]records.Batch{b})
		done(nil)
	})
}

func (c *busyCluster) mustWrite(recs ...records.Record) {
	if refused := c.write(recs...); refused != nil {
		c.t.Fatal(refused)
	}
}

func (c *busyCluster) newName() string { return fmt.Sprintf("%016x", c.random.Uint64()) }

// addTopics adds topics that broker 1 leads, and returns their ids.
func (c *busyCluster) addTopics(count int, partitions int32) []records.UUID {
	ids := make([]records.UUID, count)
	var recs []records.Record
	for i := range ids {
		binary.BigEndian.PutUint64(ids[i][:], c.random.Uint64())
		recs = append(recs, &records.Topic{Name: c.newName(), TopicID: ids[i]})
		for id := range partitions {
			recs = append(recs, &records.Partition{
				TopicID: ids[i], PartitionID: id, Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3},
				Directories: []records.UUID{{1}, {2}, {3}},
			})
		}
	}
	for some := range slices.Chunk(recs, 5000) {
		c.mustWrite(some...)
	}
	return ids
}

// creations returns requests that each create one topic.
func (c *busyCluster) creations(count int) (requests []*Operation) {
	for range count {
		topic := kmsg.CreateTopicsRequestTopic{Topic: c.newName(), NumPartitions: 1, ReplicationFactor: 3}
		req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
		requests = append(requests, c.request(req, 2, func(v *plan.View) plan.Result { return plan.CreateTopics(v, req) }))
	}
	return requests
}

// shrinkings returns requests that take broker 3 out of all ISRs of some topics.
func (c *busyCluster) shrinkings(topics []records.UUID, topicsPerRequest int) (requests []*Operation) {
	isr := []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{
		{BrokerID: 1, BrokerEpoch: busyBrokerEpoch}, {BrokerID: 2, BrokerEpoch: busyBrokerEpoch},
	}
	for ids := range slices.Chunk(topics, topicsPerRequest) {
		req := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: 1, BrokerEpoch: busyBrokerEpoch}
		changes := 0
		for _, id := range ids {
			topic, _ := c.writer.Image().Topic(id)
			entry := kmsg.AlterPartitionRequestTopic{TopicID: id}
			for partition := range topic.Partitions() {
				proposal := kmsg.AlterPartitionRequestTopicPartition{Partition: partition, NewEpochISR: isr}
				entry.Partitions = append(entry.Partitions, proposal)
				changes++
			}
			req.Topics = append(req.Topics, entry)
		}
		decide := func(v *plan.View) plan.Result { return plan.AlterPartition(v, req) }
		requests = append(requests, c.request(req, changes, decide))
	}
	return requests
}

// request returns an operation that fails the test unless it commits a number of records.
func (c *busyCluster) request(req kmsg.Request, wantRecords int, decide func(*plan.View) plan.Result) *Operation {
	var result plan.Result
	return &Operation{
		Ctx: c.t.Context(), Request: req,
		Decide: func(v *plan.View, _ kmsg.Request) plan.Result {
			result = decide(v)
			return result
		},
		Done: func(outcome Outcome) {
			if outcome.Err != nil || len(result.Records) != wantRecords {
				c.t.Fatalf("got %d records, want %d: %+v", len(result.Records), wantRecords, outcome)
			}
			result = plan.Result{}
		},
	}
}

func (c *busyCluster) runAll(requests []*Operation) {
	for round := range slices.Chunk(requests, requestsPerRound) {
		for _, op := range round {
			c.writer.Submit(op)
		}
		c.settle()
	}
}

func (c *busyCluster) fence(broker int32) {
	c.writer.Schedule(&Operation{Name: "fencing", Plan: func(v *plan.View) plan.Result { return plan.FenceBroker(v, broker) }})
	c.settle()
}
