package apache

import (
	"fmt"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokerShowsATransactionAtOnce creates topics whose metadata needs about thirty batches
// each. The broker must show all partitions of such a topic at once. If a kill -9 interrupts the
// creation before the last batch is stored, the broker must never show the topic. This still holds
// after a restart, when the broker reads its own log from the start.
func TestBrokerShowsATransactionAtOnce(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t)
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	b.WaitServing(t)
	harness.RegisterForLarge(t, y)
	observer := harness.StartObserver(t, y, 300)

	stop := harness.WatchLarge(t, b.Addr, "large")
	start := time.Now()
	if err := harness.CreateLarge(t.Context(), y.Addr, "large"); err != nil {
		t.Fatal(err)
	}
	created := time.Since(start)
	b.WaitLarge(t, "large")
	none, all := stop()
	t.Logf("response after %v, visible at the broker after %v; %d reads without the topic, %d with it",
		created, time.Since(start), none, all)

	observer.WaitFor(t, harness.LargePartitions)
	cut := ""
	for round := range int64(3) {
		name := fmt.Sprint("cut-off-", round)
		stop := harness.WatchLarge(t, b.Addr, name)
		err := y.CreateLargeAndKill(t, name, (round+1)*harness.LargeBytes/8)
		y.Start(t)
		after := fmt.Sprint("after-", round)
		if err := harness.CreateWide(t.Context(), y.Addr, after, 1); err != nil {
			t.Fatal(err)
		}
		b.WaitLarge(t, after) // the broker has then read all records of the interrupted topic
		if none, all := stop(); err != nil && all > 0 {
			t.Logf("%s: %v; the topic is visible because its last batch was stored", name, err)
		} else if err != nil {
			cut = name
			t.Logf("%s: %v; %d reads without the topic", name, err, none)
		}
	}
	if cut == "" {
		t.Fatal("no kill interrupted the creation of a topic")
	}
	b.Stop(t)
	b.Start(t)
	b.WaitUnfenced(t)
	b.WaitLarge(t, "large")
	if conn, err := harness.DialKafka(t.Context(), b.Addr, "cut off"); err != nil {
		t.Error(err)
	} else {
		if n, err := conn.Partitions(cut); err != nil || n != 0 {
			t.Errorf("after a restart the broker shows %d partitions of the interrupted topic %s: %v", n, cut, err)
		}
		conn.Close()
	}
	if v := observer.Violations(); v != nil {
		t.Error(v)
	}
	b.Stop(t)
}

// WaitLarge waits until the broker shows a large topic.
func (b *Broker) WaitLarge(t testing.TB, name string) {
	t.Helper()
	harness.Eventually(t, runningTimeout, fmt.Sprintf("broker %d shows %s", b.ID, name), func() error {
		b.CheckUp(t)
		conn, err := harness.DialKafka(t.Context(), b.Addr, "wait")
		if err != nil {
			return err
		}
		defer conn.Close()
		n, err := conn.Partitions(name)
		if err == nil && n == 0 {
			err = fmt.Errorf("%s has no partitions", name)
		}
		return err
	})
}
