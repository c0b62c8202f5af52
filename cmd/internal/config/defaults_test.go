package config_test

import (
	"os"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/controller/configs"
)

func TestEachAppliedKeyOfKafkaHasADescribedDefault(t *testing.T) {
	table, err := os.ReadFile("../../../controller/configs/brokers.txt")
	if err != nil {
		t.Fatal(err)
	}

	defaults := config.PropertyDefaults()
	for line := range strings.Lines(string(table)) {
		column := strings.Fields(line)
		if len(column) == 0 || column[0] == "#" || column[3] != "applied" {
			continue
		}

		key := column[0]
		value, listed := defaults[key]
		if !listed {
			t.Errorf("%s is applied, but not listed", key)
		}
		definition := configs.Def{Name: key, Type: configs.BrokerType(key)}
		if problem := definition.Check(value); value != "" && problem != "" {
			t.Error(problem)
		}
	}
}

func TestDescribedDefaultsAreThoseInEffect(t *testing.T) {
	defaults := config.PropertyDefaults()
	for key, want := range map[string]string{
		"delete.topic.enable":                   "true",
		"min.insync.replicas":                   "1",
		"broker.session.timeout.ms":             "9000",
		"socket.request.max.bytes":              "8388608",
		"ssl.client.auth":                       "none",
		"ssl.cipher.suites":                     "",
		"node.id":                               "",
		"log.retention.ms":                      "",
		"log.retention.hours":                   "168",
		"log.segment.bytes":                     "1073741824",
		"group.consumer.max.session.timeout.ms": "60000",
	} {
		if defaults[key] != want {
			t.Errorf("%s has the default %q, want %q", key, defaults[key], want)
		}
	}
}
