// Package fakelogs lets a fake broker answer the controller's requests about its logs, as unclean recovery sends them.
package fakelogs

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire"
)

// Serve returns a value for FakeBroker.Serve, with which all logs of the broker end at one offset.
func Serve(end int64) func(context.Context, net.Listener, func()) {
	return func(ctx context.Context, listener net.Listener, waitWhileFrozen func()) {
		server := wire.NewServer(wire.Config{Handler: simulatedLogs{waitWhileFrozen: waitWhileFrozen, end: end}})
		_ = server.Serve(listener) // The end of the process closes the listener.
		_ = server.Shutdown(ctx)
	}
}

// simulatedLogs is the wire.Handler of a broker. Each log is from the first leader epoch. Its record with the
// highest timestamp is not the last, so the controller has to ask for the epoch too.
type simulatedLogs struct {
	waitWhileFrozen func()
	end             int64
}

func (simulatedLogs) Versions() []wire.APIVersions {
	return []wire.APIVersions{
		{Key: kmsg.Fetch.Int16(), Min: 13, Max: 13},
		{Key: kmsg.ListOffsets.Int16(), Min: 7, Max: 7},
		{Key: kmsg.ApiVersions.Int16(), Min: 0, Max: 4},
	}
}

func (l simulatedLogs) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	return func() (kmsg.Response, error) {
		l.waitWhileFrozen()

		resp := req.ResponseKind()
		switch resp := resp.(type) {
		case *kmsg.ApiVersionsResponse:
			for _, v := range l.Versions() {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: v.Key, MinVersion: v.Min, MaxVersion: v.Max})
			}
		case *kmsg.ListOffsetsResponse:
			resp.Topics = l.offsets(req.(*kmsg.ListOffsetsRequest))
		case *kmsg.FetchResponse:
			resp.Topics = l.epochs(req.(*kmsg.FetchRequest))
		}
		return resp, nil
	}, false
}

func (l simulatedLogs) offsets(req *kmsg.ListOffsetsRequest) (topics []kmsg.ListOffsetsResponseTopic) {
	const logEnd = -1
	for _, asked := range req.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			answer := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition}
			if p.Timestamp == logEnd {
				answer.Offset = l.end
			}
			topic.Partitions = append(topic.Partitions, answer)
		}
		topics = append(topics, topic)
	}
	return topics
}

func (l simulatedLogs) epochs(req *kmsg.FetchRequest) (topics []kmsg.FetchResponseTopic) {
	for _, asked := range req.Topics {
		topic := kmsg.FetchResponseTopic{TopicID: asked.TopicID}
		for _, p := range asked.Partitions {
			answer := kmsg.NewFetchResponseTopicPartition()
			answer.Partition = p.Partition
			answer.LogStartOffset = 0
			answer.DivergingEpoch = kmsg.FetchResponseTopicPartitionDivergingEpoch{EndOffset: l.end}
			topic.Partitions = append(topic.Partitions, answer)
		}
		topics = append(topics, topic)
	}
	return topics
}
