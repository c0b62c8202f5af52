package configs

import (
	"strings"
	"testing"
)

func TestBrokerKeysThatMayApplyPass(t *testing.T) {
	for name, isDynamic := range dynamic {
		if got := CheckBrokerKey(name, false); (got == "") != isDynamic {
			t.Errorf("%s, dynamic %v: %q", name, isDynamic, got)
		}
	}
	for name, allBrokers := range map[string]bool{
		"min.insync.replicas":                                  true,
		"leader.replication.throttled.rate":                    true,
		"listener.name.internal.max.connections":               true,
		"cruise.control.metrics.topic":                         true,
		"rsm.config.retention.ms":                              true,
		"config.providers.file.class":                          true,
		"listener.name.sasl_ssl.ssl.keystore.location":         false,
		"listener.name.client.scram-sha-256.sasl.jaas.config":  false,
		"listener.name.client.connections.max.reauth.ms":       false,
		"listener.name.client.oauthbearer.my.plugin.cache.TTL": false,
	} {
		if got := CheckBrokerKey(name, allBrokers); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestIgnoredBrokerKeysGetAdvice(t *testing.T) {
	for name, advice := range map[string]string{
		"retention.ms":                           "log.retention.ms",
		"max.message.bytes":                      "message.max.bytes",
		"remote.storage.enable":                  "each topic",
		"consumer.session.timeout.ms":            "each group",
		"log.retention.hours":                    "properties file",
		"ssl.keystore.location":                  "each broker",
		"listener.name.INTERNAL.max.connections": "listener.name.internal.max.connections",
		"log.retension.ms":                       "log.retention.ms",
		"log.retnetion.ms":                       "log.retention.ms",
		"LOG_RETENTION_MS":                       "log.retention.ms",
		"min.insync.replica":                     "min.insync.replicas",
		"min.in.sync.replicas":                   "min.insync.replicas",
	} {
		if got := CheckBrokerKey(name, true); !strings.Contains(got, advice) {
			t.Errorf("%s: %q, want advice with %q", name, got, advice)
		}
	}
}
