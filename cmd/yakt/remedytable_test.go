package main

// This file says for each health check that prints a command how a test runs that command, or why none does. A check that is
// in none of its tables fails TestEachRemedyWithACommandIsRunOrListed.

import (
	"fmt"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/image"
	"yakt/controller/report"
)

// A remedyTest raises a check. Its remedy must then clear it.
type remedyTest struct {
	code string
	// variant tells several tests of one check apart.
	variant string
	// question is the command that reports the check. The default is `yakt status`.
	question string
	// flags are those of the scene's controller.
	flags string
	raise func(s *remedyScene)
	// alternative is a part of the commands that the operator does not choose.
	alternative string
}

// These are the usual values of remedyTest.flags. Dummy brokers stay behind unless they have --dummy-catch-up.
const (
	dummiesInSync = "--dummy-brokers=3 --dummy-catch-up=10ms"
	dummiesBehind = "--dummy-brokers=3"
)

var remedyTests = []remedyTest{
	// Controllers
	{code: "CONTROLLER_DOWN", raise: func(s *remedyScene) {
		s.addVoter(2)
		cmdtest.StopNode(s.t, s.addVoter(3))
	}},

	// Brokers
	{code: "BROKER_FENCED", flags: dummiesInSync, raise: loseBrokerWithReplicas},
	{code: "BROKER_FENCED", variant: "paused balancer", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt demote 101 --yes", "yakt goals --pause")
		loseBrokerWithReplicas(s)
	}},
	{code: "BROKER_FENCED", variant: "no balancer", flags: dummiesInSync + " --metadata-version=3.3", raise: func(s *remedyScene) {
		s.addVoter(2)
		loseBrokerWithReplicas(s)
	}},
	{code: "BROKER_FENCED", variant: "drained", flags: dummiesInSync, raise: stopDrainedBroker},
	{code: "BROKER_FENCED", variant: "being drained", flags: dummiesBehind, raise: func(s *remedyScene) {
		loseBrokerWithReplicas(s)
		s.run("yakt drain 103 --yes")
		s.meanwhile = s.catchUp
	}},
	{code: "BROKER_ADDRESS_REUSED", flags: dummiesInSync, raise: func(s *remedyScene) {
		old, _ := s.image().Broker(103)
		s.fence(103)
		successor := s.newFakeBroker(104)
		successor.Addr = fmt.Sprint(old.EndPoints[0].Host, ":", old.EndPoints[0].Port)
		s.start(successor)
	}},
	{code: "BROKERS_MIXED", flags: dummiesInSync, raise: func(s *remedyScene) { s.start(s.newFakeBroker(104)) }},
	{code: "BROKERS_UNEVEN", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -p 12 -r 3")
		s.register(104, "null")
	}},
	{code: "NEXT_BROKER_FAILURE", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt topics create orders returns -p 2 -r 1", "yakt topics create payments -r 2 -c min.insync.replicas=2")
	}},
	{code: "NEXT_BROKER_FAILURE", variant: "minimum above the factor", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -r 1 -c min.insync.replicas=2")
	}},
	{code: "NEXT_BROKER_FAILURE", variant: "minimum above all brokers", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -r 3 -c min.insync.replicas=4")
	}},
	{code: "LEADERS_AWAY", flags: dummiesInSync + " --override=leader.imbalance.check.interval.seconds=3600", raise: func(s *remedyScene) {
		s.run("yakt topics create orders -p 3 -r 3")
		s.fence(101)
		s.unfence(101)
		awaitOutput(s.t, s.first.Addr(), "yakt why orders", "OK")
	}},

	// Features and configs
	{code: "ELR_OFF", variant: "3.3", flags: "--metadata-version=3.3", raise: startBrokersWithTopic},
	{code: "ELR_OFF", variant: "3.9", flags: "--metadata-version=3.9", raise: startBrokersWithTopic},
	{code: "ELR_OFF", variant: "4.0", flags: "--metadata-version=4.0", raise: startBrokersWithTopic},
	{code: "FEATURES_BEHIND", flags: "--metadata-version=4.0 --feature=group.version=0", raise: startBrokersWithTopic},
	{code: "FEATURES_BEHIND", variant: "ELR", flags: "--feature=eligible.leader.replicas.version=0 --feature=share.version=0",
		raise: startBrokersWithTopic},
	{code: "SETTING_OVERRIDDEN", variant: "minimum", raise: restartWith("--override=min.insync.replicas=3")},
	{code: "SETTING_OVERRIDDEN", variant: "version", flags: "--metadata-version=3.9", raise: restartWith("--metadata-version=4.3")},
	{code: "SETTING_OVERRIDDEN", variant: "feature", flags: "--metadata-version=4.0",
		raise: restartWith("--feature=eligible.leader.replicas.version=1")},
	{code: "LEGACY_CONFIGS", flags: "--metadata-version=3.9", raise: func(s *remedyScene) {
		s.registerKafka39(101)
		s.run("yakt topics create orders -r 1 -c segment.bytes=1000 -c message.format.version=3.0")
	}},
	{code: "INTERNAL_TOPIC_MISCONFIGURED", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.send("POST", "/v1/topics", `{"name": "__consumer_offsets"}`)
		s.send("POST", "/v1/topics", `{"name": "__share_group_state", "configs": {"cleanup.policy": "compact"}}`)
	}},
	{code: "TOPICS_OUTSIDE_GUARANTEE", raise: func(s *remedyScene) {
		startAnsweringBrokers(s.t, s.first, 1)
		s.run("yakt topics create orders -r 3 -c min.insync.replicas=1 -c unclean.leader.election.enable=true")
		awaitAdvice(s.t, s.first.Addr(), "yakt status", "TOPICS_OUTSIDE_GUARANTEE", "min.insync.replicas=2")
	}},

	// Partitions
	{code: "PARTITIONS_OFFLINE", flags: dummiesBehind, alternative: "yakt why TOPIC", raise: func(s *remedyScene) {
		s.run("yakt topics create orders -r 3 -c min.insync.replicas=1")
		s.fence(101, 102, 103)
		s.unfence(101)
	}},
	{code: "PARTITIONS_BELOW_MIN_ISR", flags: dummiesInSync, raise: func(s *remedyScene) {
		loseBrokerWithReplicas(s)
		s.run("yakt unregister 103")
	}},
	{code: "PARTITIONS_UNDER_REPLICATED", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -p 3 -r 2 -c min.insync.replicas=1")
		s.fence(103)
		s.run("yakt unregister 103")
	}},
	{code: "PARTITIONS_UNDER_REPLICATED", variant: "throttle", flags: dummiesBehind, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -r 3 -c follower.replication.throttled.replicas=*",
			"yakt brokers alter --all --set follower.replication.throttled.rate=1 --yes")
		s.fence(103)
		s.unfence(103)
		s.meanwhile = func() {
			if _, isThrottled := s.image().Config(image.ConfigTopic, "orders", "follower.replication.throttled.replicas"); !isThrottled {
				s.catchUp()
			}
		}
	}},
	{code: "REASSIGNMENT_STUCK", flags: "--dummy-brokers=2", raise: func(s *remedyScene) {
		s.run("yakt topics create orders -r 2")
		s.register(103, "null")
		s.run("yakt reassign start orders 0 101,103 --yes")
		s.fence(103)
	}},
	{code: "PARTITIONS_IN_ONE_RACK", flags: "--dummy-catch-up=10ms", raise: func(s *remedyScene) {
		s.register(101, `"east"`)
		s.register(102, `"east"`)
		s.run("yakt topics create orders -r 2")
		s.register(103, `"west"`)
	}},

	// The balancer and the policies
	{code: "GOALS_RUNNING", flags: dummiesBehind, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -p 3 -r 2", "yakt drain 103 --yes")
		s.meanwhile = s.catchUp
	}},
	{code: "GOALS_BLOCKED", flags: dummiesBehind, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -r 3", "yakt drain 103 --partial --yes")
	}},
	{code: "GOALS_PAUSED", flags: dummiesInSync, raise: func(s *remedyScene) { s.run("yakt demote 101 --yes", "yakt goals --pause") }},
	{code: "GOALS_REACHED", variant: "undo", flags: dummiesInSync, alternative: "yakt unregister", raise: func(s *remedyScene) {
		s.run("yakt drain 103 --yes --wait", "yakt demote 101 --yes --wait")
	}},
	{code: "GOALS_REACHED", variant: "remove", flags: dummiesInSync, alternative: "--undo", raise: stopDrainedBroker},
	{code: "REPAIR_PENDING", raise: stopBrokerUnderRepairPolicy},
	{code: "POLICY_HELD_BACK", raise: func(s *remedyScene) {
		stopBrokerUnderRepairPolicy(s)
		s.run("yakt goals --pause")
	}},
	{code: "SHUTDOWN_DELAYED", raise: func(s *remedyScene) {
		brokers := s.startDescribingBrokers(3, nil)
		s.run("yakt topics create orders -r 3", "yakt policy set max.shutdown.delay=4m")
		s.crash(brokers[2])
		s.start(brokers[2])
		brokers[0].ShutDown()
	}},
	{code: "POLICIES_PAUSED", variant: "window", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt policy set repair.after=1h", "yakt policy hold 2h")
	}},
	{code: "POLICIES_PAUSED", variant: "pause", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt policy set repair.after=1h", "yakt goals --pause")
	}},

	// Reasons against a stop
	{code: "STOP_TAKES_OFFLINE", question: "yakt can-stop 101", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -p 3 -r 1")
	}},
	{code: "STOP_BELOW_MIN_ISR", question: "yakt can-stop 101", flags: dummiesInSync, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -p 3 -r 2 -c min.insync.replicas=2")
	}},
	{code: "STOP_DURING_MOVE", question: "yakt can-stop 102 103", flags: dummiesBehind, raise: func(s *remedyScene) {
		s.run("yakt topics create orders -p 3 -r 1", "yakt drain 101 --yes")
		s.meanwhile = func() {
			if s.first.Controller().GoalProgress().State == report.GoalsPaused {
				s.catchUp()
			}
		}
	}},
	{code: "MIN_ISR_UNKNOWN", question: "yakt can-stop 101", flags: "--metadata-version=3.9", raise: startBrokersWithTopic},
}

