package plan

// This file plans UpdateFeatures, as Kafka's FeatureControlManager does. A feature, such as metadata.version, has one
// level for the whole cluster, and each broker and controller reports the range of levels that it supports. The plan
// refuses a level that some node could not follow, and a downgrade that would lose metadata.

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

// These are the values of UpgradeType in a request.
const (
	upgradeFeature  = 1
	downgradeSafely = 2
	// downgradeUnsafely permits a downgrade that deletes metadata. Like Apache Kafka, the plan still refuses to do so.
	downgradeUnsafely = 3
)

// everywhereSupported is the metadata.version whose features every release of YAKt supports. It is 4.4-IV2.
const everywhereSupported records.MetadataVersion = 33

// levelKRaftVersion is the first metadata.version whose release has kraft.version 1. It is 3.9-IV0.
const levelKRaftVersion records.MetadataVersion = 21

// featureUpdate is the requested change of one feature. Its MaxVersionLevel is the new level.
type featureUpdate = kmsg.UpdateFeaturesRequestFeatureUpdate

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

	for _, update := range req.FeatureUpdates {
		answer := kmsg.NewUpdateFeaturesResponseResult()
		answer.Feature = update.Feature
		resp.Results = append(resp.Results, answer)
	}
	if req.ValidateOnly {
		recs = nil
	}
	return Result{Response: resp, Records: recs}
}

// updateFeatures returns the records of all updates, or the refusal of the first invalid one by name.
func (v *View) updateFeatures(requested []featureUpdate) ([]records.Record, *Refusal) {
	updates := make(map[string]featureUpdate, len(requested))
	for _, update := range requested {
		updates[update.Feature] = update
	}

	newMetadataVersion := v.level()
	if update, ok := updates[records.FeatureMetadataVersion]; ok {
		newMetadataVersion = records.MetadataVersion(update.MaxVersionLevel)

		// A downgrade to a release names all its features, so one to a release before 3.9 names kraft.version 0.
		// A static quorum of Apache Kafka accepts that, since it has that level already. YAKt cannot lower the
		// level, so it skips that entry, and lets the other features go down.
		if newMetadataVersion < levelKRaftVersion && isDowngradeToZero(updates[records.FeatureKRaftVersion]) {
			delete(updates, records.FeatureKRaftVersion)
		}
	}

	var recs []records.Record
	for _, name := range slices.Sorted(maps.Keys(updates)) {
		update := updates[name]
		if refused := v.checkFeatureUpdate(&update, newMetadataVersion); refused != nil {
			return nil, refused
		}
		// The level of kraft.version cannot change. It is in control records of the log, and has no FeatureLevel record.
		if name != records.FeatureKRaftVersion {
			recs = append(recs, &records.FeatureLevel{Name: name, Level: update.MaxVersionLevel})
		}
	}

	// Eligible leader replicas need further records, which apply before the new levels.
	if elr, ok := updates[records.FeatureELRVersion]; ok {
		if elr.MaxVersionLevel > 0 {
			configRecs, refused := v.enableELR()
			if refused != nil {
				return nil, refused
			}
			recs = append(configRecs, recs...)
		} else {
			recs = append(v.disableELR(), recs...)
		}
	}
	return recs, checkRecordCount(recs)
}

// isFeatureDowngrade reports whether an update declares itself a downgrade, of either type.
func isFeatureDowngrade(update *featureUpdate) bool {
	return update.UpgradeType == downgradeSafely || update.UpgradeType == downgradeUnsafely
}

// isDowngradeToZero reports whether an update turns its feature off. The zero value of an update does not.
func isDowngradeToZero(update featureUpdate) bool {
	return isFeatureDowngrade(&update) && update.MaxVersionLevel == 0
}

