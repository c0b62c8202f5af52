package records

import (
	"slices"
	"strings"
)

// FeatureLevel sets a feature's finalized level. Level 0 removes the feature (KIP-584, KIP-778).
type FeatureLevel struct {
	Name  string
	Level int16

	Unknown []UnknownTag
}

// ZkMigrationState remains in old logs. Controllers of 4.x do not write it, because they do not use
// ZooKeeper.
type ZkMigrationState struct {
	State int8

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*FeatureLevel) APIKey() Key { return KeyFeatureLevel }

// APIKey implements Record.
func (*ZkMigrationState) APIKey() Key { return KeyZkMigrationState }

func (r *FeatureLevel) fields(c *codec) {
	c.string("name", &r.Name)
	c.int16("featureLevel", &r.Level)
	c.unknownTags(&r.Unknown)
}

func (r *ZkMigrationState) fields(c *codec) {
	c.int8("zkMigrationState", &r.State)
	c.unknownTags(&r.Unknown)
}

// The features of Kafka 4.4.0.
const (
	FeatureMetadataVersion    = "metadata.version"
	FeatureKRaftVersion       = "kraft.version" // in control records, never in a FeatureLevel
	FeatureELRVersion         = "eligible.leader.replicas.version"
	FeatureGroupVersion       = "group.version"
	FeatureShareVersion       = "share.version"
	FeatureStreamsVersion     = "streams.version"
	FeatureTransactionVersion = "transaction.version"
)

// featureTable lists the features of Kafka 4.4.0 by name, except metadata.version and
// kraft.version.
var featureTable = [...]struct {
	name string
	// defaults has the metadata.version from which on each level is the default. Levels count from
	// 1. A later level can have the same metadata.version and replaces the earlier one.
	defaults []MetadataVersion
}{
	{FeatureELRVersion, []MetadataVersion{26}},
	{FeatureGroupVersion, []MetadataVersion{22}},
	{FeatureShareVersion, []MetadataVersion{28, 31}},
	{FeatureStreamsVersion, []MetadataVersion{29}},
	{FeatureTransactionVersion, []MetadataVersion{24, 24}},
}

// SupportedFeatures returns the features in the registration of a Kafka 4.4.0 node, by name.
func SupportedFeatures() []FeatureRange {
	features := []FeatureRange{
		{Name: FeatureKRaftVersion, Min: 0, Max: 1},
		{Name: FeatureMetadataVersion, Min: int16(MinMetadataVersion), Max: int16(LatestMetadataVersion)},
	}
	for _, f := range featureTable {
		features = append(features, FeatureRange{Name: f.name, Min: 0, Max: int16(len(f.defaults))})
	}
	slices.SortFunc(features, func(a, b FeatureRange) int { return strings.Compare(a.Name, b.Name) })
	return features
}

// FeatureDefaults returns the first FeatureLevel records of a new log at this level.
// metadata.version comes first, then by name the features whose default is not 0.
func FeatureDefaults(level MetadataVersion) []*FeatureLevel {
	levels := []*FeatureLevel{{Name: FeatureMetadataVersion, Level: int16(level)}}
	for _, f := range featureTable {
		chosen := int16(0)
		for _, since := range f.defaults {
			if level >= since {
				chosen++
			}
		}
		if chosen > 0 {
			levels = append(levels, &FeatureLevel{Name: f.name, Level: chosen})
		}
	}
	return levels
}
