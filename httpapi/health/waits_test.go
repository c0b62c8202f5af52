package health_test

// This file lists where YAKt waits and Apache's controller does not. Each wait has a test. One without a time limit also has
// a row in docs/reference/waits.md, which names a check that exists.

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/httpapi/health"
)

const moduleRoot = "../.."

// wait is what the operator's table does not say about a wait.
type wait struct {
	// row says what is withheld. Unless the wait is limited, it is how the row in the page begins.
	row  string
	kind waitKind
	// folder has the test, which shows that the wait ends.
	folder, test string
}

// waitKind says what `yakt status` must show of a wait.
type waitKind int

const (
	// unlimited needs a warning or a failure.
	unlimited waitKind = iota
	// limited ends by itself, so the page omits it.
	limited
	// intended needs a note. It withholds only a default, and a small cluster may stay like that for good.
	intended
)

const (
	balance  = "controller/internal/balance"
	demotion = "controller/internal/brokers/demotion"
	liveness = "controller/internal/brokers/liveness"
	recovery = "controller/internal/elections"
)

var waits = []wait{
	{"The fencing of a silent broker", limited, "controller", "TestOnlyAProvenBrokerMayWaitForNewAddresses"},
	{"Fencings, while the controller is short of CPU", limited, liveness, "TestSessionLastsForEnoughTicks"},
	{"The start of a controlled shutdown", limited, "controller", "TestUnheardBrokerInheritsNothingFromAShutdown"},
	{"A controlled shutdown", limited, "controller", "TestDelayEndsAtTheOperatorsTime"},
	{"Responses to starting brokers", limited, liveness, "TestOnlyStartingBrokersTakeTurnsForTheirResponses"},
	{"Metadata for a new broker", limited, "raftlog", "TestSnapshotHidesTheAddressesThatVotersHaveLeft"},
	{"Metadata for a broker whose log is ahead", unlimited, "controller", "TestConsentNeverServesABrokerThatIsAhead"},
	{"Metadata for all brokers", unlimited, "controller", "TestNoBrokerFollowsUntilEachUnfencedOneHasShownItsLog"},
	{"Metadata for a broker without", unlimited, "controller", "TestBrokerWithoutALogWaitsUntilTheLossCloses"},
	{"The registration of a broker", unlimited, "controller", "TestConsentEndsTheWaitForABrokerThatNeverFetches"},
	{"Trust in a broker", unlimited, "controller", "TestNewActiveControllerKnowsNoBrokerUntilItFollows"},
	{"[Queries]", unlimited, "controller", "TestLostResponsesSuspendQueriesUntilAnOperatorResumesThem"},
	{"The [cordon]", unlimited, "controller", "TestCordonNeverOutlivesItsDirectory"},

	{"An early fencing without two successors", limited, liveness, "TestPartialFencingIsReportedOnceAndEndsWithTheSession"},
	{"An unclean election after an early fencing", limited, "controller", "TestUncleanElectionsWaitForTheSession"},
	{"A leader, while replicas that are not required are asked", limited, "controller", "TestSilentBrokerGetsOneTimeout"},
	{"A leader, while a replica", unlimited, "controller", "TestEachWayOutOfTheWaitWorks"},
	{"A leader without ELR", unlimited, "controller", "TestMigratedClusterWaitsForTheReplicasThatCrashedWithTheLeader"},
	{"A leader, if the eligible replica", unlimited, "controller", "TestUncleanElectionFollowsTheReportOfANewReplica"},
	{"A leader [after a restore]", unlimited, "controller/plan", "TestOnlyTheLogsOrAnOperatorEndTheWaitAfterARestore"},
	{"The response to an unclean ElectLeaders request", limited, recovery, "TestHeldRequestElectsOnceWithTheAnswersOrAfterItsTime"},
	{"Leadership or a place in the ISR", unlimited, "controller", "TestUnassignedLeaderIsReplacedAfterADiskFailure"},
	{"The end or the cancellation", unlimited, "controller/plan", "TestCancellationWaitsForALostDiskOnlyWhileItsReplicaIsTheLastInSync"},
	{"The end of a reassignment", unlimited, "httpapi/health", "TestAdvisedCommandEndsAnEndlessReassignment"},

	{"The automatic election of a broker that catches up", limited, balance, "TestTimerWaitsOnlyWhileABrokerMakesProgress"},
	{"An automatic election whose brokers answer late", limited, balance, "TestLateAnswersSufficeOnlyOnceTheTimerHasFired"},
	{"An automatic election whose successor", unlimited, balance, "TestWithheldElectionBecomesOverdueUntilItsRemedy"},
	{"An automatic election that would", unlimited, balance, "TestUnsteadyBrokerGetsNoLeadersAndSettlesAgain"},
	{"An early return", limited, balance, "TestAnotherUnsteadyBrokerHoldsOnlyEarlyReturns"},

	{"A change of leader", unlimited, balance, "TestDemotionAndItsUndoWaitForAFollowerThatLags"},
	{"A change of leader while a broker answers late", limited, balance, "TestDemotionOfASlowBrokerEndsAndSaysHow"},
	{"The same while a broker does not answer", unlimited, balance, "TestWithheldRequestHoldsAHandoverAlthoughTheISRIsSteady"},
	{"The same while the brokers' offsets", unlimited, balance, "TestWaitForAnISRThatKeepsChangingBlocksItsGoalUntilTheBrokerIsStopped"},
	{"A move, for one of", unlimited, balance, "TestRebalanceWaitsForABrokerThatRestarts"},
	{"A move within a broker", unlimited, balance, "TestLocalMoveWaitsForTheOtherReplicas"},
	{"The end of the drain of a disk", unlimited, balance, "TestRestartingBrokerKeepsItsReplicas"},
	{"A rebalance that needs the space of deleted replicas", limited, balance, "TestRebalanceWaitsForTheSpaceOfADeletedTopic"},
	{"The end of a move", unlimited, balance, "TestRateThatIsTooLowIsReportedWithOneThatWorks"},
	{"The removal of a failed new replica", unlimited, balance, "TestRepairTriesAFewBrokersAndThenNamesARemedyThatWorks"},
	{"All goals", unlimited, balance, "TestGoalsWaitAfterARestore"},

	{"The other replicas of a topic", intended, balance, "TestGrowthWaitsForEachConditionAndThenGoesOn"},
	{"A lower `min.insync.replicas`", intended, "controller", "TestAutomaticMinISRFollowsTheBrokersFileBothWays"},

	{"The repair of a dead broker", limited, balance, "TestDeadBrokerIsDrainedAfterItsTime"},
	{"Disk balancing", unlimited, balance, "TestReliefWaitsForTheSpaceOfADeletedTopic"},
	{"Automatic moves", unlimited, balance, "TestRepairHoldsBackAndSaysWhy"},
	{"The demotion of a sick broker", unlimited, demotion, "TestDemotionEndsNoWritesThatStillSucceed"},
	{"The leaders of a broker", unlimited, demotion, "TestEachRelapseDoublesTheWaitUntilItIsForgotten"},

	{"The response to a change", limited, "controller", "TestFrozenBrokerDelaysOneResponse"},
	{"A login after failed ones", limited, "wire", "TestFailedLoginsDelayTheirNetwork"},

	{"Changes during a transfer of leadership", limited, "raftlog", "TestChangesOutlastATransferWhoseSuccessorHangs"},
	{"Changes, while", unlimited, "raftlog", "TestNearlyFullDiskRefusesWrites"},
	{"Snapshots, and the replication", unlimited, "raftlog", "TestFollowerWithoutRoomRunsOnAndCatchesUpLater"},
	{"Snapshots, while a node catches up", limited, "raftlog", "TestLeaderStopsPostponingSnapshots"},
	{"The log, for a joining controller", unlimited, "integration/quorum", "TestJoiningNeedsTheACLsThatKafkaDemands"},
	{"The vote of a new controller", unlimited, "raftlog", "TestJoiningNodeVotesOnlyAfterCatchingUp"},
	{"The vote of a controller at a new address", unlimited, "raftlog", "TestOperatorAdmitsAMoveThatNoLeaderHasSeen"},
	{"All service of a controller", unlimited, "raftlog", "TestVoterThatDiffersFromAMajorityTakesNoPart"},
	{"A new quorum", unlimited, "raftlog", "TestBootstrapWaitsForAllListedNodes"},
}