func loseBrokerWithReplicas(s *remedyScene) {
	s.run("yakt topics create orders -p 3 -r 2 -c min.insync.replicas=2")
	s.fence(103)
}

func stopDrainedBroker(s *remedyScene) {
	s.run("yakt topics create orders -p 3 -r 2", "yakt drain 103 --yes --wait")
	s.fence(103)
}

func startBrokersWithTopic(s *remedyScene) {
	s.startFakeBrokers()
	s.run("yakt topics create orders -r 3")
}

func stopBrokerUnderRepairPolicy(s *remedyScene) {
	brokers := s.startDescribingBrokers(4, nil)
	s.run("yakt topics create orders -p 4 -r 3", "yakt policy set repair.after=1h")
	s.crash(brokers[3])
}

func restartWith(flags string) func(*remedyScene) {
	return func(s *remedyScene) {
		s.restart(flags)
		startBrokersWithTopic(s)
	}
}

// remediesRunElsewhere has the file and the name of the test that runs the commands of a check.
var remediesRunElsewhere = map[string]string{
	"LEADER_ISOLATED": "integration/apache/sickbrokers_linux_test.go: TestWriteOutagesOfBrokenLinks",
	"BROKER_STALLED":  "integration/apache/sickbrokers_linux_test.go: TestWriteOutagesOfHungDisks",

	"BROKER_LOGS_UNCHECKED": "integration/apache/logaccess_test.go: TestCoverageFollowsTheACLsAndTheStandbysCredentials",
}

