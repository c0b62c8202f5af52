package main

// This file has the fake brokers of a remedyScene that describe their disks and their properties files.

import (
	"context"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/wire"
)

// describingBroker is the wire.Handler of a broker whose replicas are empty.
type describingBroker struct {
	id         int32
	image      func() *image.Image
	properties map[string]string
}

// startDescribingBrokers starts some brokers with the ids from 101 on, which all have the same properties.
func (s *remedyScene) startDescribingBrokers(count int32, properties map[string]string) (brokers []*harness.FakeBroker) {
	for id := int32(101); id < 101+count; id++ {
		b := s.newFakeBroker(id)
		b.Serve = func(ctx context.Context, listener net.Listener, _ func()) {
			server := wire.NewServer(wire.Config{Handler: describingBroker{id, s.image, properties}})
			_ = server.Serve(listener) // The end of the process closes the listener.
			_ = server.Shutdown(ctx)
		}
		s.start(b)
		brokers = append(brokers, b)
	}
	return brokers
}

// crash kills one of those brokers, and waits for its early fencing.
func (s *remedyScene) crash(b *harness.FakeBroker) {
	b.Stop()
	awaitAdvice(s.t, s.first.Addr(), "yakt status", "BROKER_FENCED", "port")
}

func (describingBroker) Versions() []wire.APIVersions {
	return []wire.APIVersions{
		{Key: kmsg.ApiVersions.Int16(), Max: 4},
		{Key: kmsg.DescribeConfigs.Int16(), Min: 1, Max: 4},
		{Key: kmsg.DescribeLogDirs.Int16(), Min: 1, Max: 4},
	}
}

func (b describingBroker) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	return func() (kmsg.Response, error) {
		resp := req.ResponseKind()
		switch resp := resp.(type) {
		case *kmsg.ApiVersionsResponse:
			for _, v := range b.Versions() {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: v.Key, MinVersion: v.Min, MaxVersion: v.Max})
			}
		case *kmsg.DescribeConfigsResponse:
			resp.Resources = []kmsg.DescribeConfigsResponseResource{{Configs: b.configs(req.(*kmsg.DescribeConfigsRequest))}}
		case *kmsg.DescribeLogDirsResponse:
			resp.Dirs = []kmsg.DescribeLogDirsResponseDir{b.disk()}
		}
		return resp, nil
	}, false
}

func (b describingBroker) configs(req *kmsg.DescribeConfigsRequest) (all []kmsg.DescribeConfigsResponseResourceConfig) {
	asked := req.Resources[0].ConfigNames
	for name, value := range b.properties {
		if asked == nil || slices.Contains(asked, name) {
			inFile := kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: name, Value: &value, Source: kmsg.ConfigSourceStaticBrokerConfig}
			config := kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: inFile.Source}
			config.ConfigSynonyms = append(config.ConfigSynonyms, inFile)
			all = append(all, config)
		}
	}
	return all
}

func (b describingBroker) disk() kmsg.DescribeLogDirsResponseDir {
	disk := kmsg.DescribeLogDirsResponseDir{Dir: "/data", TotalBytes: 1 << 40, UsableBytes: 1 << 39}
	b.image().EachPartitionOfBroker(b.id, func(t *image.Topic, id int32, _ *image.Partition) bool {
		partitions := []kmsg.DescribeLogDirsResponseDirTopicPartition{{Partition: id}}
		disk.Topics = append(disk.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: t.Name, Partitions: partitions})
		return true
	})
	return disk
}