func TestEachWaitHasATestAndEndsOrWarns(t *testing.T) {
	rows := rowsOfWaits(t)
	for _, w := range waits {
		if !hasTest(t, w.folder, w.test) {
			t.Errorf("%q: %s has no %s", w.row, w.folder, w.test)
		}
		if w.kind == limited {
			continue
		}
		if len(rows) == 0 || !strings.HasPrefix(rows[0], w.row) {
			t.Fatalf("the next row of the page does not begin with %q; list its test in waits, in the page's order", w.row)
		}
		row := rows[0]
		rows = rows[1:]

		alerts := strings.Contains(row, "`yakt status` fails") // A node that has not started runs no checks.
		for _, code := range regexp.MustCompile(`\b[A-Z]+(_[A-Z]+)+\b`).FindAllString(row, -1) {
			severities := health.SeveritiesOf(code)
			if severities == nil {
				t.Errorf("%q names the unknown check %s", w.row, code)
				continue
			}
			alerts = alerts || severities[0] == health.Failure || slices.Contains(severities, health.Warning)
			alerts = alerts || (w.kind == intended && severities[0] == health.Note)
		}
		if !alerts {
			t.Errorf("%q has no time limit, and names no warning or failure", w.row)
		}
	}
	for _, row := range rows {
		t.Errorf("this row has no test in waits: %s", row)
	}
}

// rowsOfWaits returns the rows of the table, without its header and its subheadings.
func rowsOfWaits(t *testing.T) (rows []string) {
	page, err := os.ReadFile(filepath.Join(moduleRoot, "docs/reference/waits.md"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(page)) {
		if row, inTable := strings.CutPrefix(line, "| "); inTable && !strings.HasPrefix(row, "**") {
			rows = append(rows, row)
		}
	}
	const headerLines = 2
	return rows[headerLines:]
}

func hasTest(t *testing.T, folder, name string) bool {
	files, _ := filepath.Glob(filepath.Join(moduleRoot, folder, "*_test.go"))
	return slices.ContainsFunc(files, func(file string) bool {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(source), "\nfunc "+name+"(")
	})
}
