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
			cfg.AskConfigs = func(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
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
