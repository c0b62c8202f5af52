package clients

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// The fake broker's port is closed, as after a crash that the controller has not noticed yet.
func TestClientNeverCountsTheControllerAsABroker(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	broker := harness.StartFakeBroker(t, y, 101)
	listed := func() []int32 {
		m, err := kadm.NewClient(connect(t, y)).BrokerMetadata(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return m.Brokers.NodeIDs()
	}
	if got := listed(); !slices.Equal(got, []int32{101}) {
		t.Errorf("got the nodes %v, want only the broker", got)
	}

	broker.ShutDown()
	harness.Eventually(t, clientTimeout, "the broker is fenced", func() error {
		if y.MustMetadata(t).Unfenced(101) {
			return errors.New("it is unfenced")
		}
		return nil
	})
	if got := listed(); len(got) > 0 {
		t.Errorf("without a running broker, got the nodes %v", got)
	}
}

func TestClientOfAListedNetworkCreatesTopicsWithoutReachingABroker(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--override", "yakt.list.controller.networks=127.0.0.0/8")
	harness.StartFakeBroker(t, y, 101)

	onlyYakt := kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != y.Addr {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	})
	client := kadm.NewClient(connect(t, y, onlyYakt))
	if _, err := client.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
}
