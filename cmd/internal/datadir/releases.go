package datadir

// YAKt keeps the voters in the log, which needs kraft.version 1 (KIP-853). Kafka supports that since 3.9. After a
// migration, an older broker would be refused at its next restart, and an older controller could not take the log back.
// This file finds such nodes by their registrations. The cluster's metadata.version does not tell, because it stays as
// it is when the nodes are upgraded.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// firstSupportedRelease is 3.9-IV0, the highest metadata.version that Kafka 3.9 supports.
const firstSupportedRelease records.MetadataVersion = 21

// releaseProblems returns a text for each release before 3.9 that a broker or a voter runs.
func releaseProblems(img *image.Image, voters []int32) []string {
	// A migration changes nothing for the nodes of such a cluster, and an outdated registration must not prevent it.
	if img.KRaftVersion() > 0 {
		return nil
	}

	nodesByRelease := map[string][]string{}
	addIfTooOld := func(kind string, id int32, features []records.FeatureRange) {
		if release, tooOld := unsupportedRelease(features); tooOld {
			nodesByRelease[release] = append(nodesByRelease[release], fmt.Sprintf("%s %d", kind, id))
		}
	}
	for controller := range img.Controllers() {
		// The registration of a controller outlasts its removal.
		if slices.Contains(voters, controller.ControllerID) {
			addIfTooOld("controller", controller.ControllerID, controller.Features)
		}
	}
	for broker := range img.Brokers() {
		// A fenced broker counts, since it may only be restarting. One in ZooKeeper mode does not register its release.
		if !broker.IsMigratingZkBroker {
			addIfTooOld("broker", broker.ID, broker.Features)
		}
	}

	var problems []string
	for _, release := range slices.Sorted(maps.Keys(nodesByRelease)) {
		problems = append(problems, fmt.Sprintf("Kafka %s runs on %s, but YAKt needs Kafka 3.9 or later; "+
			"start Apache's controllers, and upgrade these nodes, or unregister a broker that no longer exists",
			release, strings.Join(nodesByRelease[release], ", ")))
	}
	return problems
}

// unsupportedRelease returns the release of a node, if its registered features show one before 3.9.
//
// A missing kraft.version does not show that: a newer node leaves it out when it registers with an older controller.
func unsupportedRelease(features []records.FeatureRange) (release string, tooOld bool) {
	for _, feature := range features {
		highest := records.MetadataVersion(feature.Max)
		if feature.Name != records.FeatureMetadataVersion || highest >= firstSupportedRelease {
			continue
		}
		if !highest.Known() {
			return "3.3 or older", true
		}
		release, _, _ = strings.Cut(highest.String(), "-") // 3.8-IV0 becomes 3.8.
		return release, true
	}
	return "", false
}
