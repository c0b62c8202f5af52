package image_test

import (
	"fmt"

	"yakt/controller/image"
	"yakt/records"
)

// This example replays records. An image that was taken earlier keeps its state.
func Example() {
	topicID := records.UUID{1}
	brokers := []int32{101, 102}

	edit := new(image.Image).Edit()
	edit.Replay(&records.Topic{Name: "orders", TopicID: topicID}, 0)
	edit.Replay(&records.Partition{TopicID: topicID, PartitionID: 0, Replicas: brokers, ISR: brokers, Leader: 101}, 1)
	before := edit.Image()

	failover := records.NewPartitionChange(topicID, 0)
	failover.Leader = 102
	failover.ISR = []int32{102}
	edit.Replay(failover, 2)
	after := edit.Image()

	for _, img := range []*image.Image{before, after} {
		topic, _ := img.TopicByName("orders")
		p, _ := topic.Partition(0)
		fmt.Printf("after %d records: leader %d in epoch %d, ISR %v\n", img.EndOffset(), p.Leader, p.LeaderEpoch, p.ISR)
	}
	// Output:
	// after 2 records: leader 101 in epoch 0, ISR [101 102]
	// after 3 records: leader 102 in epoch 1, ISR [102]
}
