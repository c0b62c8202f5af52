package clients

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

// TestLargeTopicAppearsAtOnce creates a topic whose records need about thirty batches in a metadata
// transaction. No reader may see a part of the topic.
func TestLargeTopicAppearsAtOnce(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t)
	harness.RegisterForLarge(t, y)
	observer := harness.StartObserver(t, y, 300)
	stop := harness.WatchLarge(t, y.Addr, "large")
	start := time.Now()
	if err := harness.CreateLarge(t.Context(), y.Addr, "large"); err != nil {
		t.Fatal(err)
	}
	took := time.Since(start)
	none, all := stop()
	if all == 0 {
		t.Error("no reader saw the new topic")
	}
	if !strings.Contains(y.Process().Output().String(), "metadata transaction") {
		t.Error("the log mentions no metadata transaction")
	}
	observer.WaitFor(t, harness.LargePartitions)
	if v := observer.Violations(); v != nil {
		t.Error(v)
	}
	t.Logf("created in %v; %d reads before that", took, none)
}

// TestKilledLargeTopicIsWholeOrAbsent kills all controllers during such creations, and after one. Observers may never read a
// part of a transaction that did not end.
func TestKilledLargeTopicIsWholeOrAbsent(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	q, links := startRelayedQuorum(t)
	harness.RegisterForLarge(t, q.Nodes[q.Leader(t)])
	observer := harness.StartObserver(t, q.Nodes[0], 300)
	observer.WaitFor(t, 60)

	// The leader has at most four batches of 512 KiB in flight to each follower. So each of these limits lets it commit the first
	// batches, and none lets it write the last one.
	for _, limit := range []int{harness.LargeBytes / 3, harness.LargeBytes / 2, harness.LargeBytes * 3 / 4} {
		name := fmt.Sprint("cut-after-", limit)
		leader := q.Nodes[q.Leader(t)]
		blocked := links.blockAfter(limit)
		created := make(chan error, 1)
		go func() { created <- harness.CreateLarge(t.Context(), leader.Addr, name) }()
		select {
		case <-blocked:
		case err := <-created:
			t.Fatalf("%s: the creation returned %v before it could be interrupted", name, err)
		}

		killAndRestart(t, q, links)
		if err := <-created; err == nil {
			t.Errorf("%s: the interrupted creation was acknowledged", name)
		}
		wantPartitions(t, q, name, 0)
	}

	if err := harness.CreateLarge(t.Context(), q.Nodes[q.Leader(t)].Addr, "whole"); err != nil {
		t.Fatal(err)
	}
	killAndRestart(t, q, links)
	wantPartitions(t, q, "whole", harness.LargePartitions)

	observer.WaitFor(t, harness.LargePartitions)
	if v := observer.Violations(); v != nil {
		t.Error(v)
	}
}

// startRelayedQuorum starts three controllers that reach each other through relays. The test itself connects directly.
func startRelayedQuorum(t *testing.T) (*harness.Quorum, *relays) {
	properties := filepath.Join(t.TempDir(), "controller.properties")
	if err := os.WriteFile(properties, []byte(harness.SteadyLeader), 0o600); err != nil {
		t.Fatal(err)
	}

	q, links := new(harness.Quorum), new(relays)
	var join []string
	for id := 1; id <= 3; id++ {
		y := harness.NewYakt(t, "--config", properties, "-i", fmt.Sprint(id))
		advertised := links.start(t, y.Addr)
		y.Args = slices.Concat(y.Args, []string{"--advertise", advertised}, join)
		y.Start(t)
		q.Nodes = append(q.Nodes, y)
		if id == 1 {
			join = []string{"-e", "1/" + advertised}
		}
	}
	q.WaitVoters(t, len(q.Nodes))
	return q, links
}

func killAndRestart(t *testing.T, q *harness.Quorum, links *relays) {
	t.Helper()
	for _, y := range q.Nodes {
		y.Kill()
	}
	links.unblock()
	q.StartAll(t)
}

func wantPartitions(t *testing.T, q *harness.Quorum, topic string, want int) {
	t.Helper()
	conn, err := q.Nodes[q.Leader(t)].Dial(t.Context(), "after")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := conn.Partitions(topic); err != nil || got != want {
		t.Errorf("after the restart, %s has %d partitions and the error %v, expected %d", topic, got, err, want)
	}
}
