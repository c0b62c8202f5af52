package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// The lowest and the highest upgrade type. Type 2 is a safe downgrade. An unsafe one may delete
// metadata, but like Apache Kafka, the plan refuses to do so.
const (
	upgradeFeature    = 1
	downgradeUnsafely = 3
)

// everywhereSupported is the metadata.version whose features every release of YAKt supports.
const everywhereSupported records.MetadataVersion = 33

// levelKRaftVersion is the first metadata.version whose release has kraft.version 1.
const levelKRaftVersion records.MetadataVersion = 21

// UpdateFeatures (v0–2, KIP-584, KIP-1022) changes the levels of features for the whole cluster.
//
// The request changes all its features or none. If it repeats a feature, the last entry counts.
// Versions 0 and 1 answer for each feature. Like Apache Kafka, the plan ignores AllowDowngrade of
// version 0, so those clients can only upgrade.
func UpdateFeatures(v *View, req *kmsg.UpdateFeaturesRequest) Result {
	resp := req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	recs, refused := v.updateFeatures(req.FeatureUpdates)
	if refused != nil {
		resp.ErrorCode, resp.ErrorMessage = refused.codeAndMessage()
		return Result{Response: resp, Refusal: refused}
	}
	for _, u := range req.FeatureUpdates {
		result := kmsg.NewUpdateFeaturesResponseResult()
		result.Feature = u.Feature
		resp.Results = append(resp.Results, result)
	}
	if req.ValidateOnly {
		recs = nil
	}
	return Result{Response: resp, Records: recs}
}

// updateFeatures returns the records of all updates, or the refusal of the first invalid one.
func (v *View) updateFeatures(asked []kmsg.UpdateFeaturesRequestFeatureUpdate) ([]records.Record, *Refusal) {
	updates := make(map[string]kmsg.UpdateFeaturesRequestFeatureUpdate, len(asked))
	for _, u := range asked {
		updates[u.Feature] = u
	}
	level := v.level()
	if u, ok := updates[records.FeatureMetadataVersion]; ok {
		level = records.MetadataVersion(u.MaxVersionLevel)
		// A downgrade to a release names all its features. A static quorum of Apache Kafka accepts it,
		// since it has kraft.version 0 already. Here that level stays, and the others go down.
		k := updates[records.FeatureKRaftVersion]
		downgrade := k.UpgradeType > upgradeFeature && k.UpgradeType <= downgradeUnsafely
		if downgrade && k.MaxVersionLevel == 0 && level < levelKRaftVersion {
			delete(updates, records.FeatureKRaftVersion)
		}
	}
	var recs []records.Record
	for _, name := range slices.Sorted(maps.Keys(updates)) {
		u := updates[name]
		if refused := v.checkFeatureUpdate(&u, level); refused != nil {
			return nil, refused
		}
		if name != records.FeatureKRaftVersion { // control records hold its level, which cannot change
			recs = append(recs, &records.FeatureLevel{Name: name, Level: u.MaxVersionLevel})
		}
	}
	if elr, ok := updates[records.FeatureELRVersion]; ok && elr.MaxVersionLevel > 0 {
		recs = append(v.enableELR(), recs...)
	} else if ok {
		recs = append(v.disableELR(), recs...)
	}
	return recs, checkRecordCount(recs)
}

// checkFeatureUpdate refuses an invalid change of one feature. metadataVersion is the level after
// the whole request.
func (v *View) checkFeatureUpdate(
	u *kmsg.UpdateFeaturesRequestFeatureUpdate, metadataVersion records.MetadataVersion,
) *Refusal {
	name, from, to := u.Feature, v.featureLevel(u.Feature), u.MaxVersionLevel
	refused := func(format string, args ...any) *Refusal {
		return refuse(kerr.InvalidUpdateVersion, "Feature %s cannot change from level %d to %d, because %s.",
			configs.Quote(name), from, to, fmt.Sprintf(format, args...))
	}
	if u.UpgradeType < upgradeFeature || u.UpgradeType > downgradeUnsafely {
		return refused("upgrade type %d is unknown; use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade)",
			u.UpgradeType)
	}
	if to < 0 {
		return refused("levels cannot be negative; use 0 to turn it off")
	}
	if reason := v.unsupported(name, from, to); reason != "" {
		return refused("%s", reason)
	}
	switch {
	case to < from && u.UpgradeType == upgradeFeature:
		return refused("that is a downgrade; use kafka-features downgrade")
	case to > from && u.UpgradeType != upgradeFeature:
		return refused("that is an upgrade; use kafka-features upgrade")
	case name == records.FeatureKRaftVersion && to < from:
		return refused("the metadata log contains the voters; keep level %d", from)
	case name == records.FeatureELRVersion && to > 0 && !metadataVersion.HasELR():
		return refused("it needs %s 4.0-IV1; raise that first", records.FeatureMetadataVersion)
	case name == records.FeatureELRVersion && to == 0:
		if partition := v.needsELR(); partition != "" {
			return refused("partition %s has no in-sync replica and needs it; start the brokers of that partition",
				partition)
		}
	case name == records.FeatureMetadataVersion:
		lowest := records.MetadataVersion(from).LowestDowngrade()
		if to < int16(lowest) {
			return refused("that would delete metadata; stay at level %d (%v) or above", lowest, lowest)
		}
	}
	return nil
}

