package plan

import (
	"maps"
	"slices"
	"strconv"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// Activation returns the records that a new active controller writes before it accepts requests.
//
// A new cluster gets its bootstrap records, at Settings.MetadataVersion. The controller also
// registers itself, once per process. In most other cases there is nothing to write.
func Activation(v *View) Result {
	var recs []records.Record
	level := v.level()
	if level == 0 {
		level = v.Settings.MetadataVersion
		recs = bootstrap(v.Settings)
	}
	if self := v.Settings.Self; self != nil && level.HasControllerRegistration() && !ControllerRegistered(v.Image, self) {
		recs = append(recs, ControllerRecord(self))
	}
	return Result{Records: recs}
}

// bootstrap returns the first records of a new cluster, the same as Apache Kafka 4.3 writes.
// metadata.version comes first, because it determines the versions of all later records.
func bootstrap(s *Settings) []records.Record {
	var recs []records.Record
	if s.MetadataVersion.HasTransactions() {
		recs = append(recs, &records.BeginTransaction{Name: new("Bootstrap records")})
	}
	defaults := records.FeatureDefaults(s.MetadataVersion)
	recs = append(recs, defaults[0])
	levels := map[string]int16{}
	for _, f := range defaults[1:] {
		levels[f.Name] = f.Level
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
		recs = append(recs, defaultMinISR(s))
	}
	if s.MetadataVersion.HasTransactions() {
		recs = append(recs, &records.EndTransaction{})
	}
	return recs
}

// defaultMinISR returns the record that sets min.insync.replicas for all brokers. ELR needs it.
func defaultMinISR(s *Settings) *records.Config {
	value := strconv.Itoa(int(s.MinISR))
	return &records.Config{ResourceType: image.ConfigBroker, Name: configs.MinISR, Value: &value}
}
