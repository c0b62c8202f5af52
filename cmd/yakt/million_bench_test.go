package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// The large cluster has a million partitions with three replicas, on thirty brokers in three racks.
// One in ten partitions has a replica that is not in sync.
const (
	largeBrokers    = 30
	largePartitions = 100 // of each topic
	largeRequest    = 50  // topics in a request, which may write 10,000 records
	largeLagging    = 10  // one partition of this many has a replica that is not in sync
)

func largeTopics() int { return tier.BenchmarkSize(10_000, 2*largeRequest) }

// BenchmarkMillion measures a node with a million partitions. The node keeps its data in the
// temporary directory. One run reports many figures, so use -benchtime 1x.
func BenchmarkMillion(b *testing.B) {
	keepHeapFloor()
	for b.Loop() {
		million(b)
	}
}

func million(b *testing.B) {
	heap := heapInUse()
	dir := b.TempDir()
	n, _ := cmdtest.RunNode(b, cmdtest.SettingsIn(dir))
	start := time.Now()
	c := &large{b: b, controller: n.Controller()}
	c.fill()
	partitions := n.Controller().Image().NumPartitions()
	b.ReportMetric(float64(partitions)/time.Since(start).Seconds(), "partitions/s")
	b.ReportMetric(float64(heapInUse()-heap)/float64(partitions), "heap-B/partition")

	quiet := c.alterations()
	b.ReportMetric(mean(quiet), "alter-µs")
	b.ReportMetric(float64(slices.Max(quiet).Microseconds())/1000, "quiet-ms")

	// The longest change during a snapshot shows how long the snapshot blocks the writer. It
	// includes an fsync. On a busy machine a change may take as long without a snapshot, see
	// quiet-ms.
	var snapshotting atomic.Bool
	snapshotting.Store(true)
	done := make(chan error, 1)
	start = time.Now()
	go func() {
		defer snapshotting.Store(false)
		done <- n.Log().Snapshot()
	}()
	var during []time.Duration
	for i := 0; i == 0 || snapshotting.Load(); i++ {
		during = append(during, c.alter(i, i+1))
	}
	if err := <-done; err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(time.Since(start).Milliseconds()), "snapshot-ms")
	slices.Sort(during)
	b.ReportMetric(float64(during[len(during)-1].Microseconds())/1000, "stall-ms")
	b.ReportMetric(float64(during[len(during)*99/100].Microseconds())/1000, "stall-99%-ms")

	start = time.Now()
	c.setFenced(105, true)
	b.ReportMetric(float64(time.Since(start).Milliseconds()), "fence-ms")
	n.Controller().Image().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.Leader == 105 {
			b.Errorf("the fenced broker leads %s-%d", t.Name, id)
		}
		return !b.Failed()
	})

	cmdtest.StopNode(b, n)
	start = time.Now()
	n, _ = cmdtest.RunNode(b, cmdtest.SettingsIn(dir))
	b.ReportMetric(float64(time.Since(start).Milliseconds()), "restart-ms")
	if got := n.Controller().Image().NumPartitions(); got != partitions {
		b.Errorf("%d partitions after the restart, %d before", got, partitions)
	}
	cmdtest.StopNode(b, n)
	c.inMemory(dir)
}

// inMemory measures changes with a copy of the directory in memory. That shows the cost of a change
// without the disk. Without /dev/shm it measures nothing.
func (c *large) inMemory(dir string) {
	const memory = "/dev/shm"
	if _, err := os.Stat(memory); err != nil {
		return
	}
	copied, err := os.MkdirTemp(memory, "yakt-")
	if err != nil {
		c.b.Fatal(err)
	}
	defer os.RemoveAll(copied)
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		c.b.Fatal(err)
	}
	n, _ := cmdtest.RunNode(c.b, cmdtest.SettingsIn(copied))
	defer cmdtest.StopNode(c.b, n)
	c.controller = n.Controller()
	c.setFenced(105, false)
	c.b.ReportMetric(mean(c.alterations()), "alter-in-memory-µs")
}

func (c *large) setFenced(broker int32, fenced bool) {
	change := plan.RegistrationChange{BrokerID: broker, Fenced: &fenced}
	answer, err := c.controller.Run(c.b.Context(), access.Caller{}, change)
	if err != nil || answer.Refusal != nil {
		c.b.Fatal(err, answer.Refusal)
	}
}