// These reasons apply to several checks.
const (
	repeatsSteps   = "its commands are steps of the check that names the node's own fault, such as CONTROLLER_SET_ASIDE"
	onlyShows      = "its command only shows something, and no command clears the check"
	keepsFault     = "its command is an alternative that accepts the fault, so it is not meant to clear the check"
	typedElsewhere = "the test types the commands itself, instead of pasting them: "
)

// remediesNotRun says why no test pastes the commands of a check.
var remediesNotRun = map[string]string{
	"NEXT_CONTROLLER_FAILURE": repeatsSteps,
	"STOP_LOSES_MAJORITY":     repeatsSteps,
	"STOP_NEEDS_FAILOVER":     repeatsSteps,
	"ISR_UNCERTAIN":           repeatsSteps,
	"BROKER_ADDRESS_SHARED":   repeatsSteps,
	"BROKER_CRASHED":          repeatsSteps,
	"BROKER_LAGGING":          repeatsSteps,
	"BROKER_SILENT":           repeatsSteps,
	"BROKER_STOPPING":         repeatsSteps,
	"BROKER_UNKNOWN":          repeatsSteps,
	"BROKER_UNRESPONSIVE":     repeatsSteps,

	"BROKER_THROTTLES_CONTROLLER": onlyShows,
	"CONTROLLER_NOT_ADMITTED":     onlyShows,
	"GOALS_SLOW":                  onlyShows,
	"RECORDS_MAY_BE_LOST":         onlyShows,
	"SETTINGS_DIFFER":             onlyShows,
	"STOP_NEEDS_LOGIN":            onlyShows,

	"BROKER_DEMOTED":  keepsFault,
	"LEADERS_OVERDUE": keepsFault,

	"BROKER_DISK_FAILED":       typedElsewhere + "TestDiskGuide",
	"BROKER_DISK_FILLING":      typedElsewhere + "TestDiskGuide",
	"BROKER_QUERIES_SUSPENDED": typedElsewhere + "TestSuspensionOfTheReleaseContinues",
	"CERTIFICATE_EXPIRED":      typedElsewhere + "TestOnCallNeedsNoneOfKafkasTools",
	"CERTIFICATE_EXPIRING":     typedElsewhere + "TestOnCallNeedsNoneOfKafkasTools",
	"CONTROLLER_FILES_LOST":    typedElsewhere + "TestOnlyVoterOutlivesItsFiles",
	"CONTROLLER_MOVED":         typedElsewhere + "TestStatusSaysHowToAdmitAMove",
	"METADATA_LOST":            typedElsewhere + "TestBrokersOutlastOlderMetadataAndFollowASecondRestore",
	"NO_QUORUM":                typedElsewhere + "TestLastNodeRecoversTheQuorum",
	"REPLICAS_PENDING":         typedElsewhere + "TestTopicOfASmallClusterWaitsUntilSomebodyChooses",
	"RESTORE_AWAITS_LOGS":      typedElsewhere + "TestOperatorEndsTheWaitAfterARestoreWithoutAccess",

	"BROKER_CONFIGS_NOT_APPLIED": "its command has a placeholder for a key that only the broker's log names",
	"BROKER_CUT_OFF":             "it needs a broker that reaches only the standbys",
	"CONTROLLER_JOINING":         "it needs a member that never finishes its copy; CONTROLLER_DOWN has the same command",
	"CONTROLLER_SET_ASIDE":       "its command is only for a voter that was mistaken for a copy",
	"CONTROLLER_STUCK":           "it needs a disk that hangs under the active controller, and the transfer does not repair that disk",
	"GOALS_RATE_TOO_LOW":         "it needs real brokers, with producers that write faster than a throttled replica copies",
	"LOGS_DIFFER":                "its backup is a precaution; only the return of the other controllers clears the check",
	"OLD_CONTROLLER":             "its commands run on the old controller's host, with that host's files",
}
