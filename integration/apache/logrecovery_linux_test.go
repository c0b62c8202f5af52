package apache

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestSlowLogRecoveryLosesNoRecord kills three brokers under controllers with their default settings. The last leader loses
// the end of its log, and the only broker with all records needs minutes to recover its logs.
func TestSlowLogRecoveryLosesNoRecord(t *testing.T) {
	tier.Soak(t, "crashes")
	const delay = 150 * time.Second
	needJava(t)

	c := StartYaktControllers(t)
	c.jvm = []string{shortLivedFlags}
	leader, slow, outdated := c.StartBroker(t, 101), c.StartBroker(t, 102), c.StartBroker(t, 103)
	all := []*Broker{leader, slow, outdated}
	for _, b := range all {
		waitStarted(t, b.Process())
	}

	// Broker 103 crashes first, and misses the last 100 of 300 acknowledged records. The last leader keeps only 100.
	topics := []string{"orders"}
	client := leader.Client(t)
	createAssigned(t, client, "orders", []int32{101, 102, 103}, "min.insync.replicas=2")
	produceAt(t, client, "orders", 100, time.Now())
	produceAt(t, client, "orders", 100, time.Now())
	outdated.Kill()
	waitISRSize(t, leader, topics, 2)
	produceAt(t, client, "orders", 100, time.Now())
	slow.Kill()
	waitISRSize(t, leader, topics, 1)
	leader.Kill()
	leader.loseTail(t, "orders", 100)

	awaitHold, release := slow.holdLogRecovery(t, "orders")
	for _, b := range all {
		b.Start(t)
	}
	waitStarted(t, leader.Process())
	waitStarted(t, outdated.Process())
	awaitHold()

	// The second half of the wait is under another active controller, which may never get a heartbeat from the slow broker.
	watchWait(t, c, delay/2)
	active := c.WaitInSync(t)
	c.Process(active).Kill()
	c.Restart(active)
	watchWait(t, c, delay/2)

	release()
	waitStarted(t, slow.Process())
	waitISRSize(t, leader, topics, 3)
	waitRecords(t, all, topics, 300)
}

// holdLogRecovery makes the next log recovery of a stopped broker wait, by replacing a file that it reads with a FIFO.
// awaitHold returns when the broker has opened that file, and release lets it continue.
func (b *Broker) holdLogRecovery(t *testing.T, topic string) (awaitHold, release func()) {
	path := filepath.Join(b.logDir(topic), "leader-epoch-checkpoint")
	saved := filepath.Join(filepath.Dir(b.file), "saved-checkpoint")
	content, err := os.ReadFile(path)
	if err := errors.Join(err, os.Rename(path, saved), syscall.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}

	var fifo *os.File
	awaitHold = func() {
		harness.Eventually(t, runningTimeout, "the broker reads the FIFO", func() (err error) {
			fifo, err = os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0) // This fails while there is no reader.
			return err
		})
		t.Cleanup(func() { fifo.Close() })
	}
	release = func() {
		renameErr := os.Rename(saved, path)
		_, writeErr := fifo.Write(content)
		if err := errors.Join(renameErr, writeErr, fifo.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return awaitHold, release
}

// watchWait waits until status and why explain the wait for broker 102, and then checks for some time that they keep doing so.
func watchWait(t *testing.T, c *Controllers, length time.Duration) {
	t.Helper()
	check := func() error { return errors.Join(checkWait(t, c, "status"), checkWait(t, c, "why", "orders")) }
	harness.Eventually(t, runningTimeout, "the wait is explained", check)

	// The time is the length of the fault, so there is no event to wait for.
	for end := time.Now().Add(length); time.Now().Before(end); harness.Pause(t.Context(), 2*time.Second) {
		if err := check(); err != nil {
			t.Fatal(err)
		}
	}
}

// checkWait returns an error unless a command advises to wait for broker 102, or else to elect the best running replica.
func checkWait(t *testing.T, c *Controllers, command ...string) error {
	out, _ := harness.RunYakt(t, append(command, "--server", strings.Join(c.Addrs, ","))...)
	for _, want := range []string{
		"FAILURE", "waiting for broker 102 with no time limit", "broker 102 is starting", "Wait for broker 102",
		"`yakt elect orders 0 --unclean --broker 103 --yes --server ",
	} {
		if !strings.Contains(out, want) {
			return fmt.Errorf("expected %q in: %s", want, out)
		}
	}
	return nil
}
