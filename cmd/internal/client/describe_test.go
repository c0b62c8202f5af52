package client

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/wire"
)

// startingController refuses its first request, like Apache's controller before it has read its
// log.
type startingController struct {
	wire.Handler
	started atomic.Bool
}

func (c *startingController) Begin(
	ctx context.Context, from wire.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if c.started.Swap(true) {
		return c.Handler.Begin(ctx, from, req)
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	return func() (kmsg.Response, error) { return resp, nil }, true
}

func TestDescribeWaitsForAStartingController(t *testing.T) {
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	defer cmdtest.StopNode(t, n)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := wire.NewServer(wire.Config{Handler: &startingController{Handler: node.Handler(n.Controller())}})
	go server.Serve(l)
	defer server.Shutdown(t.Context())

	q, err := (&Client{Servers: []string{l.Addr().String()}}).Describe(t.Context())
	if err != nil || q.LeaderAddr != addr {
		t.Fatalf("got %+v, %v; want the leader at %s", q, err, addr)
	}
}
