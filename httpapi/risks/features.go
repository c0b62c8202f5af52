package risks

// This file judges changes of feature levels.

import (
	"maps"
	"slices"

	"yakt/records"
)

const (
	// FeatureIrreversible says that a feature's level may never be lowered again.
	FeatureIrreversible Code = "FEATURE_IRREVERSIBLE"
	// FeatureDisabled says that a feature is turned off on which clients or safe elections depend.
	FeatureDisabled Code = "FEATURE_DISABLED"
)

// risksOfUpgrading has the features whose upgrade cannot be undone.
var risksOfUpgrading = map[string]string{
	records.FeatureMetadataVersion: "raising metadata.version may be irreversible, and brokers of older Kafka releases can no longer join",
	records.FeatureKRaftVersion:    "kraft.version can never be lowered again",
}

// risksOfTurningOff has the features whose downgrade to level 0 is unsafe.
var risksOfTurningOff = map[string]string{
	records.FeatureELRVersion:     "without eligible leader replicas, an election after a crash can lose acknowledged messages",
	records.FeatureGroupVersion:   "consumers with group.protocol=consumer are locked out of their groups",
	records.FeatureShareVersion:   "share consumers are locked out of their groups",
	records.FeatureStreamsVersion: "applications with group.protocol=streams are locked out of their groups",
}

// OfFeatures returns the risks of new levels for some features.
func OfFeatures(present, wanted map[string]int16) []Risk {
	var found []Risk
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		from, to := present[name], wanted[name]
		if risk := risksOfUpgrading[name]; risk != "" && to > from {
			found = append(found, danger(FeatureIrreversible, "%s", risk))
		}
		if risk := risksOfTurningOff[name]; risk != "" && from > 0 && to == 0 {
			found = append(found, danger(FeatureDisabled, "%s", risk))
		}
	}
	return found
}