// checkFeatureUpdate refuses an invalid change of one feature. newMetadataVersion is the level after
// the whole request.
func (v *View) checkFeatureUpdate(update *featureUpdate, newMetadataVersion records.MetadataVersion) *Refusal {
	reason := v.whyFeatureCannotChange(update, newMetadataVersion)
	if reason == "" {
		return nil
	}
	return refuse(kerr.InvalidUpdateVersion, "Feature %s cannot change from level %d to %d, because %s.",
		configs.Quote(update.Feature), v.featureLevel(update.Feature), update.MaxVersionLevel, reason)
}

// whyFeatureCannotChange returns the reason why an update is invalid, or "". The reason follows the word "because".
func (v *View) whyFeatureCannotChange(update *featureUpdate, newMetadataVersion records.MetadataVersion) string {
	from := v.featureLevel(update.Feature)
	to := update.MaxVersionLevel
	declaresUpgrade := update.UpgradeType == upgradeFeature

	if !declaresUpgrade && !isFeatureDowngrade(update) {
		return fmt.Sprintf("upgrade type %d is unknown; use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade)",
			update.UpgradeType)
	}
	if to < 0 {
		return "levels cannot be negative; use 0 to turn it off"
	}
	if reason := v.whyNodesCannotFollow(update.Feature, from, to); reason != "" {
		return reason
	}
	// Any node supports level 0 of any name. Without this check, turning off a misspelled feature would seem to work.
	isNamed := func(f records.FeatureRange) bool { return f.Name == update.Feature }
	if from == 0 && !slices.ContainsFunc(records.SupportedFeatures(), isNamed) {
		return "there is no such feature; check its name"
	}
	if to < from && declaresUpgrade {
		return "that is a downgrade; use kafka-features downgrade"
	}
	if to > from && !declaresUpgrade {
		return "that is an upgrade; use kafka-features upgrade"
	}

	// Three features have rules of their own.
	switch update.Feature {
	case records.FeatureKRaftVersion:
		if to < from {
			return fmt.Sprintf("a dynamic quorum cannot become static again; keep level %d", from)
		}
	case records.FeatureELRVersion:
		return v.whyELRCannotChange(to, newMetadataVersion)
	case records.FeatureMetadataVersion:
		lowest := records.MetadataVersion(from).LowestDowngrade()
		if to < int16(lowest) {
			return fmt.Sprintf("the downgrade would delete metadata; stay at level %d (%v) or above", lowest, lowest)
		}
	}
	return ""
}

// whyELRCannotChange returns the reason why the feature of eligible leader replicas cannot have a level, or "".
func (v *View) whyELRCannotChange(to int16, newMetadataVersion records.MetadataVersion) string {
	if to > 0 {
		if !newMetadataVersion.HasELR() {
			return fmt.Sprintf("it needs %s 4.0-IV1; raise that first", records.FeatureMetadataVersion)
		}
		return ""
	}

	// Turning the feature off clears all ELRs. A partition with an empty ISR would lose its only safe leaders.
	if partition := v.partitionNeedingELR(); partition != "" {
		return fmt.Sprintf("%s has no in-sync replica and needs its eligible leader replicas; "+
			"start the brokers of that partition", partition)
	}
	return ""
}

// featureLevel returns the finalized level of any feature, including kraft.version.
func (v *View) featureLevel(name string) int16 {
	if name == records.FeatureKRaftVersion {
		return v.Image.KRaftVersion()
	}
	return v.Image.FeatureLevel(name)
}

// whyNodesCannotFollow returns the reason why some node could not follow the change of a feature, or "".
//
// All registered brokers and all voters must support the new level. Registrations of controllers
// outside the quorum do not count, because most levels have no record that removes them. In Apache
// Kafka they count.
func (v *View) whyNodesCannotFollow(feature string, from, to int16) string {
	if reason := whyLevelUnsupported(records.SupportedFeatures(), feature, to); reason != "" {
		return "the active controller " + reason + "; use another level or a newer release"
	}

	for broker := range v.Image.Brokers() {
		if reason := whyLevelUnsupported(broker.Features, feature, to); reason != "" {
			return fmt.Sprintf("broker %d %s; run another Kafka release on that broker, or unregister it", broker.ID, reason)
		}
	}

	// Releases only add levels, so voters support those below the present one.
	quorum := v.Image.Voters()
	if quorum == nil || to <= from {
		return ""
	}
	self := v.Settings.Self
	for _, voter := range quorum.Voters {
		if self != nil && self.ControllerID == voter.ID {
			continue // This is the active controller, which was checked first.
		}
		if reason := v.whyVoterCannotFollow(voter.ID, feature, to); reason != "" {
			return fmt.Sprintf("controller %d %s", voter.ID, reason)
		}
	}
	return ""
}

