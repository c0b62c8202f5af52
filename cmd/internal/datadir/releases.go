package datadir

// This file finds the nodes of a log that do not work with YAKt, by the features in their registrations. After a migration,
// such a broker would be refused at its next restart, and such a controller could not take the log back.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// confluentProblem is the problem of a log that Confluent Server has written.
const confluentProblem = "this cluster runs Confluent Server, but YAKt supports only Apache Kafka and Confluent's " +
	"community builds; do not migrate this cluster"

// isConfluentServer reports whether Confluent Server has written a log. Its metadata.version is 0, and it has other features
// that YAKt does not know. None of them can be downgraded, so the operator must not get that advice.
func isConfluentServer(img *image.Image) bool {
	if img.FeatureLevel(records.FeatureConfluentMetadataVersion) > 0 {
		return true
	}
	for broker := range img.Brokers() {
		if records.ReleaseOf(broker.Features).ConfluentServer {
			return true
		}
	}
	return false
}

// releaseProblems returns a text for each unsupported release that a broker or a voter runs.
func releaseProblems(img *image.Image, voters []int32) []string {
	// A migration changes nothing for the nodes of such a cluster, and an outdated registration must not prevent it.
	if img.KRaftVersion() > 0 {
		return nil
	}

	nodesByRelease := map[string][]string{}
	addIfUnsupported := func(kind string, id int32, features []records.FeatureRange) {
		if release := records.ReleaseOf(features); release.Unsupported() {
			name := release.String()
			nodesByRelease[name] = append(nodesByRelease[name], fmt.Sprintf("%s %d", kind, id))
		}
	}
	for controller := range img.Controllers() {
		// The registration of a controller outlasts its removal.
		if slices.Contains(voters, controller.ControllerID) {
			addIfUnsupported("controller", controller.ControllerID, controller.Features)
		}
	}
	for broker := range img.Brokers() {
		// A fenced broker counts, since it may only be restarting. One in ZooKeeper mode does not register its release.
		if !broker.IsMigratingZkBroker {
			addIfUnsupported("broker", broker.ID, broker.Features)
		}
	}

	var problems []string
	for _, release := range slices.Sorted(maps.Keys(nodesByRelease)) {
		problems = append(problems, fmt.Sprintf("%s runs on %s, but YAKt needs Kafka 3.9 or later; "+
			"upgrade these nodes while Apache's controllers run, or unregister a broker that no longer exists",
			release, strings.Join(nodesByRelease[release], ", ")))
	}
	return problems
}
