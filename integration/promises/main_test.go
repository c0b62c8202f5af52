// Package promises checks today's code against the previous release, which it takes from git. See
// docs/reference/compatibility.md for what is promised. Of earlier releases it opens only the stored data, from archives.
//
//	commands_test.go    commands and flags
//	properties_test.go  keys of the properties file
//	http_test.go        routes, JSON fields and metrics
//	v1_test.go          /openapi.json, --json and the codes of checks
//	archives_test.go    the list of stored formats, and their checked-in archives
//	data_test.go        data directories, their history, and backups
//	goals_test.go       goals and running moves
//	policies_test.go    policies and exemptions
//	owners_test.go      the owners of objects, on the way back to the previous release
//	verdicts_test.go    a directory that is set aside
//	migration_test.go   seals and the notes of a migration
//	takeover_test.go    the notes of a take-over and of a rollback
//	combined_test.go    the copy of the log of combined nodes
//	javahome_test.go    the directories that Kafka's scripts format and start
//	outage_test.go      the waits and marks of unclean recovery, and deferred assignments to log directories
//	brokers_test.go     automatic demotions and delayed shutdowns
//	suspension_test.go  suspended queries
//	restore_test.go     partitions that are in doubt after a restore
//	minimum_test.go     the values of min.insync.replicas that the controller has set
//	disks_test.go       drains of disks, and suspended cordons
//	dev_test.go         the folder of `yakt dev`
//	files_test.go       the record of a node's files
//	program_test.go     runs a build of yakt; finds names in the source of a release
//	listener_test.go    answers the controller's queries in place of a broker
//	cluster_test.go     fills a cluster with records of each kind
//
// The test of a shadow's directory is in cmd/internal/shadow, which has a fake quorum of Apache's controllers.
package promises

import (
	"os"
	"slices"
	"testing"

	"yakt/integration/harness"
)

// previous is the release whose interfaces are promised.
var previous = harness.PreviousRelease()

// These releases were the first to store some format.
const (
	// firstReleased has the data directory.
	firstReleased = "6af455c"
	// withHistory adds the history, and the notes of a take-over and of a rollback.
	withHistory = "d1c5545"
	// withBalancer adds the balancer, and the history's frames R.
	withBalancer = "6b80c1f"
	// withPolicies adds policies, moves in two steps, verdicts and the take-over from combined nodes.
	withPolicies = "4171c717"
	// withJavaHome adds exemptions from policies, and the start by Kafka's scripts.
	withJavaHome = "039352a4"
	// withRecovery adds the waits of unclean recovery, deferred assignments, the record of a node's files, and the shadow.
	withRecovery = "826f6e6c"
	// withDemotions adds the marks of unclean restarts, automatic demotions and delayed shutdowns.
	withDemotions = "67d8eef6"
	// withSuspensions adds suspended queries.
	withSuspensions = "9e3d0b9a"
	// withRestoreWaits adds the stored restore, the marks of departures from ISRs, automatic minimums and their holds, drains of
	// disks, suspended cordons, and `yakt dev`.
	withRestoreWaits = "b27433c3"
)

// isSince reports whether a commit is a certain release, or a later one.
func isSince(commit, release string) bool {
	return slices.Contains(harness.ReleasesFrom(release), commit)
}

// today is the root of the module.
const today = "../.."

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
