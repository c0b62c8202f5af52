package main

// This file runs the commands of remedies in the states that print them. Parsing cannot show that a command needs --yes, or
// a newer metadata.version.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// longTimeouts keeps a stall of the machine from causing an election or a fencing.
const longTimeouts = "controller.quorum.fetch.timeout.ms=60000\nbroker.session.timeout.ms=60000"

// remedyScene is a cluster in which an operator follows remedies. Its brokers are 101 to 103.
type remedyScene struct {
	t *testing.T
	// first is the controller that has started the cluster.
	first *node.Node
}

// startScene starts a cluster. With laterFlags, it restarts the controller with those instead of firstFlags.
func startScene(t *testing.T, firstFlags, laterFlags string) remedyScene {
	dir := t.TempDir()
	start := func(flags string) *node.Node {
		n, _ := cmdtest.RunNode(t, cmdtest.Settings(t, longTimeouts, append(strings.Fields(flags), "-d", dir)...))
		return n
	}

	n := start(firstFlags)
	if laterFlags != "" {
		cmdtest.StopNode(t, n)
		n = start(laterFlags)
	}
	return remedyScene{t, n}
}

func (s remedyScene) run(line string) {
	s.t.Helper()
	mustRunLine(s.t, s.first.Addr(), line)
}

// follow runs each command of a check's advice once, in order, and then expects the check to pass.
func (s remedyScene) follow(line, code string, placeholders ...string) {
	s.t.Helper()
	advice := awaitAdvice(s.t, s.first.Addr(), line, code, "`yakt ")
	s.t.Log(advice)
	for _, command := range commandsInMessage(advice) {
		s.run(strings.NewReplacer(placeholders...).Replace(command.line))
		s.awaitRegistrations()
	}

	harness.Eventually(s.t, time.Minute, code+" passes", func() error {
		advice, err := adviceOf(s.t, s.first.Addr(), line, code)
		if advice != "" {
			return fmt.Errorf("it still says %q", advice)
		}
		return err
	})
}

// awaitRegistrations waits until all voters have registered, if the metadata.version lets them.
func (s remedyScene) awaitRegistrations() {
	harness.Eventually(s.t, time.Minute, "the voters have registered", func() error {
		img := s.first.Controller().Image()
		for _, voter := range img.Voters().Voters {
			if _, isRegistered := img.Controller(voter.ID); !isRegistered && img.MetadataVersion().HasControllerRegistration() {
				return fmt.Errorf("voter %d has not", voter.ID)
			}
		}
		return nil
	})
}

func (s remedyScene) addSecondVoter() {
	settings := cmdtest.Settings(s.t, longTimeouts, "-i", "2", "-d", s.t.TempDir(), "-e", "1/"+s.first.Addr(), "--dummy-catch-up=10ms")
	cmdtest.RunNode(s.t, settings)
	harness.Eventually(s.t, time.Minute, "node 2 votes", func() error {
		if voters := s.first.Controller().Image().Voters().Voters; len(voters) < 2 {
			return fmt.Errorf("the voters are %v", voters)
		}
		return nil
	})
	s.awaitRegistrations()
}

func TestRemediesForFeaturesAndConfigsEndTheirChecks(t *testing.T) {
	tier.Gate(t)
	const status = "yakt status"
	for _, test := range []struct{ line, code, firstFlags, laterFlags string }{
		{status, "ELR_OFF", "--metadata-version 3.3", ""},
		{status, "ELR_OFF", "--metadata-version 3.9", ""},
		{status, "ELR_OFF", "--metadata-version 4.0", ""},
		{status, "FEATURES_BEHIND", "--metadata-version 4.0 --feature group.version=0", ""},
		{status, "FEATURES_BEHIND", "--feature eligible.leader.replicas.version=0 --feature share.version=0", ""},
		{status, "SETTING_OVERRIDDEN", "", "--override min.insync.replicas=3"},
		{status, "SETTING_OVERRIDDEN", "--metadata-version 3.9", "--metadata-version 4.3"},
		{status, "SETTING_OVERRIDDEN", "--metadata-version 4.0", "--feature eligible.leader.replicas.version=1"},
		{"yakt can-stop 101", "MIN_ISR_UNKNOWN", "--metadata-version 3.9", ""},
	} {
		t.Run(test.code+" "+test.firstFlags, func(t *testing.T) {
			t.Parallel()
			s := startScene(t, test.firstFlags, test.laterFlags)
			for id := int32(101); id <= 103; id++ {
				harness.StartFakeBrokerOf(t, s.first.Log().ClusterID(), id, s.first.Addr())
			}
			s.run("yakt topics create orders -r 3")

			s.follow(test.line, test.code, "=N", "=2")
		})
	}
}

func TestOverriddenFeatureThatCannotBeRaisedGetsNoCommand(t *testing.T) {
	tier.Gate(t)
	s := startScene(t, "--metadata-version 3.9", "--feature eligible.leader.replicas.version=1")

	advice := awaitAdvice(t, s.first.Addr(), "yakt status", "SETTING_OVERRIDDEN", "the cluster stores")
	if commands := commandsInMessage(advice); len(commands) > 0 {
		t.Errorf("got the commands %v, which the controller would refuse", commands)
	}
}

func TestRemediesWithGoalsEndTheirChecks(t *testing.T) {
	tier.Gate(t)
	for _, version := range []string{"3.3", "3.9"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			s := startScene(t, "--dummy-catch-up=10ms --metadata-version "+version, "")
			cluster := cmdtest.NewCluster(t, 3, s.first)
			s.run("yakt topics create orders -p 3 -r 2")
			s.addSecondVoter()

			cluster.Send("PUT", "/broker_registration_change", `{"brokerId":103,"fenced":true}`)
			s.follow("yakt status", "BROKER_FENCED")
		})
	}
}

func TestRemedyForTooFewReplicasEndsItsCheckAsPrinted(t *testing.T) {
	tier.Gate(t)
	s := startScene(t, "--dummy-brokers=3 --dummy-catch-up=10ms", "")
	s.run("yakt topics create orders returns -p 2 -r 1")
	s.run("yakt topics create payments -r 2 -c min.insync.replicas=2")
	awaitAdvice(t, s.first.Addr(), "yakt status", "NEXT_BROKER_FAILURE", "`yakt replicas payments 3 --yes ")

	s.follow("yakt status", "NEXT_BROKER_FAILURE")
}
