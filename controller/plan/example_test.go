package plan_test

import (
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// This example plans a request in a cluster with one broker. The plan changes nothing: its caller has to commit the
// records before it sends the response.
func ExampleCreateTopics() {
	edit := new(image.Image).Edit()
	edit.Replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)}, 0)
	edit.Replay(&records.RegisterBroker{BrokerID: 101, BrokerEpoch: 1}, 1)
	view := &plan.View{Image: edit.Image(), NextOffset: 2, Settings: &plan.Settings{}, Rand: rand.New(rand.NewPCG(1, 2))}

	result := plan.CreateTopics(view, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: "orders", NumPartitions: 2, ReplicationFactor: 1},
		{Topic: "payments", NumPartitions: 1, ReplicationFactor: 3},
	}})

	for _, record := range result.Records {
		switch r := record.(type) {
		case *records.Topic:
			fmt.Println("record: topic", r.Name)
		case *records.Partition:
			fmt.Println("record: partition", r.PartitionID, "on", r.Replicas)
		}
	}
	for _, topic := range result.Response.(*kmsg.CreateTopicsResponse).Topics {
		if refusal := kerr.TypedErrorForCode(topic.ErrorCode); refusal != nil {
			fmt.Println("refused:", topic.Topic, "with", refusal.Message)
		}
	}
	// Output:
	// record: topic orders
	// record: partition 0 on [101]
	// record: partition 1 on [101]
	// refused: payments with INVALID_REPLICATION_FACTOR
}