// alterations makes 2000 changes, one after another, and returns the time of each.
func (c *large) alterations() []time.Duration {
	took := make([]time.Duration, tier.BenchmarkSize(2000, 20))
	for i := range took {
		took[i] = c.alter(i, i+1)
	}
	return took
}

// mean returns the mean in microseconds.
func mean(all []time.Duration) float64 {
	var sum time.Duration
	for _, d := range all {
		sum += d
	}
	return float64(sum.Microseconds()) / float64(len(all))
}

// heapInUse returns the bytes of reachable objects.
func heapInUse() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// large creates and changes the large cluster.
type large struct {
	b          *testing.B
	controller *controller.Controller
	topics     []records.UUID
}

// ask sends a request to the controller.
func (c *large) ask(req kmsg.Request) kmsg.Response {
	resp, err := c.controller.Handle(c.b.Context(), access.Caller{}, req)
	if err != nil {
		c.b.Fatal(err)
	}
	return resp
}

func (c *large) fill() {
	for id := range int32(largeBrokers) {
		rack := fmt.Sprintf("rack-%d", id%3)
		answer, err := c.controller.Run(c.b.Context(), access.Caller{},
			plan.ManualBroker{BrokerID: 100 + id, Host: "127.0.0.1", Port: uint16(9000 + id), Rack: &rack})
		if err != nil || answer.Refusal != nil {
			c.b.Fatal(err, answer.Refusal)
		}
	}
	for len(c.topics) < largeTopics() {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version = 7
		for i := range largeRequest {
			topic := kmsg.NewCreateTopicsRequestTopic()
			topic.Topic = fmt.Sprintf("topic-%06d", len(c.topics)+i)
			topic.NumPartitions = largePartitions
			topic.ReplicationFactor = 3
			req.Topics = append(req.Topics, topic)
		}
		for _, topic := range c.ask(req).(*kmsg.CreateTopicsResponse).Topics {
			if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
				c.b.Fatalf("create %s: %v", topic.Topic, err)
			}
			c.topics = append(c.topics, topic.TopicID)
		}
	}
	for from := 0; from < largeTopics()*largePartitions/largeLagging; from += 1000 {
		c.alter(from, from+1000)
	}
}

// alter shrinks or grows the ISRs of the given range of lagging partitions, with the requests that
// their leaders would send. It returns the time until all changes are committed. Numbers beyond the
// last partition start again at the first.
func (c *large) alter(from, to int) (took time.Duration) {
	img := c.controller.Image()
	byLeader := map[int32]*kmsg.AlterPartitionRequest{}
	for i := from; i < to; i++ {
		at := i * largeLagging % (largeTopics() * largePartitions)
		id, partition := c.topics[at/largePartitions], int32(at%largePartitions)
		topic, _ := img.Topic(id)
		p, _ := topic.Partition(partition)
		req := byLeader[p.Leader]
		if req == nil {
			broker, _ := img.Broker(p.Leader)
			req = kmsg.NewPtrAlterPartitionRequest()
			req.Version = 3
			req.BrokerID = p.Leader
			req.BrokerEpoch = broker.Epoch
			byLeader[p.Leader] = req
		}
		isr := p.Replicas
		if len(p.ISR) == len(p.Replicas) {
			isr = p.Replicas[:2]
			if p.Leader == p.Replicas[2] {
				isr = p.Replicas[1:]
			}
		}
		change := kmsg.NewAlterPartitionRequestTopicPartition()
		change.Partition = partition
		change.LeaderEpoch = p.LeaderEpoch
		change.PartitionEpoch = p.PartitionEpoch
		for _, replica := range isr {
			change.NewEpochISR = append(change.NewEpochISR,
				kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: replica, BrokerEpoch: -1})
		}
		if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != id {
			t := kmsg.NewAlterPartitionRequestTopic()
			t.TopicID = id
			req.Topics = append(req.Topics, t)
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, change)
	}
	start := time.Now()
	for _, req := range byLeader {
		resp := c.ask(req).(*kmsg.AlterPartitionResponse)
		if resp.ErrorCode != 0 {
			c.b.Fatal(kerr.ErrorForCode(resp.ErrorCode))
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					c.b.Fatal(kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
	}
	return time.Since(start)
}
