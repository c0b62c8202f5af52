package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

func TestConfigsAreStoredAsBrokersCanReadThem(t *testing.T) {
	const replicas, rate = "leader.replication.throttled.replicas", "follower.replication.throttled.rate"
	const session = "consumer.session.timeout.ms"
	for _, c := range []struct{ key, requested, stored string }{
		{replicas, "0:1, 1:2", "0:1,1:2"},
		{replicas, "0:1 ,,1:2", "0:1,1:2"},
		{replicas, ",0:1", "0:1"},
		{replicas, "0:1 ,", "0:1"},
		{replicas, "*,", "*"},
		{replicas, ", ,", ""},
		{rate, " 100\n", "100"},
		{session, "50000 ", "50000"},

		// Brokers read these, so they stay as they are.
		{replicas, " 0:1,1:2, ", " 0:1,1:2, "},
		{replicas, " * ", " * "},
		{"retention.ms", " 100 ", " 100 "},
	} {
		s := largeTopic(t, 1, 1)
		kind := image.ConfigTopic
		name := "large"
		switch c.key {
		case rate:
			kind = image.ConfigBroker
			name = ""
		case session:
			kind = image.ConfigGroup
		}
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceType(kind), ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.key, Value: &c.requested}},
		}}
		request(s, IncrementalAlterConfigs, req)
		if got, ok := s.image.Config(kind, name, c.key); !ok || got != c.stored {
			t.Errorf("%s=%q is stored as %q (%v), want %q", c.key, c.requested, got, ok, c.stored)
		}
		if kind != image.ConfigTopic {
			continue
		}

		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: "new", NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: c.key, Value: &c.requested}},
		}}
		request(s, CreateTopics, create)
		if got, ok := s.image.Config(kind, "new", c.key); !ok || got != c.stored {
			t.Errorf("a new topic has %s=%q as %q (%v), want %q", c.key, c.requested, got, ok, c.stored)
		}
	}
}
