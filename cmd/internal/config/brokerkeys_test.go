package config

import (
	"testing"

	"yakt/controller/configs"
	"yakt/controller/image"
)

func TestOnlyADifferentValueOnABrokerIsIgnored(t *testing.T) {
	s := Default()
	s.Properties["num.partitions"] = "06"
	values := s.ControllerValues(new(image.Image))
	for _, key := range configs.ControllerKeys() {
		if len(values[key]) == 0 || values[key][0] == "" {
			t.Errorf("the controller has no value for %s", key)
		}
	}

	for _, test := range []struct{ key, onBroker, wantInEffect string }{
		{"delete.topic.enable", "false", "true"},
		{"delete.topic.enable", " TRUE", ""},
		{"num.partitions", "1", "6"},
		{"num.partitions", "6", ""},
		{"default.replication.factor", "3", ""},
		{"default.replication.factor", "4", "1"},
		{"log.retention.hours", "1", ""},
	} {
		inEffect := ""
		for _, ignored := range values.IgnoredOnBroker(map[string]string{test.key: test.onBroker}) {
			inEffect += ignored.Stored
		}
		if inEffect != test.wantInEffect {
			t.Errorf("%+v: got %q", test, inEffect)
		}
	}
}
