package records

// This file has Kafka's features (KIP-584), which are versions that a whole cluster agrees on. It has the record that
// sets their levels, and the levels that Kafka 4.4.0 supports and chooses by default, as in its enum Feature.
//
// Each method fields lists a type's fields in the order of Kafka's schema, and the codec of codec.go walks that list
// to write, read, print or parse the record. Unknown keeps the tagged fields of a newer Kafka.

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
	FeatureMetadataVersion = "metadata.version"
	// FeatureKRaftVersion is set by a control record, never by a FeatureLevel.
	FeatureKRaftVersion       = "kraft.version"
	FeatureELRVersion         = "eligible.leader.replicas.version"
	FeatureGroupVersion       = "group.version"
	FeatureShareVersion       = "share.version"
	FeatureStreamsVersion     = "streams.version"
	FeatureTransactionVersion = "transaction.version"
)

// maxKRaftVersion is the highest level of kraft.version. It keeps the voters in the log (KIP-853).
const maxKRaftVersion = 1

// A featureDescription has the levels of one feature.
type featureDescription struct {
	name string
	// defaultSince has one element for each level of the feature, beginning with level 1. That is the metadata.version
	// from which on the level is the default. If two levels have the same one, the later level is the default.
	defaultSince []MetadataVersion
}

// featureTable lists the features of Kafka 4.4.0 by name, except metadata.version and kraft.version.
var featureTable = [...]featureDescription{
	{name: FeatureELRVersion, defaultSince: []MetadataVersion{26}},             // 4.1-IV0
	{name: FeatureGroupVersion, defaultSince: []MetadataVersion{22}},           // 4.0-IV0
	{name: FeatureShareVersion, defaultSince: []MetadataVersion{28, 31}},       // 4.2-IV0, 4.4-IV0
	{name: FeatureStreamsVersion, defaultSince: []MetadataVersion{29}},         // 4.2-IV1
	{name: FeatureTransactionVersion, defaultSince: []MetadataVersion{24, 24}}, // 4.0-IV2
}

// highestLevel returns the highest level that the feature has.
func (f featureDescription) highestLevel() int16 { return int16(len(f.defaultSince)) }

// defaultLevel returns the level that the feature gets in a new cluster with this metadata.version.
func (f featureDescription) defaultLevel(metadataVersion MetadataVersion) int16 {
	var level int16
	for _, since := range f.defaultSince {
		if metadataVersion >= since {
			level++
		}
	}
	return level
}

// SupportedFeatures returns the features in the registration of a Kafka 4.4.0 node, sorted by name.
func SupportedFeatures() []FeatureRange {
	features := []FeatureRange{
		{Name: FeatureKRaftVersion, Min: 0, Max: maxKRaftVersion},
		{Name: FeatureMetadataVersion, Min: int16(MinMetadataVersion), Max: int16(LatestMetadataVersion)},
	}
	for _, feature := range featureTable {
		features = append(features, FeatureRange{Name: feature.name, Min: 0, Max: feature.highestLevel()})
	}

	slices.SortFunc(features, func(a, b FeatureRange) int { return strings.Compare(a.Name, b.Name) })
	return features
}

// FeatureDefaults returns the first FeatureLevel records of a new log at this level of metadata.version.
// metadata.version comes first, then by name the features whose default is not 0.
func FeatureDefaults(level MetadataVersion) []*FeatureLevel {
	records := []*FeatureLevel{{Name: FeatureMetadataVersion, Level: int16(level)}}
	for _, feature := range featureTable {
		featureLevel := feature.defaultLevel(level)
		if featureLevel > 0 {
			records = append(records, &FeatureLevel{Name: feature.name, Level: featureLevel})
		}
	}
	return records
}
