package node_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/integration/harness"
	"yakt/wire"
)

// askedBroker is a broker that reports the keys of its FindCoordinator requests.
type askedBroker chan string

func (askedBroker) Versions() []wire.APIVersions { return node.Handler(nil).Versions() }

func (b askedBroker) Begin(
	_ context.Context, from wire.Caller, req kmsg.Request,
) (func() (kmsg.Response, error), bool) {
	if find, ok := req.(*kmsg.FindCoordinatorRequest); ok { // The node may also ask questions of its own.
		select {
		case b <- from.ClientID + " " + find.CoordinatorKey:
		default:
		}
	}
	return func() (kmsg.Response, error) { return req.ResponseKind(), nil }, true
}

func TestNodeRepeatsTheFirstGroupsRequestAtABroker(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	asked := make(askedBroker, 1)
	broker := wire.NewServer(wire.Config{Handler: asked})
	go broker.Serve(l)
	defer broker.Shutdown(t.Context())
	n, _ := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	handle := func(req kmsg.Request) kmsg.Response {
		resp, err := n.Controller().Handle(t.Context(), access.Caller{Principal: access.Anonymous, ClientID: "app"},
			req)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	harness.Eventually(t, time.Minute, "the broker gets the request", func() error {
		registration := harness.Registration(n.Controller().ClusterID(), 101, l.Addr().String(), [16]byte{1},
			[16]byte{2})
		epoch := handle(registration).(*kmsg.BrokerRegistrationResponse).BrokerEpoch
		handle(&kmsg.BrokerHeartbeatRequest{
			BrokerID: 101, BrokerEpoch: epoch, CurrentMetadataOffset: n.Controller().Image().EndOffset(),
		})
		handle(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"readers"}})
		if len(asked) == 0 {
			return errors.New("no request yet")
		}
		return nil
	})
	if got := <-asked; got != "app readers" {
		t.Errorf("the broker was asked for %q", got)
	}
}
