package configs

import (
	"strings"
	"testing"
)

func TestRefusalSaysWhoseKeyItIs(t *testing.T) {
	for setting, want := range map[string]string{
		"delete.topic.enable=false":                   "file of each controller",
		"num.partitions=3":                            "creates automatically",
		"group.consumer.max.session.timeout.ms=90000": "each broker and each controller",
		"log.retention.hours=1":                       "the broker's properties file",
		"kafka.server.KafkaApis=debug":                "brokers log-level",
		"root=WARN":                                   "brokers log-level",
		"unclean.leader.election.enable=true":         "",
		"kafka.server.plugin.url=http://a":            "",
		"com.example.log.level=DEBUG":                 "",
	} {
		name, value, _ := strings.Cut(setting, "=")
		if got := CheckDynamic(name, value, true); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", setting, got, want)
		}
	}

	for name, want := range map[string]string{
		"yakt.early.fencing.enable": "Brokers ignore it", "broker.session.timeout.ms": "Brokers ignore it", "org.apache.kafka": "a logger",
	} {
		if got := CheckBrokerKey(name, true); !strings.Contains(got, want) {
			t.Errorf("a stored %s: got %q, want %q", name, got, want)
		}
	}
}

func TestControllerKeysAreKeysOfBrokers(t *testing.T) {
	for _, name := range ControllerKeys() {
		if BrokerType(name) == 0 {
			t.Errorf("Kafka has no key %s", name)
		}
	}
}
