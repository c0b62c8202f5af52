package clients

// This file tells a client's library from the name and the version that it reports in ApiVersions (KIP-511).

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Java is the name of Apache's clients in ApiVersions.
const Java = "apache-kafka-java"

// library is what a client has reported about its software.
type library struct {
	isJava       bool
	isLibrdkafka bool
	// dropsNodes says that it may be a release of librdkafka that drops each node which a Metadata response lacks.
	dropsNodes bool
}

func libraryOf(req *kmsg.ApiVersionsRequest, clientID string) library {
	name, version := req.ClientSoftwareName, req.ClientSoftwareVersion

	// Wrappers have names of their own. Most add librdkafka's version to theirs, or keep its default client id.
	isLibrdkafka := strings.Contains(name+version+clientID, "rdkafka") || strings.HasPrefix(name, "confluent-kafka")
	return library{
		isJava:       name == Java,
		isLibrdkafka: isLibrdkafka,
		dropsNodes:   isLibrdkafka && mayDropNodes(name, version),
	}
}

// mayDropNodes reports whether librdkafka may be newer than 2.8, the last release without rd_kafka_broker_decommission.
// A wrapper that reports only its own version counts as new: it survives a needless reconnect, but would hang without a needed one.
func mayDropNodes(name, version string) bool {
	_, appended, isAppended := strings.Cut(version, "rdkafka-")
	switch {
	case version == "":
		return false // Releases before 1.4 report nothing.
	case isAppended:
		version = appended
	case name != "librdkafka" && !strings.HasPrefix(name, "confluent-kafka"):
		return true
	}

	var major, minor int
	if _, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor); err != nil {
		return true
	}
	return major > 2 || (major == 2 && minor > 8)
}
