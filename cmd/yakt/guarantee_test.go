package main

// This file follows the guarantee through the commands, with brokers that answer the controller's requests.

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/fakelogs"
	"yakt/integration/harness/tier"
)

const guaranteeNote = "TOPICS_OUTSIDE_GUARANTEE"

// startAnsweringBrokers starts the brokers 101 to 103, whose files have a min.insync.replicas.
func startAnsweringBrokers(t *testing.T, n *node.Node, inFile int) {
	applied := func() int {
		stored, isSet := n.Controller().Image().Config(image.ConfigBroker, "", "min.insync.replicas")
		if value, _ := strconv.Atoi(stored); isSet {
			return value
		}
		return inFile
	}
	for id := int32(101); id <= 103; id++ {
		b := harness.NewFakeBroker(t, harness.NewFollower(n.Log().ClusterID(), id, "broker", n.Addr()))
		b.Serve = fakelogs.ServeWithMinISR(inFile, applied)
		b.Start(t)
		b.StartFetching(t)
		b.WaitUnfenced(t)
	}
}

// awaitOutput waits until a command succeeds, and prints a text with any alignment.
func awaitOutput(t *testing.T, server, line, text string) {
	t.Helper()
	harness.Eventually(t, time.Minute, line, func() error {
		var out strings.Builder
		if err := runLine(t, server, line, &out); err != nil || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), text) {
			return fmt.Errorf("want %q, got %v and\n%s", text, err, out.String())
		}
		return nil
	})
}

func TestNewClusterIsCoveredAtEachController(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	first, addr := cmdtest.RunNode(t, cmdtest.Settings(t, longTimeouts, "-d", t.TempDir()))
	nodes := []*node.Node{first}
	for _, id := range []string{"2", "3"} {
		standby, _ := cmdtest.RunNode(t, cmdtest.Settings(t, longTimeouts, "-i", id, "-d", t.TempDir(), "-e", "1/"+addr))
		nodes = append(nodes, standby)
	}
	startAnsweringBrokers(t, first, 1)
	mustRunLine(t, addr, "yakt topics create payments")

	for _, n := range nodes {
		awaitOutput(t, n.Addr(), "yakt topics describe payments", "GUARANTEE covered.")
		awaitOutput(t, n.Addr(), "yakt status --json", `"guarantee": { "outside": 0, "unknown": 0 }`)
		if advice, err := adviceOf(t, n.Addr(), "yakt status", guaranteeNote); advice != "" || err != nil {
			t.Errorf("got %q, %v", advice, err)
		}
	}

	// A script without --yes goes on working, and is told.
	var out strings.Builder
	var outcome struct {
		Applied   bool
		RiskCodes []string
	}
	err := runLine(t, addr, "yakt topics alter payments --set min.insync.replicas=1 --json", &out)
	if err != nil || json.Unmarshal([]byte(out.String()), &outcome) != nil || fmt.Sprint(outcome) != "{true [GUARANTEE_LOST]}" {
		t.Fatalf("got %v and %s", err, out.String())
	}
	awaitOutput(t, nodes[2].Addr(), "yakt topics describe payments", "GUARANTEE outside.")
	awaitOutput(t, nodes[2].Addr(), "yakt status --wait", "1 of 1 topic is outside the guarantee")
	awaitOutput(t, addr, "yakt can-stop 101", "101")
	harness.Eventually(t, time.Minute, "the gauge counts the topic", func() error {
		resp, err := http.Get("http://" + nodes[2].Addr() + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if page, _ := io.ReadAll(resp.Body); !strings.Contains(string(page), "\nyakt_topics_outside_guarantee 1\n") {
			return fmt.Errorf("got %.100q", page)
		}
		return nil
	})

	(&remedyScene{t: t, first: first}).follow("yakt status", guaranteeNote, "")
	if err := runLine(t, addr, "yakt replicas payments 1 --yes", io.Discard); err == nil {
		t.Error("the balancer takes a topic below its minimum, and no preview warns of that")
	}
}

func TestEnablingELRKeepsTheBrokersMinISR(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	s := startScene(t, "--metadata-version 4.0")
	startAnsweringBrokers(t, s.first, 2)
	s.run("yakt topics create orders -r 3")

	// The controller refuses this until it has read the brokers' configs.
	harness.Eventually(t, time.Minute, "ELR is enabled", func() error {
		return runLine(t, s.first.Addr(), "yakt features set eligible.leader.replicas.version=1", io.Discard)
	})
	awaitOutput(t, s.first.Addr(), "yakt topics describe orders", "GUARANTEE covered.")
}

func TestSettingsOfAStandbyCountForTheGuarantee(t *testing.T) {
	tier.Gate(t)
	for setting, reason := range map[string]string{
		"unclean.leader.election.enable=true":            "clean-elections",
		"yakt.unclean.recovery.enable=false":             "unclean-recovery",
		"yakt.unclean.recovery.startup.timeout.ms=60000": "unlimited-wait",
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			s := startScene(t, "--override min.insync.replicas=2")
			cmdtest.NewCluster(t, 3, s.first)
			s.run("yakt topics create orders -r 3")
			awaitOutput(t, s.first.Addr(), "yakt topics describe orders", "GUARANTEE covered.")

			cmdtest.RunNode(t, cmdtest.Settings(t, longTimeouts+"\n"+setting, "-i", "2", "-d", t.TempDir(), "-e", "1/"+s.first.Addr()))
			awaitOutput(t, s.first.Addr(), "yakt topics describe orders --json", `"condition": "`+reason+`"`)
		})
	}
}
