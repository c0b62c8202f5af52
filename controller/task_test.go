package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
)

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

// withoutMinISR gives a controller the default settings for min.insync.replicas, and lets virtual time pass without a fencing.
func withoutMinISR(cfg *Config) {
	cfg.Clock = time.Now
	cfg.Settings.SessionTimeout = time.Hour
	cfg.Settings.MinISRUnset = true
}

func TestNewClusterAdoptsTheMinISRInItsBrokersFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithOrders(t, func(cfg *Config) {
			withoutMinISR(cfg)
			brokersOf(cfg).Configs = func(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
				inFile := kmsg.DescribeConfigsResponseResourceConfig{Name: configs.MinISR, Value: new("3")}
				inFile.Source = kmsg.ConfigSourceStaticBrokerConfig
				return []kmsg.DescribeConfigsResponseResourceConfig{inFile}, nil
			}
		})

		time.Sleep(10 * time.Second) // in virtual time
		if stored := minisr.OfCluster(c.Image()); stored != 3 {
			t.Errorf("the cluster stores %d, want the 3 of its broker's file", stored)
		}
	})
}

func TestReassignmentOfASingleReplicaHoldsItsMinISRUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithOrders(t, withoutMinISR)
		register(t, c, 102)
		reassign := func(replicas []int32) {
			resp := handle[*kmsg.AlterPartitionAssignmentsResponse](t, c, &kmsg.AlterPartitionAssignmentsRequest{
				Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
					Topic: "orders", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
				}},
			})
			if resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
				t.Fatalf("the reassignment to %v got %+v", replicas, resp)
			}
			time.Sleep(10 * time.Second) // in virtual time
		}

		reassign([]int32{102})
		orders, _ := c.Image().TopicByName("orders")
		p, _ := orders.Partition(0)
		if own := minisr.OfTopic(c.Image(), "orders"); own != 1 || !p.Reassigning() {
			t.Fatalf("the partition is %+v with a minimum of %d, want a move with 1", p, own)
		}

		reassign(nil)
		if own := minisr.OfTopic(c.Image(), "orders"); own != 0 {
			t.Errorf("after the cancellation, the topic still sets a minimum of %d", own)
		}
	})
}
