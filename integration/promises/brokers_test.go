package promises

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// TestDemotionOfTheReleaseContinues upgrades a controller that has demoted a stalled broker. Today's program has not seen the stall.
func TestDemotionOfTheReleaseContinues(t *testing.T) {
	eachReleaseFrom(t, withDemotions, func(t *testing.T, commit string) {
		old := programOf(t, commit)
		y, stalled, healthy := serveTopic(t, old, 1)
		old.setPolicies(t, y, "demote.after=5s")

		send := connectForHeartbeats(t, y)
		noProgress := harness.Heartbeat(stalled.id, stalled.epoch)
		noProgress.CurrentMetadataOffset = stalled.epoch
		harness.Eventually(t, patience, "the demotion", func() error {
			send(noProgress)
			send(harness.Heartbeat(healthy.id, healthy.epoch))
			return checkLeader(t, y, healthy)
		})
		y.Kill()

		y = todaysProgram(t).serve(t, y.Dir, forOutages...)
		_, goals := call(t, y, "GET", "/v1/goals", "")
		names{".automaticDemotion.broker = 101": true, ".automaticDemotion.policy = demote.after": true}.
			keptIn(t, values(t, goals, regexp.MustCompile(`^\.offset$`)), "today's program has lost")
	})
}

// TestShutdownDelayOfTheReleaseContinues upgrades a controller while the last in-sync replica waits for a starting broker.
// Today's program has not heard of that broker yet, so only the stored delay keeps the partition online.
func TestShutdownDelayOfTheReleaseContinues(t *testing.T) {
	eachReleaseFrom(t, withDemotions, func(t *testing.T, commit string) {
		old := programOf(t, commit)
		y, leader, starting := serveTopic(t, old, 1)
		old.setPolicies(t, y, "max.shutdown.delay=4m")

		notReady := harness.Heartbeat(starting.id, starting.epoch)
		notReady.WantFence = true
		shutdown := harness.Heartbeat(leader.id, leader.epoch)
		shutdown.WantShutdown = true

		send := connectForHeartbeats(t, y)
		send(notReady) // This fences the broker.
		send(notReady) // This shows that it is starting.
		send(shutdown)
		must(t, checkLeader(t, y, leader))
		awaitStored(t, old, y, "yakt.balance.policy.shutdown.101")
		y.Kill()

		y = todaysProgram(t).serve(t, y.Dir, forOutages...)
		ask(t, y, shutdown)
		must(t, checkLeader(t, y, leader))
	})
}

// connectForHeartbeats opens a connection that lasts, because a broker that has closed its connection counts as gone.
func connectForHeartbeats(t *testing.T, y *harness.Yakt) (send func(*kmsg.BrokerHeartbeatRequest)) {
	conn, err := y.Dial(t.Context(), "promises")
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return func(req *kmsg.BrokerHeartbeatRequest) { askOn(t, conn, req) }
}

// checkLeader returns an error unless a broker leads the only partition.
func checkLeader(t *testing.T, y *harness.Yakt, want *steppedBroker) error {
	if p := y.MustMetadata(t).Topics[0].Partitions[0]; p.Leader != want.id {
		return fmt.Errorf("the partition is %+v, want leader %d", p, want.id)
	}
	return nil
}
