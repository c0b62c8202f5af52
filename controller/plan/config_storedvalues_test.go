package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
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

func TestNoBreakSpaceIsPartOfACordonedDirectory(t *testing.T) {
	for value, want := range map[string]int16{
		" ":        0,
		"\t/a\x00": 0,
		"\u00a0":   kerr.InvalidConfig.Code,
		"/a\u00a0": kerr.InvalidConfig.Code,
	} {
		s := largeTopic(t, 1, 1)
		s.write(&records.Config{ResourceType: image.ConfigBroker, ResourceName: "1", Name: cordonedLogDirs, Value: new("/a,/b")})
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: cordonedLogDirs, Value: &value}},
		}}
		resp := request(s, IncrementalAlterConfigs, req).Response.(*kmsg.IncrementalAlterConfigsResponse)
		if got := resp.Resources[0].ErrorCode; got != want {
			t.Errorf("%q gets error %d, want %d", value, got, want)
		}
	}
}

func TestElectionsIgnoreControlCharactersAroundAValueAsKafkaDoes(t *testing.T) {
	s := largeTopic(t, 1, 3)
	for key, value := range map[string]string{configs.MinISR: "2\x00", "unclean.leader.election.enable": "\x01true"} {
		s.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "large", Name: key, Value: &value})
	}
	topic, _ := s.image.Topic(incarnation("large"))
	if rules := s.view().topicRules(topic); rules.minISR != 2 || !rules.unclean {
		t.Errorf("got %+v, want a minimum of 2 and unclean elections", rules)
	}
}
