package promises

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestSuspensionOfTheReleaseContinues upgrades a controller that no longer queries a broker with a hung disk. Today's program has
// not seen the hang, so only the stored mark keeps it from blocking two more request handlers.
func TestSuspensionOfTheReleaseContinues(t *testing.T) {
	tier.Soak(t, "releases")
	suspension.checkLive(t)
}

var suspension = format{name: "suspension", since: withSuspensions, write: writeSuspension, check: checkSuspension}

func writeSuspension(t *testing.T, s sample) {
	y, hung, healthy := serveTopic(t, s.release, s.node(), 1)
	hung.moveTo(t, y, startDisks(t, true).addr)
	healthy.moveTo(t, y, startDisks(t, false).addr)

	send := connectForHeartbeats(t, y)
	harness.Eventually(t, waitTimeout, "the suspension", func() error {
		send(harness.Heartbeat(hung.id, hung.epoch))
		send(harness.Heartbeat(healthy.id, healthy.epoch))
		if !strings.Contains(y.Process().Output().String(), "suspending the queries") {
			return errors.New("the log does not have it")
		}
		return nil
	})
	hung.moveTo(t, y, nowhere)
	healthy.moveTo(t, y, nowhere)
	awaitStored(t, s.release, y, "yakt.balance.policy.suspended.101")
	s.kill(t, y, forOutages...)
}

func checkSuspension(t *testing.T, s sample) {
	current := todaysProgram(t)
	y := current.serve(t, s.node(), forOutages...)
	suspended, other := registeredBroker(t, y, 101), registeredBroker(t, y, 102)
	suspendedDisks, otherDisks := startDisks(t, false), startDisks(t, false)
	suspended.moveTo(t, y, suspendedDisks.addr)
	other.moveTo(t, y, otherDisks.addr)

	send := connectForHeartbeats(t, y)
	await := func(what string, isReached func() bool) {
		harness.Eventually(t, waitTimeout, what, func() error {
			send(harness.Heartbeat(suspended.id, suspended.epoch))
			send(harness.Heartbeat(other.id, other.epoch))
			if !isReached() {
				return errors.New("it has not come")
			}
			return nil
		})
	}

	await("a query to the other broker", func() bool { return otherDisks.queries.Load() > 0 })
	await("the warning about the suspension", func() bool {
		_, health := call(t, y, "GET", "/v1/health", "")
		return strings.Contains(health, "BROKER_QUERIES_SUSPENDED")
	})
	if queries := suspendedDisks.queries.Load(); queries > 0 {
		t.Errorf("the suspended broker has got %d queries", queries)
	}

	current.run(t, "brokers", "resume-queries", "101", "--server", y.Addr)
	await("a query to the resumed broker", func() bool { return suspendedDisks.queries.Load() > 0 })
}

// disks is the listener of a broker that answers only the queries about its disks.
type disks struct {
	addr    string
	queries atomic.Int64
}

func startDisks(t *testing.T, hang bool) *disks {
	d := new(disks)
	d.addr = listenAsBroker(t, responders{kmsg.DescribeLogDirs: func(_ kmsg.Request, resp kmsg.Response) {
		d.queries.Add(1)
		if hang {
			<-t.Context().Done()
		}
		resp.(*kmsg.DescribeLogDirsResponse).Dirs = []kmsg.DescribeLogDirsResponseDir{emptyDisk("/data")}
	}})
	return d
}
