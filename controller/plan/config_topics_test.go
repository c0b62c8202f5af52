package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// apacheConfigs are the configs in a CreateTopics response of Apache Kafka 4.4.0: name, value and
// source. The request set retention.ms=1234 and cleanup.policy=compact in a new cluster.
const apacheConfigs = `
cleanup.policy compact 1
compression.gzip.level -1 5
compression.lz4.level 9 5
compression.type producer 5
compression.zstd.level 3 5
delete.retention.ms 86400000 5
errors.deadletterqueue.group.enable false 5
file.delete.delay.ms 60000 5
flush.messages 9223372036854775807 5
flush.ms 9223372036854775807 5
follower.replication.throttled.replicas  5
index.interval.bytes 4096 5
leader.replication.throttled.replicas  5
local.retention.bytes -2 5
local.retention.ms -2 5
max.compaction.lag.ms 9223372036854775807 5
max.decompressed.message.bytes 2147483639 5
max.message.bytes 1048588 5
message.timestamp.after.max.ms 3600000 5
message.timestamp.before.max.ms 9223372036854775807 5
message.timestamp.type CreateTime 5
min.cleanable.dirty.ratio 0.5 5
min.compaction.lag.ms 0 5
min.insync.replicas 1 3
preallocate false 5
remote.copy.lag.bytes -1 5
remote.copy.lag.ms 0 5
remote.log.copy.disable false 5
remote.log.delete.on.disable false 5
remote.storage.enable false 5
retention.bytes -1 5
retention.ms 1234 1
segment.bytes 1073741824 5
segment.index.bytes 10485760 5
segment.jitter.ms 0 5
segment.ms 604800000 5
unclean.leader.election.enable false 5
`

func TestCreateTopicsReturnsTheConfigsOfApache(t *testing.T) {
	s := newStory(t)
	s.reset(records.LatestMetadataVersion)
	s.startBrokers(1)
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = "a"
	topic.NumPartitions = 1
	topic.ReplicationFactor = 1
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "retention.ms", Value: kmsg.StringPtr("1234")},
		{Name: "cleanup.policy", Value: kmsg.StringPtr("compact")},
	}
	req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	r := request(s, CreateTopics, req)
	var got strings.Builder
	for _, c := range r.Response.(*kmsg.CreateTopicsResponse).Topics[0].Configs {
		if c.ReadOnly || c.IsSensitive {
			t.Errorf("the config is read-only or sensitive: %+v", c)
		}
		fmt.Fprintf(&got, "\n%s %s %d", c.Name, *c.Value, c.Source)
	}
	if got.String()+"\n" != apacheConfigs {
		t.Errorf("the response has the configs%s", got.String())
	}

	s.reset(records.DefaultMetadataVersion) // brokers 4.3 lack some of them
	s.startBrokers(1)
	r = request(s, CreateTopics, req)
	if n := len(r.Response.(*kmsg.CreateTopicsResponse).Topics[0].Configs); n != 33 {
		t.Errorf("a cluster with older brokers lists %d configs", n)
	}
}
