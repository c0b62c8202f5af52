package clients

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLibraryIsWhatTheClientReports(t *testing.T) {
	keeping := library{isLibrdkafka: true}
	dropping := library{isLibrdkafka: true, dropsNodes: true}
	for _, tc := range []struct {
		name, version, clientID string
		want                    library
	}{
		{"", "", "rdkafka", keeping},
		{"librdkafka", "1.9.2", "app", keeping},
		{"librdkafka", "2.0.2", "app", keeping},
		{"librdkafka", "v2.3.0-1-g95a542", "app", keeping},
		{"librdkafka", "2.8.0", "app", keeping},
		{"librdkafka", "2.9.0-RC1", "app", dropping},
		{"librdkafka", "2.10.0", "app", dropping},
		{"librdkafka", "3.0.0", "app", dropping},
		{"librdkafka", "95a542", "app", dropping},
		{"confluent-kafka-go", "2.3.0", "app", keeping},
		{"confluent-kafka-python", "2.3.0-rdkafka-2.3.0", "app", keeping},
		{"confluent-kafka-python", "2.3.0-rdkafka-2.10.0", "app", dropping},
		{"confluent-kafka-javascript", "1.4.0-librdkafka-2.11.0", "app", dropping},
		{"wrapper", "3.0.0-librdkafka-2.3.0", "app", keeping},
		{"wrapper", "0.1.0", "rdkafka", dropping},
		{Java, "4.4.0", "app", library{isJava: true}},
		{"kgo", "2.10.0", "app", library{}},
	} {
		req := &kmsg.ApiVersionsRequest{ClientSoftwareName: tc.name, ClientSoftwareVersion: tc.version}
		if got := libraryOf(req, tc.clientID); got != tc.want {
			t.Errorf("%s %s with the id %s: got %+v, want %+v", tc.name, tc.version, tc.clientID, got, tc.want)
		}
	}
}
