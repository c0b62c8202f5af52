package main

// These tests create a topic without a replication factor while brokers are missing.

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"yakt/controller/report"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// startSmallCluster returns a scene whose topic "early" has one replica, and waits for more brokers.
func startSmallCluster(t *testing.T) *remedyScene {
	s := startScene(t, "")
	s.start(s.newFakeBroker(101))
	s.run("yakt topics create early")
	awaitAdvice(t, s.first.Addr(), "yakt status", "REPLICAS_PENDING", "Only 1 of the 3 brokers")
	return s
}

func TestTopicOfASmallClusterWaitsUntilSomebodyChooses(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	s := startSmallCluster(t)

	awaitOutput(t, s.first.Addr(), "yakt goals --pause", "until you run `yakt goals --resume")
	s.run("yakt replicas early 1 --yes --wait")
	harness.Eventually(t, time.Minute, "the note clears", func() error {
		advice, err := adviceOf(t, s.first.Addr(), "yakt status", "REPLICAS_PENDING")
		if advice != "" {
			return fmt.Errorf("it still says %q", advice)
		}
		return err
	})
}

func TestRefusedDrainOffersToLowerAGrownFactor(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	s := startSmallCluster(t)
	s.start(s.newFakeBroker(102))
	s.start(s.newFakeBroker(103))
	s.meanwhile = s.catchUp
	defer s.simulateBrokers()()

	harness.Eventually(t, 3*time.Minute, "the topic has grown", func() error {
		topic, _ := s.image().TopicByName("early")
		if p, _ := topic.Partition(0); len(p.ISR) != 3 || len(report.Goals(s.image())) > 0 {
			return fmt.Errorf("its partition is %+v", p)
		}
		return nil
	})

	err := runLine(t, s.first.Addr(), "yakt drain 103 --yes", io.Discard)
	if err == nil || !strings.Contains(err.Error(), "--lower-replicas") {
		t.Fatalf("want a refusal with an offer, got %v", err)
	}
	s.run(commandsInOutput(err.Error())...)
	if stored := fmt.Sprint(report.Goals(s.image())); !strings.Contains(stored, "drain 103") {
		t.Errorf("the goals are %s, expected the drain", stored)
	}
}
