package perf

// This file measures what elections by the logs cost when all brokers have crashed.

import (
	"context"
	"flag"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/apache"
	"yakt/wire"
)

var failoverFlag = flag.Duration("failover", 0, "interval at which Recovery kills the active controller; 0 is never")

// BenchmarkRecovery kills all brokers of a storm's cluster and starts them again, in turn without and with elections by the
// logs. -fleet sets the number of brokers, and -failover kills the active controller at an interval meanwhile. It prints
// a table, described in docs/performance.md.
func BenchmarkRecovery(b *testing.B) {
	if *fleetFlag < racks {
		b.Skipf("set -fleet to at least %d brokers", racks)
	}

	seconds, memory, longest := map[bool]figures{}, map[bool]figures{}, map[bool]figures{}
	failovers := map[bool]figures{}
	for range *runsFlag {
		for _, enabled := range []bool{false, true} {
			setting := fmt.Sprint("yakt.unclean.recovery.enable=", enabled)
			start := func(t testing.TB) *apache.Controllers { return apache.StartYaktWith(t, setting) }
			b.Run(setting, func(b *testing.B) {
				s := newStorm(b, system{name: systems[0].name, start: start})
				s.profile(setting)
				took, killed := s.restartAllWithFailovers(*failoverFlag)

				seconds[enabled] = append(seconds[enabled], took.Seconds())
				failovers[enabled] = append(failovers[enabled], float64(killed))
				memory[enabled] = append(memory[enabled], float64(s.peakResidentBytes(b)>>20))
				longest[enabled] = append(longest[enabled], percentLedByLongestLog(s.witness.image()))
			})
		}
	}

	fmt.Printf("\n| %d brokers | by the metadata | by the logs | ratio |\n", *fleetFlag)
	fmt.Println("| --- | --- | --- | --- |")
	printRow := func(name string, row map[bool]figures) {
		fmt.Printf("| %s | %v | %v | %.2f |\n", name, row[false], row[true], row[true].median()/row[false].median())
	}
	printRow(allRestart, seconds)
	printRow(peakMemory, memory)
	printRow("partitions that their longest log leads, %", longest)
	if *failoverFlag > 0 {
		printRow("failovers", failovers)
	}
}

// restartAllWithFailovers runs restartAll, and restarts the active controller at an interval until that has ended.
// With an interval of 0, it restarts none.
func (s *storm) restartAllWithFailovers(interval time.Duration) (took time.Duration, failovers int) {
	began := time.Now()
	s.deadline = began.Add(*limitFlag)

	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = s.restartAll()
		took = time.Since(began)
	}()

	ticks := time.Tick(interval) // It is nil for 0.
	for {
		select {
		case <-ticks:
			s.Restart(int(s.describe(s.b).LeaderID) - 1)
			failovers++
		case <-ended:
			if err != nil {
				s.b.Fatalf("after %d failovers: %v", failovers, err)
			}
			return took, failovers
		}
	}
}

func percentLedByLongestLog(metadata *image.Image) float64 {
	count := 0
	metadata.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if p.Leader == slices.Max(p.Replicas) {
			count++
		}
		return true
	})
	return 100 * float64(count) / float64(metadata.NumPartitions())
}

// serveLogs returns the function with which a broker answers the controller's questions about logs.
func serveLogs(broker int32) func(context.Context, net.Listener, func()) {
	return func(ctx context.Context, listener net.Listener, waitWhileFrozen func()) {
		server := wire.NewServer(wire.Config{Handler: simulatedLogs{waitWhileFrozen: waitWhileFrozen, end: int64(broker)}})
		_ = server.Serve(listener) // The end of the process closes the listener.
		_ = server.Shutdown(ctx)
	}
}

// simulatedLogs is the wire.Handler of a broker. Each log is as long as the broker's id says, and is from the first leader
// epoch. Its record with the highest timestamp is not the last, so the controller has to ask for the epoch too.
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