// featureLevel returns the finalized level of any feature, including kraft.version.
func (v *View) featureLevel(name string) int16 {
	if name == records.FeatureKRaftVersion {
		return v.Image.KRaftVersion()
	}
	return v.Image.FeatureLevel(name)
}

// unsupported returns the reason why a node could not follow the change of a feature, or "".
//
// All registered brokers and all voters must support the new level. Registrations of controllers
// outside the quorum do not count, because most levels have no record that removes them. In Apache
// Kafka they count.
func (v *View) unsupported(name string, from, to int16) string {
	if reason := outside(records.SupportedFeatures(), name, to); reason != "" {
		return "the active controller " + reason + "; use another level or a newer release"
	}
	for b := range v.Image.Brokers() {
		if reason := outside(b.Features, name, to); reason != "" {
			return fmt.Sprintf("broker %d %s; use another release there or unregister it", b.ID, reason)
		}
	}
	voters := v.Image.Voters()
	if voters == nil || to <= from {
		return "" // releases only add levels, so voters support those below the present one
	}
	for _, voter := range voters.Voters {
		if self := v.Settings.Self; self != nil && self.ControllerID == voter.ID {
			continue
		}
		if reason := v.unsupportedBy(voter.ID, name, to); reason != "" {
			return fmt.Sprintf("controller %d %s", voter.ID, reason)
		}
	}
	return ""
}

// unsupportedBy returns the reason why a voter could not follow an upgrade, or "".
//
// A voter may have no registration yet, or metadata.version may be too low for one. Such a voter
// can follow to the levels that every release of YAKt supports.
func (v *View) unsupportedBy(voter int32, name string, to int16) string {
	if c, registered := v.Image.Controller(voter); registered {
		if reason := outside(c.Features, name, to); reason != "" {
			return reason + "; use another release there or remove it from the quorum"
		}
		return ""
	}
	for _, f := range records.FeatureDefaults(everywhereSupported) {
		if f.Name == name && to <= f.Level {
			return ""
		}
	}
	if !v.level().HasControllerRegistration() {
		return fmt.Sprintf("cannot report its levels yet; raise %s to %v first",
			records.FeatureMetadataVersion, everywhereSupported)
	}
	return "has not reported its levels; start it or remove it from the quorum"
}

// outside returns the reason why the supported features do not include the level, or "".
func outside(supported []records.FeatureRange, name string, level int16) string {
	var r records.FeatureRange // a node without the feature supports only level 0
	if i := slices.IndexFunc(supported, func(f records.FeatureRange) bool { return f.Name == name }); i >= 0 {
		r = supported[i]
	}
	switch {
	case r.Min <= level && level <= r.Max:
		return ""
	case r.Max == 0:
		return "does not support this feature"
	}
	return fmt.Sprintf("supports only levels %d to %d", r.Min, r.Max)
}

// enableELR returns the configs that make eligible leader replicas safe (KIP-966). All brokers must
// use one value of min.insync.replicas.
func (v *View) enableELR() []records.Record {
	var recs []records.Record
	if _, ok := v.Image.Config(image.ConfigBroker, "", configs.MinISR); !ok {
		recs = append(recs, defaultMinISR(v.Settings))
	}
	for name := range v.Image.ConfigResources(image.ConfigBroker) {
		if _, ok := v.Image.Config(image.ConfigBroker, name, configs.MinISR); ok && name != "" {
			recs = append(recs, &records.Config{
				ResourceType: image.ConfigBroker, ResourceName: name, Name: configs.MinISR,
			})
		}
	}
	return recs
}

// disableELR returns the record that clears all ELRs and last known leaders, if there are any.
//
// While the feature is off, leaders may acknowledge writes without these replicas. Apache Kafka
// keeps the old ELRs. If the feature is turned on again, it can elect such a replica and lose data.
func (v *View) disableELR() []records.Record {
	var recs []records.Record
	v.Image.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if len(p.ELR) == 0 && len(p.LastKnownELR) == 0 {
			return true
		}
		recs = []records.Record{&records.ClearELR{}}
		return false
	})
	return recs
}

// needsELR returns the name of a partition that only an eligible leader replica can lead, or "".
func (v *View) needsELR() string {
	found := ""
	v.Image.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		if len(p.ISR) == 0 {
			found = fmt.Sprintf("%s-%d", t.Name, id)
		}
		return found == ""
	})
	return found
}