// whyVoterCannotFollow returns the reason why a voter could not follow an upgrade, or "".
func (v *View) whyVoterCannotFollow(voter int32, feature string, to int16) string {
	if controller, ok := v.Image.Controller(voter); ok {
		if reason := whyLevelUnsupported(controller.Features, feature, to); reason != "" {
			return reason + "; run another release on that controller, or remove it from the quorum"
		}
		return ""
	}

	// A voter may have no registration yet, or metadata.version may be too low for one. Such a voter
	// can follow to the levels that every release of YAKt supports.
	for _, supported := range records.FeatureDefaults(everywhereSupported) {
		if supported.Name == feature && to <= supported.Level {
			return ""
		}
	}

	if !v.level().HasControllerRegistration() {
		return fmt.Sprintf("cannot report its supported feature levels yet; raise %s to %v first",
			records.FeatureMetadataVersion, everywhereSupported)
	}
	return "has not reported its supported feature levels; start it or remove it from the quorum"
}

// whyLevelUnsupported returns the reason why a node with these features does not support a level, or "".
func whyLevelUnsupported(nodeFeatures []records.FeatureRange, feature string, level int16) string {
	// A node without the feature supports only level 0.
	var supported records.FeatureRange
	for _, candidate := range nodeFeatures {
		if candidate.Name == feature {
			supported = candidate
			break
		}
	}

	switch {
	case supported.Min <= level && level <= supported.Max:
		return ""
	case supported.Max == 0:
		return "does not support this feature"
	}
	return fmt.Sprintf("supports only levels %d to %d", supported.Min, supported.Max)
}

// enableELR returns the config records that make eligible leader replicas safe (KIP-966). All brokers must
// use one value of min.insync.replicas. So the records store it for all, and delete the values of single brokers.
func (v *View) enableELR() ([]records.Record, *Refusal) {
	recs, refused := v.minISRRecordsForELR()
	if refused != nil {
		return nil, refused
	}

	for broker := range v.Image.ConfigResources(image.ConfigBroker) {
		if broker == "" {
			continue // This resource has the defaults for all brokers.
		}
		if _, ok := v.Image.Config(image.ConfigBroker, broker, configs.MinISR); ok {
			deletion := &records.Config{ResourceType: image.ConfigBroker, ResourceName: broker, Name: configs.MinISR}
			recs = append(recs, deletion)
		}
	}
	return recs, nil
}

// disableELR returns the record that clears all ELRs and last known leaders, if there are any.
//
// While the feature is off, leaders may acknowledge writes without these replicas. Apache Kafka
// keeps the old ELRs. If the feature is turned on again, it can elect such a replica and lose data.
func (v *View) disableELR() []records.Record {
	found := false
	v.Image.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) (keepLooking bool) {
		found = len(p.ELR) > 0 || len(p.LastKnownELR) > 0
		return !found
	})
	if !found {
		return nil
	}
	return []records.Record{&records.ClearELR{}} // Without a topic name, it applies to all topics.
}

// partitionNeedingELR returns words for a partition that only an eligible leader replica can lead, or "" if there is none.
func (v *View) partitionNeedingELR() string {
	found := ""
	v.Image.EachLeaderless(func(topic *image.Topic, id int32, p *image.Partition) (keepLooking bool) {
		if len(p.ISR) > 0 {
			return true
		}
		if !v.seesTopic(topic.Name) {
			found = "a partition that you may not describe"
			return true
		}
		found = fmt.Sprintf("partition %s-%d", topic.Name, id)
		return false
	})
	return found
}
