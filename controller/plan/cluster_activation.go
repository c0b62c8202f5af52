package plan

// This file plans the first records of a controller that has just become the active one. Kafka's counterpart is
// ActivationRecordsGenerator.

import (
	"maps"
	"slices"

	"yakt/records"
)

// Activation returns the records that a new active controller writes before it accepts requests.
//
// A new cluster gets its bootstrap records, at Settings.MetadataVersion. The controller also
// registers itself, once per process. In most other cases there is nothing to write.
func Activation(v *View) Result {
	var recs []records.Record
	level := v.level()
	newCluster := level == 0 // Its log has not even a metadata.version.
	if newCluster {
		level = v.Settings.MetadataVersion
		recs = bootstrap(v.Settings)
	}

	self := v.Settings.Self
	canRegister := self != nil && level.HasControllerRegistration()
	if canRegister && !ControllerRegistered(v.Image, self) {
		recs = append(recs, ControllerRecord(self))
	}
	return Result{Records: recs}
}

// bootstrap returns the first records of a new cluster, the same as Apache Kafka 4.3 writes if min.insync.replicas is set.
func bootstrap(s *Settings) []records.Record {
	var recs []records.Record
	if s.MetadataVersion.HasTransactions() {
		recs = append(recs, &records.BeginTransaction{Name: new("Bootstrap records")})
	}

	// metadata.version comes first, because it determines the versions of all later records.
	defaults := records.FeatureDefaults(s.MetadataVersion)
	metadataVersion := defaults[0]
	recs = append(recs, metadataVersion)

	// The other features have their default levels, unless the settings name others. Level 0 is off, and has no record.
	levels := map[string]int16{}
	for _, feature := range defaults[1:] {
		levels[feature.Name] = feature.Level
	}
	maps.Copy(levels, s.FirstFeatures)
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		if levels[name] > 0 {
			recs = append(recs, &records.FeatureLevel{Name: name, Level: levels[name]})
		}
	}

	for _, user := range s.FirstUsers {
		recs = append(recs, user)
	}
	if levels[records.FeatureELRVersion] > 0 {
		recs = append(recs, s.firstMinISRRecords()...)
	}

	if s.MetadataVersion.HasTransactions() {
		recs = append(recs, &records.EndTransaction{})
	}
	return recs
}
