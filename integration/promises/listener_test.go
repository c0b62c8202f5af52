package promises

import (
	"context"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/wire"
)

// responders has a function for each API of a broker, which fills in the response. It is a wire.Handler that adds ApiVersions.
type responders map[kmsg.Key]func(kmsg.Request, kmsg.Response)

// listenAsBroker returns the address of a listener that serves some APIs until the test ends.
func listenAsBroker(t *testing.T, apis responders) (addr string) {
	server := wire.NewServer(wire.Config{Handler: apis})
	listener := listen(t)
	go server.Serve(listener)
	t.Cleanup(func() { server.Shutdown(t.Context()) })
	return listener.Addr().String()
}

// listenWithLogs is listenAsBroker for a broker of package fakelogs.
func listenWithLogs(t *testing.T, serve func(context.Context, net.Listener, func())) (addr string) {
	listener := listen(t)
	neverFrozen := func() {}
	go serve(t.Context(), listener, neverFrozen)
	return listener.Addr().String()
}

func listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", harness.FreeAddr(t))
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	return listener
}

func (r responders) Versions() []wire.APIVersions {
	const latest = 4 // Later versions of ApiVersions would have to prove the broker's identity.
	versions := []wire.APIVersions{{Key: kmsg.ApiVersions.Int16(), Max: latest}}
	for key := range r {
		versions = append(versions, wire.APIVersions{Key: key.Int16(), Min: 1, Max: min(latest, key.Request().MaxVersion())})
	}
	return versions
}

func (r responders) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	return func() (kmsg.Response, error) {
		resp := req.ResponseKind()
		if resp, ok := resp.(*kmsg.ApiVersionsResponse); ok {
			for _, v := range r.Versions() {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: v.Key, MinVersion: v.Min, MaxVersion: v.Max})
			}
			return resp, nil
		}
		r[kmsg.Key(req.Key())](req, resp)
		return resp, nil
	}, false
}

// emptyDisk describes a log directory without replicas.
func emptyDisk(path string) kmsg.DescribeLogDirsResponseDir {
	return kmsg.DescribeLogDirsResponseDir{Dir: path, TotalBytes: 1 << 40, UsableBytes: 1 << 39}
}

// awaitWithHeartbeats keeps some brokers alive and unfenced until a check passes.
func awaitWithHeartbeats(t *testing.T, y *harness.Yakt, what string, brokers []*steppedBroker, check func() error) {
	t.Helper()
	send := connectForHeartbeats(t, y)
	harness.Eventually(t, waitTimeout, what, func() error {
		for _, b := range brokers {
			send(harness.Heartbeat(b.id, b.epoch))
		}
		return check()
	})
}
