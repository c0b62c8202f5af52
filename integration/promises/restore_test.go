package promises

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/fakelogs"
	"yakt/integration/harness/tier"
)

// TestRestoreOfTheReleaseIsReviewed upgrades a restored controller before any broker has reached it.
func TestRestoreOfTheReleaseIsReviewed(t *testing.T) {
	tier.Soak(t, "releases")
	unreviewedRestore.checkLive(t)
}

var unreviewedRestore = format{name: "restore", since: withRestoreWaits, write: writeUnreviewedRestore, check: checkUnreviewedRestore}

func writeUnreviewedRestore(t *testing.T, s sample) {
	y := serveRestored(t, s)
	awaitStored(t, s.release, y, "yakt.balance.policy.recovery.restore")
	s.kill(t, y, forOutages...)
}

func checkUnreviewedRestore(t *testing.T, s sample) {
	y := todaysProgram(t).serve(t, s.node(), forOutages...)
	fenceRestoredBrokers(t, y)
	y.Stop(t) // This ends the brokers' sessions, which would keep new processes from registering.
	checkRestoreWait(t, s)
}

// TestRestoreWaitOfTheReleaseEnds upgrades a restored controller while a partition waits for its replicas' logs.
func TestRestoreWaitOfTheReleaseEnds(t *testing.T) {
	tier.Soak(t, "releases")
	restoreWait.checkLive(t)
}

var restoreWait = format{name: "restore-wait", since: withRestoreWaits, write: writeRestoreWait, check: checkRestoreWait}

func writeRestoreWait(t *testing.T, s sample) {
	y := serveRestored(t, s)
	fenceRestoredBrokers(t, y)
	awaitStored(t, s.release, y, `"reviewed":true`)
	s.kill(t, y, forOutages...)
}

// checkRestoreWait starts both brokers. The backup's leader is the first, but the other one has the longer log.
func checkRestoreWait(t *testing.T, s sample) {
	y := todaysProgram(t).serve(t, s.node(), forOutages...)
	awaitRestoreWait(t, y)
	stale, best := registeredBroker(t, y, 101), registeredBroker(t, y, 102)
	stale.restartWithLog(t, y, 100)
	stale.unfence(t, y)
	if checkLeader(t, y, stale) == nil {
		t.Fatal("the backup's leader has not waited for the other log")
	}

	best.restartWithLog(t, y, 200)
	awaitWithHeartbeats(t, y, "the election of the longer log", []*steppedBroker{stale, best}, func() error { return checkLeader(t, y, best) })
}

// serveRestored returns a node that the release has restored from a backup of serveTopic.
func serveRestored(t *testing.T, s sample) *harness.Yakt {
	lost, _, _ := serveTopic(t, s.release, newDir(t), 1)
	backup := filepath.Join(t.TempDir(), "backup")
	s.release.run(t, "backup", backup, "--server", lost.Addr)
	lost.Kill()

	s.release.run(t, "restore", backup, "-d", s.node(), "--yes")
	return s.release.serve(t, s.node(), forOutages...)
}

// fenceRestoredBrokers fences both brokers, and waits until the review has taken the partition's leader.
func fenceRestoredBrokers(t *testing.T, y *harness.Yakt) {
	for _, id := range []int32{101, 102} {
		req := harness.Heartbeat(id, registeredBroker(t, y, id).epoch)
		req.WantFence = true
		ask(t, y, req)
	}
	awaitRestoreWait(t, y)
}

func awaitRestoreWait(t *testing.T, y *harness.Yakt) {
	t.Helper()
	harness.Eventually(t, waitTimeout, "the wait for the logs", func() error {
		if _, health := call(t, y, "GET", "/v1/health", ""); !strings.Contains(health, "RESTORE_AWAITS_LOGS") {
			return errors.New(health)
		}
		return nil
	})
}

// restartWithLog registers a new process whose logs end at an offset.
func (b *steppedBroker) restartWithLog(t *testing.T, y *harness.Yakt, end int64) {
	rand.Read(b.incarnation[:])
	b.moveTo(t, y, listenWithLogs(t, fakelogs.Serve(end)))
}
