package apache

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestRepairKeepsRecordsAboveTheHighWatermark writes with acks=1 while the ISR is too small. The new
// replica joins the ISR long before it has those records.
func TestRepairKeepsRecordsAboveTheHighWatermark(t *testing.T) {
	tier.Soak(t, "policies")
	needJava(t)
	c := startBalanced(t, harness.StartQuorum(t), 3)
	c.assign(t, balancedTopic, 102, 101)
	c.write(t, kgo.AllISRAcks(), 10)
	c.brokers[1].Kill()
	c.awaitPartition(t, 101, 101)
	c.write(t, kgo.LeaderAck(), 2000)
	t.Log(c.yakt(t, "drain", "102", "--yes", "--wait", "--disk-limit", "98"))
	c.awaitPartition(t, 103, 101, 103)
	c.awaitRecords(t, 2010)
}

func TestUncleanElectionTakesTheLongestLog(t *testing.T) {
	tier.Soak(t, "crashes")
	t.Parallel()
	needJava(t)
	c := startBalanced(t, harness.StartQuorum(t, "--override", noRebalance), 3)
	last, stale, gone := c.brokers[0], c.brokers[1], c.brokers[2]
	c.assign(t, balancedTopic, 102, 101, 103)
	c.write(t, kgo.AllISRAcks(), 10)
	stale.Stop(t)
	c.awaitPartition(t, 101, 101, 103)
	c.write(t, kgo.AllISRAcks(), 90)
	gone.Kill()
	c.awaitPartition(t, 101, 101)
	last.Kill()
	c.awaitPartition(t, -1)
	last.Start(t)
	stale.Start(t)
	harness.Eventually(t, 2*time.Minute, "the dry run compares both logs", func() error {
		page, _ := harness.RunYakt(t, c.command("elect", balancedTopic, "--unclean")...)
		for _, want := range []string{"Broker 101 would lead", "101 ends at offset 100 in epoch 1", "102 ends at offset 10 in epoch 0"} {
			if !strings.Contains(page, want) {
				return fmt.Errorf("it says: %s", page)
			}
		}
		return nil
	})
	t.Log(c.yakt(t, "elect", balancedTopic, "--unclean", "--yes"))
	c.awaitPartition(t, 101, 101, 102)
	c.awaitRecords(t, 100)

	// A leader without a follower does not report that it has recovered. Its partition must move all the same.
	stale.Stop(t)
	c.awaitPartition(t, 101, 101)
	last.Kill()
	c.awaitPartition(t, -1)
	stale.Start(t)
	stale.WaitUnfenced(t)
	harness.Eventually(t, 2*time.Minute, "the other broker leads", func() error {
		_, err := harness.RunYakt(t, c.command("elect", balancedTopic, "--unclean", "--yes")...)
		return err
	})
	c.awaitPartition(t, 102, 102)
	c.addBrokers(t, 1)
	c.yakt(t, "drain", "101", "--yes", "--disk-limit", "98")
	c.awaitPartition(t, 102, 102, 104)
	c.awaitRecords(t, 100)
}

// assign creates a topic with one partition and min.insync.replicas=2.
func (c *balanced) assign(t *testing.T, topic string, replicas ...int32) {
	for _, b := range c.brokers {
		b.WaitUnfenced(t)
	}
	createAssigned(t, c.brokers[0].Client(t), topic, replicas, "min.insync.replicas=2")
}

// write sends records of 64 KiB.
func (c *balanced) write(t *testing.T, acks kgo.Acks, n int) {
	client := c.brokers[0].Client(t, kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	value, records := make([]byte, 64<<10), make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: balancedTopic, Value: value}
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func (c *balanced) awaitPartition(t *testing.T, leader int32, isr ...int32) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, fmt.Sprint("the leader is ", leader, " with the ISR ", isr), func() error {
		topic, _ := c.metadata(t).Topic(balancedTopic)
		if p := topic.Partitions[0]; p.Leader != leader || !slices.Equal(slices.Sorted(slices.Values(p.ISR)), isr) {
			return fmt.Errorf("the partition is %+v", p)
		}
		return nil
	})
}

// awaitRecords waits until consumers can read so many records. A producer's retries may add some.
func (c *balanced) awaitRecords(t *testing.T, n int64) {
	t.Helper()
	harness.Eventually(t, time.Minute, "all records are there", func() error {
		ends, err := c.admin.ListEndOffsets(t.Context(), balancedTopic)
		if end, _ := ends.Lookup(balancedTopic, 0); err != nil || end.Offset < n {
			return fmt.Errorf("the log ends at %+v, expected %d: %v", end, n, err)
		}
		return nil
	})
}
