package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// TestCreatedConfigsFollowTheDefaultsWithinARound uses one view for several plans, as the writer does.
func TestCreatedConfigsFollowTheDefaultsWithinARound(t *testing.T) {
	s := &story{tb: t, commands: storyCommands}
	s.reset(records.DefaultMetadataVersion)
	s.startBrokers(1)
	v := s.view()

	create := func(configs ...kmsg.CreateTopicsRequestTopicConfig) []kmsg.CreateTopicsResponseTopicConfig {
		topic := kmsg.CreateTopicsRequestTopic{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1, Configs: configs}
		result := CreateTopics(v, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
		return result.Response.(*kmsg.CreateTopicsResponse).Topics[0].Configs
	}
	setDefault := func(value *string) {
		v = v.afterRecords([]records.Record{&records.Config{ResourceType: image.ConfigBroker, Name: "log.retention.bytes", Value: value}})
	}
	want := func(configs []kmsg.CreateTopicsResponseTopicConfig, value string) {
		t.Helper()
		for _, config := range configs {
			if config.Name == "retention.bytes" && *config.Value == value {
				return
			}
		}
		t.Errorf("the response does not have retention.bytes=%s", value)
	}

	first := create()
	want(create(kmsg.CreateTopicsRequestTopicConfig{Name: "retention.bytes", Value: new("7")}), "7")
	want(create(), "-1")
	for _, value := range []string{"1", "2"} {
		setDefault(new(value))
		want(create(), value)
	}
	setDefault(nil)
	want(create(), "-1")
	want(first, "-1")
}
