// Package fakelogs lets a fake broker answer the controller's requests about its logs, as unclean recovery sends them, about
// their sizes, and about its min.insync.replicas.
package fakelogs

import (
	"context"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire"
)

// Serve returns a value for FakeBroker.Serve, with which all logs of the broker end at one offset.
func Serve(end int64) func(context.Context, net.Listener, func()) {
	return serve(simulatedLogs{end: end})
}

// ServeWithMinISR is Serve for a broker with empty logs that also describes the min.insync.replicas in its file, and the one
// that it applies. With 1 the file sets none, and the broker describes Kafka's default.
func ServeWithMinISR(inFile int, applied func() int) func(context.Context, net.Listener, func()) {
	return serve(simulatedLogs{minISRInFile: inFile, appliedMinISR: applied})
}

// TopicSizes has the sizes of one topic's replicas on a broker.
type TopicSizes = kmsg.DescribeLogDirsResponseDirTopic

// ServeWithSizes is ServeWithMinISR for a broker that applies the default of a new cluster, and also describes its only log
// directory. A function lists the logs there.
func ServeWithSizes(sizes func() []TopicSizes) func(context.Context, net.Listener, func()) {
	return serve(simulatedLogs{minISRInFile: 1, appliedMinISR: func() int { return 2 }, sizes: sizes})
}

func serve(logs simulatedLogs) func(context.Context, net.Listener, func()) {
	return func(ctx context.Context, listener net.Listener, waitWhileFrozen func()) {
		handler := logs
		handler.waitWhileFrozen = waitWhileFrozen
		server := wire.NewServer(wire.Config{Handler: handler})
		_ = server.Serve(listener) // The end of the process closes the listener.
		_ = server.Shutdown(ctx)
	}
}

// simulatedLogs is the wire.Handler of a broker. Each log is from the first leader epoch. Its record with the
// highest timestamp is not the last, so the controller has to ask for the epoch too.
type simulatedLogs struct {
	waitWhileFrozen func()
	end             int64
	minISRInFile    int
	// appliedMinISR is nil for a broker that describes no configs.
	appliedMinISR func() int
	// sizes is nil for a broker that describes no log directory.
	sizes func() []TopicSizes
}

func (l simulatedLogs) Versions() []wire.APIVersions {
	versions := []wire.APIVersions{
		{Key: kmsg.Fetch.Int16(), Min: 13, Max: 13},
		{Key: kmsg.ListOffsets.Int16(), Min: 7, Max: 7},
		{Key: kmsg.ApiVersions.Int16(), Min: 0, Max: 4},
	}
	if l.appliedMinISR != nil {
		versions = append(versions, wire.APIVersions{Key: kmsg.DescribeConfigs.Int16(), Min: 1, Max: 4})
	}
	if l.sizes != nil {
		versions = append(versions, wire.APIVersions{Key: kmsg.DescribeLogDirs.Int16(), Min: 4, Max: 4})
	}
	return versions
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
		case *kmsg.DescribeConfigsResponse:
			resp.Resources = []kmsg.DescribeConfigsResponseResource{{Configs: l.configs()}}
		case *kmsg.DescribeLogDirsResponse:
			sizes := l.sizesOf(req.(*kmsg.DescribeLogDirsRequest).Topics)
			resp.Dirs = []kmsg.DescribeLogDirsResponseDir{{Dir: "/data", TotalBytes: 1 << 50, UsableBytes: 1 << 49, Topics: sizes}}
		}
		return resp, nil
	}, false
}

func (l simulatedLogs) configs() []kmsg.DescribeConfigsResponseResourceConfig {
	const name = "min.insync.replicas"
	source := kmsg.ConfigSourceStaticBrokerConfig
	if l.minISRInFile == 1 {
		source = kmsg.ConfigSourceDefaultConfig
	}
	return []kmsg.DescribeConfigsResponseResourceConfig{{
		Name:  name,
		Value: new(strconv.Itoa(l.appliedMinISR())),
		ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
			{Name: name, Value: new(strconv.Itoa(l.minISRInFile)), Source: source},
		},
	}}
}

// sizesOf returns the sizes of some topics. As in Kafka, nil means all topics.
func (l simulatedLogs) sizesOf(asked []kmsg.DescribeLogDirsRequestTopic) (sizes []TopicSizes) {
	switch {
	case asked == nil:
		return l.sizes()
	case len(asked) == 0:
		return nil
	}

	isAsked := map[string]bool{}
	for _, topic := range asked {
		isAsked[topic.Topic] = true
	}
	for _, topic := range l.sizes() {
		if isAsked[topic.Topic] {
			sizes = append(sizes, topic)
		}
	}
	return sizes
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
