package perf

// This file measures `yakt reassign` with many moves. Dummy brokers copy nothing, so the moves keep running.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// BenchmarkListMoves compares the list of 40,000 reassignments with that of 4,000.
func BenchmarkListMoves(b *testing.B) {
	perTopic := tier.BenchmarkSize(4000, 10)
	withMoves := func(topics int) []string {
		y := harness.StartYakt(b)
		registerBrokers(b, y)
		flags := []string{"--server", y.Addr}
		for i := range topics {
			timeReassign(b, flags, "start", "--file", planMoves(b, y, fmt.Sprint("t", i), perTopic))
		}
		return flags
	}
	small, large := withMoves(1), withMoves(10)

	var ofSmall, ofLarge time.Duration
	for b.Loop() {
		ofSmall += timeReassign(b, small, "list")
		ofLarge += timeReassign(b, large, "list")
	}
	b.ReportMetric(ofLarge.Seconds()/float64(b.N), "s/40000")
	b.ReportMetric(ofLarge.Seconds()/ofSmall.Seconds(), "x-of-4000")
}

// BenchmarkCancelMoves compares the cancellation of 10,000 reassignments with their start.
func BenchmarkCancelMoves(b *testing.B) {
	defaultToZones(b)
	q := startSites(b, *controllersFlag).StartQuorum(b, *controllersFlag, harness.SteadyLeader)
	leader := q.Nodes[q.Leader(b)]
	registerBrokers(b, leader)
	plan := planMoves(b, leader, "t", tier.BenchmarkSize(10_000, 10))
	ownProperties := leader.Args[slices.Index(leader.Args, "--config")+1]
	flags := []string{"--server", leader.Addr, "--command-config", ownProperties}

	var starts, cancellations time.Duration
	for b.Loop() {
		starts += timeReassign(b, flags, "start", "--file", plan)
		cancellations += timeReassign(b, flags, "cancel", "--all")
	}
	b.ReportMetric(cancellations.Seconds()/float64(b.N), "s/cancel")
	b.ReportMetric(cancellations.Seconds()/starts.Seconds(), "x-of-start")
}

// planMoves creates a topic with one replica, and returns a file that gives each of its partitions two.
func planMoves(b *testing.B, y *harness.Yakt, topic string, partitions int) string {
	// The records of all partitions and their topic might not fit into one request.
	y.Send(b, "POST", "/v1/topics", fmt.Sprintf(`{"name":%q,"numPartitions":1,"replicationFactor":1}`, topic))
	y.Send(b, "PATCH", "/v1/topics/"+topic, fmt.Sprintf(`{"numPartitions":%d}`, partitions))

	var entries []string
	for id := range partitions {
		entries = append(entries, fmt.Sprintf(`{"topic":%q,"partition":%d,"replicas":[101,102]}`, topic, id))
	}
	file := filepath.Join(b.TempDir(), "plan.json")
	if err := os.WriteFile(file, []byte(`{"partitions":[`+strings.Join(entries, ",")+`]}`), 0o600); err != nil {
		b.Fatal(err)
	}
	return file
}

// timeReassign runs a subcommand of `yakt reassign`, and returns how long it took.
func timeReassign(b *testing.B, flags []string, args ...string) time.Duration {
	began := time.Now()
	if out, err := harness.RunYakt(b, slices.Concat([]string{"reassign"}, args, flags)...); err != nil {
		b.Fatalf("%v: %v\n%.1000s", args, err, out)
	}
	return time.Since(began)
}
