package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// TestLeadersAreBalancedAtIntervals makes broker 12 the preferred leader of a partition that 11
// leads. An interval of 0 turns the balance off.
func TestLeadersAreBalancedAtIntervals(t *testing.T) {
	for interval, want := range map[time.Duration]int32{0: 11, 300 * time.Second: 12} {
		clock := &testClock{}
		clock.add(1_700_000_000_000)
		c, _ := startWith(t, func(cfg *Config) {
			cfg.Clock, cfg.Settings.LeaderImbalanceInterval = clock.now, interval
		})
		registerManually(t, c, 11, 9092)
		registerManually(t, c, 12, 9093)

		create := kmsg.NewPtrCreateTopicsRequest()
		create.Version = 7
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "orders", -1, -1
		topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{11, 12}}}
		create.Topics = append(create.Topics, topic)
		handle[*kmsg.CreateTopicsResponse](t, c, create)

		reorder := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		reorder.Version = 1
		reorder.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic:      "orders",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{12, 11}}},
		}}
		handle[*kmsg.AlterPartitionAssignmentsResponse](t, c, reorder)

		leader := func(after time.Duration) int32 {
			t.Helper()
			clock.add(after.Milliseconds())
			onLoop(c, c.maintain)
			// This request changes nothing. It runs after the maintenance.
			handle[*kmsg.AlterPartitionAssignmentsResponse](t, c, reorder)
			orders, ok := c.Image().TopicByName("orders")
			if !ok {
				t.Fatal("there is no topic")
			}
			p, _ := orders.Partition(0)
			return p.Leader
		}
		if got := leader(299 * time.Second); got != 11 {
			t.Errorf("interval %v: after 299 s the leader is %d", interval, got)
		}
		if got := leader(time.Second); got != want {
			t.Errorf("interval %v: after 300 s the leader is %d, want %d", interval, got, want)
		}
	}
}

// TestIdleClusterGetsNoOps moves the clock while nothing changes. Only a living broker needs the
// records.
func TestIdleClusterGetsNoOps(t *testing.T) {
	clock := &testClock{}
	clock.add(1_700_000_000_000)
	c, _ := startWith(t, func(cfg *Config) {
		cfg.Clock, cfg.Settings.MaxIdleInterval = clock.now, 5*time.Second
	})
	// written returns the number of records that the maintenance writes after a time.
	written := func(after time.Duration) int64 {
		t.Helper()
		before := c.Image().EndOffset()
		clock.add(after.Milliseconds())
		onLoop(c, c.maintain)
		registerManually(t, c, 102, 9092) // changes nothing, and runs after the maintenance
		return c.Image().EndOffset() - before
	}
	registerManually(t, c, 102, 9092)
	if n := written(time.Hour); n != 0 {
		t.Errorf("%d records without a living broker", n)
	}
	unfence, _ := beat(t, c, register(t, c, 101), nil)
	unfence()
	for _, step := range []struct {
		after time.Duration
		want  int64
	}{{4 * time.Second, 0}, {1100 * time.Millisecond, 1}, {4 * time.Second, 0}, {1100 * time.Millisecond, 1}} {
		if n := written(step.after); n != step.want {
			t.Errorf("%d records after another %v, want %d", n, step.after, step.want)
		}
	}
}

// TestExpiredTokensAreRemovedAtIntervals creates a token that works for a second. The check comes
// once in a minute, and writes nothing without an expired token.
func TestExpiredTokensAreRemovedAtIntervals(t *testing.T) {
	clock := &testClock{}
	clock.add(1_700_000_000_000)
	c, _ := startWith(t, func(cfg *Config) {
		cfg.Clock = clock.now
		cfg.Settings.TokenKey, cfg.Settings.TokenMaxLifetime = image.Secret("key"), time.Second
		cfg.Settings.TokenExpiry, cfg.Settings.TokenCheckInterval = time.Second, time.Minute
	})
	create := kmsg.NewPtrCreateDelegationTokenRequest()
	create.Version = 3
	resp, err := c.Handle(t.Context(), alice, create)
	if created, ok := resp.(*kmsg.CreateDelegationTokenResponse); err != nil || !ok || created.ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	registerManually(t, c, 102, 9092)
	// written returns the number of records that the maintenance writes after a time.
	written := func(after time.Duration) int64 {
		t.Helper()
		before := c.Image().EndOffset()
		clock.add(after.Milliseconds())
		onLoop(c, c.maintain)
		registerManually(t, c, 102, 9092) // changes nothing, and runs after the maintenance
		return c.Image().EndOffset() - before
	}
	for i, step := range []struct {
		after time.Duration
		want  int64
	}{{0, 0}, {59 * time.Second, 0}, {time.Second, 1}, {time.Minute, 0}} {
		if n := written(step.after); n != step.want {
			t.Errorf("step %d: %d records, want %d", i, n, step.want)
		}
	}
}
