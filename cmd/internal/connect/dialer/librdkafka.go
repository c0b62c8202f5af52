package dialer

// This file recognizes the client files of librdkafka, which kcat and Confluent's clients for Python, Go and .NET use.
// They have the syntax and the security.protocol of Java's files, but other keys for certificates and passwords.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
)

// A librdkafkaSetting is something that librdkafka configures with other keys than Java's clients.
type librdkafkaSetting struct {
	keys []string
	// javaKeys has the keys for the same purpose. A file with one of them serves both kinds of clients.
	javaKeys []string
	// replacement says what to write instead.
	replacement string
	// mattersFor reports whether a security protocol uses the setting.
	mattersFor func(protocol string) bool
}

var librdkafkaSettings = []librdkafkaSetting{
	{
		keys:        []string{"ssl.ca.location", "ssl.ca.pem", "enable.ssl.certificate.verification"},
		javaKeys:    []string{"ssl.truststore.location", "ssl.truststore.certificates"},
		replacement: "ssl.truststore.type=PEM and ssl.truststore.location=FILE, with the CA's certificate in FILE",
		mattersFor:  config.UsesTLS,
	},
	{
		keys:        []string{"ssl.certificate.location", "ssl.certificate.pem", "ssl.key.location", "ssl.key.pem"},
		javaKeys:    []string{"ssl.keystore.location", "ssl.keystore.key"},
		replacement: "ssl.keystore.type=PEM and ssl.keystore.location=FILE, with both the key and the certificate in FILE",
		mattersFor:  config.UsesTLS,
	},
	{
		keys:        []string{"sasl.mechanisms"},
		javaKeys:    []string{"sasl.mechanism"},
		replacement: "sasl.mechanism",
		mattersFor:  UsesSASL,
	},
	{
		keys:     []string{"sasl.username", "sasl.password"},
		javaKeys: []string{"sasl.jaas.config"},
		replacement: `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="…" password="…"; ` +
			"(with plain.PlainLoginModule for PLAIN)",
		mattersFor: UsesSASL,
	},
	{
		keys:        []string{"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret"},
		javaKeys:    []string{"sasl.jaas.config", "sasl.oauthbearer.client.credentials.client.id"},
		replacement: "sasl.oauthbearer.client.credentials.client.id and sasl.oauthbearer.client.credentials.client.secret",
		mattersFor:  UsesSASL,
	},
}

// LibrdkafkaWarnings returns a sentence for each setting that properties have only in librdkafka's format, and that their
// security protocol could use. It quotes no value.
func LibrdkafkaWarnings(properties map[string]string) (warnings []string) {
	protocol := strings.ToUpper(properties[ProtocolKey])
	isSet := func(key string) bool { return properties[key] != "" }

	for _, setting := range librdkafkaSettings {
		first := slices.IndexFunc(setting.keys, isSet)
		matters := protocol == "" || setting.mattersFor(protocol)
		if first >= 0 && matters && !slices.ContainsFunc(setting.javaKeys, isSet) {
			warnings = append(warnings, fmt.Sprintf("%s has no effect, because it is a key of librdkafka (kcat), "+
				"and YAKt reads the format of Kafka's Java clients; set %s", setting.keys[first], setting.replacement))
		}
	}
	return warnings
}
