package clients

import (
	"fmt"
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

// TestKilledLargeTopicIsWholeOrAbsent kills the controller during such creations. Observers may
// never read a part of a transaction that did not end.
func TestKilledLargeTopicIsWholeOrAbsent(t *testing.T) {
	t.Parallel()
	tier.Soak(t, "long")
	y := harness.StartYakt(t)
	harness.RegisterForLarge(t, y)
	observer := harness.StartObserver(t, y, 300)
	observer.WaitFor(t, 60)
	cutOff := 0
	for round := range 5 {
		name := fmt.Sprint("large-", round)
		err := y.CreateLargeAndKill(t, name, int64(round)*harness.LargeBytes/4)
		y.Start(t)
		conn, dialErr := harness.DialKafka(t.Context(), y.Addr, "after")
		if dialErr != nil {
			t.Fatal(dialErr)
		}
		n, askErr := conn.Partitions(name)
		conn.Close()
		if askErr != nil || n != 0 && n != harness.LargePartitions || err == nil && n == 0 {
			t.Errorf("round %d: the creation returned %v; after the restart the topic has %d partitions, %v",
				round, err, n, askErr)
		}
		if n == 0 {
			cutOff++
		}
	}
	if v := observer.Violations(); v != nil {
		t.Error(v)
	}
	t.Logf("%d of 5 transactions were interrupted", cutOff)
}
