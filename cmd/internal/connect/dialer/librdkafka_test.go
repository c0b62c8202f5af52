package dialer

import (
	"strings"
	"testing"

	_ "yakt/integration/harness/testenv"
)

func TestKeysOfLibrdkafkaAreNamedWithTheirReplacement(t *testing.T) {
	for file, want := range map[string]string{
		"security.protocol=ssl ssl.ca.location=secret":                           "ssl.truststore.location",
		"ssl.ca.location=secret":                                                 "ssl.truststore.location",
		"security.protocol=SSL ssl.key.pem=secret":                               "ssl.keystore.location",
		"security.protocol=sasl_ssl sasl.mechanisms=secret":                      "set sasl.mechanism",
		"security.protocol=sasl_ssl sasl.username=secret sasl.password=secret":   "sasl.jaas.config",
		"security.protocol=SSL ssl.ca.location=a ssl.truststore.location=a":      "", // The file serves both kinds of clients.
		"security.protocol=SASL_PLAINTEXT ssl.ca.location=a sasl.jaas.config=a":  "", // The protocol needs no CA.
		"security.protocol=SSL ssl.truststore.location=a sasl.password=whatever": "",
	} {
		properties := map[string]string{}
		for _, line := range strings.Fields(file) {
			key, value, _ := strings.Cut(line, "=")
			properties[key] = value
		}

		got := strings.Join(LibrdkafkaWarnings(properties), "\n")
		if strings.Contains(got, "librdkafka") != (want != "") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: got %q, want %q and no value", file, got, want)
		}
	}
}
