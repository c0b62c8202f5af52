package promises

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestDemotionOfTheReleaseContinues upgrades a controller that has demoted a stalled broker. Today's program has not seen the stall.
func TestDemotionOfTheReleaseContinues(t *testing.T) {
	tier.Soak(t, "releases")
	demotion.checkLive(t)
}

var demotion = format{name: "demotion", since: withDemotions, write: writeDemotion, check: checkDemotion}

func writeDemotion(t *testing.T, s sample) {
	y, stalled, healthy := serveTopic(t, s.release, s.node(), 1)
	s.release.setPolicies(t, y, "demote.after=5s")

	// A broker is demoted only if it answers no request, while another one shows that the controller can reach the brokers.
	stalled.moveTo(t, y, harness.ServeTCP(t, harness.FreeAddr(t), func(conn net.Conn) { io.Copy(io.Discard, conn) }))
	healthy.moveTo(t, y, startDisks(t, false).addr)

	send := connectForHeartbeats(t, y)
	noProgress := harness.Heartbeat(stalled.id, stalled.epoch)
	noProgress.CurrentMetadataOffset = stalled.epoch
	harness.Eventually(t, waitTimeout, "the demotion", func() error {
		send(noProgress)
		send(harness.Heartbeat(healthy.id, healthy.epoch))
		return checkLeader(t, y, healthy)
	})
	stalled.moveTo(t, y, nowhere)
	healthy.moveTo(t, y, nowhere)
	s.kill(t, y, forOutages...)
}

func checkDemotion(t *testing.T, s sample) {
	_, body := call(t, todaysProgram(t).serve(t, s.node(), forOutages...), "GET", "/v1/goals", "")
	names{".automaticDemotion.broker = 101": true, ".automaticDemotion.policy = demote.after": true}.
		keptIn(t, values(t, body, regexp.MustCompile(`^\.offset$`)), "today's program has lost")
}

// TestShutdownDelayOfTheReleaseContinues upgrades a controller while the last in-sync replica waits for a starting broker.
// Today's program has not heard of that broker yet, so only the stored delay keeps the partition online.
func TestShutdownDelayOfTheReleaseContinues(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	shutdownDelay.checkLive(t)
}

var shutdownDelay = format{name: "shutdown-delay", since: withDemotions, write: writeShutdownDelay, check: checkShutdownDelay}

func writeShutdownDelay(t *testing.T, s sample) {
	y, leader, starting := serveTopic(t, s.release, s.node(), 1)
	s.release.setPolicies(t, y, "max.shutdown.delay=4m")

	notReady := harness.Heartbeat(starting.id, starting.epoch)
	notReady.WantFence = true

	send := connectForHeartbeats(t, y)
	send(notReady) // This fences the broker.
	send(notReady) // This shows that it is starting.
	send(leader.shutdownRequest())
	must(t, checkLeader(t, y, leader))
	awaitStored(t, s.release, y, "yakt.balance.policy.shutdown.101")
	s.kill(t, y, forOutages...)
}

// checkShutdownDelay makes today's program derive the event of the delay from the stored value. That works in an archive too,
// where the four minutes are over.
func checkShutdownDelay(t *testing.T, s sample) {
	must(t, os.RemoveAll(filepath.Join(s.node(), "history")))
	y := todaysProgram(t).serve(t, s.node(), append([]string{keepEvents}, forOutages...)...)
	if s.isLive() {
		leader := registeredBroker(t, y, 101)
		ask(t, y, leader.shutdownRequest())
		must(t, checkLeader(t, y, leader))
	}

	harness.Eventually(t, waitTimeout, "the event of the wait for broker 102", func() error {
		if _, body := call(t, y, "GET", "/v1/events?type=broker.delayed&broker=101", ""); !strings.Contains(body, `"102"`) {
			return fmt.Errorf("the events are %s", body)
		}
		return nil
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
