package promises

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/wire"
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
	// hangsUntil is closed when the broker may answer. It is nil if the disks are healthy.
	hangsUntil <-chan struct{}
}

func startDisks(t *testing.T, hang bool) *disks {
	d := &disks{addr: harness.FreeAddr(t)}
	if hang {
		d.hangsUntil = t.Context().Done()
	}
	listener, err := net.Listen("tcp", d.addr)
	must(t, err)
	server := wire.NewServer(wire.Config{Handler: d})
	go server.Serve(listener)
	t.Cleanup(func() { server.Shutdown(t.Context()) })
	return d
}

func (*disks) Versions() []wire.APIVersions {
	return []wire.APIVersions{{Key: kmsg.ApiVersions.Int16(), Max: 4}, {Key: kmsg.DescribeLogDirs.Int16(), Min: 1, Max: 4}}
}

func (d *disks) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	return func() (kmsg.Response, error) {
		resp := req.ResponseKind()
		switch resp := resp.(type) {
		case *kmsg.ApiVersionsResponse:
			for _, v := range d.Versions() {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: v.Key, MinVersion: v.Min, MaxVersion: v.Max})
			}
		case *kmsg.DescribeLogDirsResponse:
			d.queries.Add(1)
			if d.hangsUntil != nil {
				<-d.hangsUntil
			}
			resp.Dirs = []kmsg.DescribeLogDirsResponseDir{{Dir: "/data", TotalBytes: 1 << 40, UsableBytes: 1 << 39}}
		}
		return resp, nil
	}, false
}
