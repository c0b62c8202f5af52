package records

// A node does not announce which release of Kafka it runs, but it lists the features that it supports: in its registration,
// and in its response to ApiVersions. This file derives the release from that list. The cluster's metadata.version is no
// substitute, because it stays as it is when the nodes are upgraded.

import "strings"

const (
	// levelKafka39 is 3.9-IV0, the highest metadata.version that Kafka 3.9 supports.
	levelKafka39 MetadataVersion = 21

	// FeatureConfluentMetadataVersion takes the place of metadata.version in Confluent Server, whose metadata log has
	// records of its own. Confluent's community builds are Apache Kafka, and do not have this feature.
	FeatureConfluentMetadataVersion = "confluent.metadata.version"
)

// Release identifies the software that a broker or controller runs. The zero value is an unknown release.
type Release struct {
	// Highest is the highest metadata.version that the node supports.
	Highest MetadataVersion
	// ConfluentServer says that the node runs Confluent's commercial server.
	ConfluentServer bool
}

// ReleaseOf returns the release of a node that supports these features.
func ReleaseOf(features []FeatureRange) Release {
	var release Release
	for _, feature := range features {
		switch feature.Name {
		case FeatureMetadataVersion:
			release.Highest = MetadataVersion(feature.Max)
		case FeatureConfluentMetadataVersion:
			release.ConfluentServer = true
		}
	}
	return release
}

// Unsupported reports whether the node is known not to work with YAKt. YAKt keeps the voters in the log, which needs
// kraft.version 1 (KIP-853), and Kafka has that since 3.9.
//
// A missing kraft.version does not show an older release: a newer node omits it when it talks to an older one.
func (r Release) Unsupported() bool {
	return r.ConfluentServer || (r.Highest > 0 && r.Highest < levelKafka39)
}

// IsKafka39 reports whether the node runs Apache Kafka 3.9.
func (r Release) IsKafka39() bool { return r == Release{Highest: levelKafka39} }

// String returns a name such as "Kafka 3.9".
func (r Release) String() string {
	switch {
	case r.ConfluentServer:
		return "Confluent Server"
	case r.Highest.Known():
		number, _, _ := strings.Cut(r.Highest.String(), "-") // 3.9-IV0 becomes 3.9.
		return "Kafka " + number
	case r.Highest > 0 && r.Highest < MinMetadataVersion:
		return "Kafka 3.3 or older"
	}
	return "an unknown release of Kafka"
}
