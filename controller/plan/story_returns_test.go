package plan_test

// This file lets the stories run the controller's automatic preferred leader elections.

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/plan"
	"yakt/controller/report"
)

func init() { plan.ReturnLeaders = returnLeaders }

func returnLeaders(v *plan.View) func(*plan.View) plan.Result {
	cluster := brokerinfo.Cluster{Image: v.Image, Now: v.Now, Statuses: map[int32]report.BrokerStatus{}}
	for b := range v.Image.Brokers() {
		if !b.Fenced {
			cluster.Statuses[b.ID] = report.BrokerStatus{Condition: report.Serving}
		}
	}

	// With an interval of 0, the timer fires in each round, and no broker has to settle.
	const lagTime = 30 * time.Second
	history := elections.NewISRHistory(v.Image, v.Now, lagTime)
	returner := elections.NewLeaderReturner(history, v.Image, v.Now, &plan.Settings{LeaderImbalanceInterval: 0})
	if batch := returner.Round(cluster, &brokerinfo.Collector{Client: emptyLogs{}, Runner: emptyLogs{}}); batch != nil {
		return batch
	}
	return func(*plan.View) plan.Result { return plan.Result{} }
}

// emptyLogs stands for brokers whose logs all end at offset 0. They get no other request than ListOffsets.
type emptyLogs struct{ brokerinfo.Client }

func (emptyLogs) Context() context.Context { return context.Background() }
func (emptyLogs) Go(f func())              { f() }

func (emptyLogs) ListOffsets(_ context.Context, _ *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	resp := new(kmsg.ListOffsetsResponse)
	for _, topic := range req.Topics {
		answer := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			answer.Partitions = append(answer.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition})
		}
		resp.Topics = append(resp.Topics, answer)
	}
	return resp, nil
}
