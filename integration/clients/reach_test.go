package clients

import (
	"context"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestClientThatReachesNoBrokerStillCreatesTopics(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t)
	port, err := net.Listen("tcp", "127.0.0.1:0") // YAKt reaches the broker.
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	harness.StartFakeBrokerAt(t, y, 101, port.Addr().String())

	onlyYakt := kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != y.Addr {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	})
	client := kadm.NewClient(connect(t, y, onlyYakt))

	first, err := client.BrokerMetadata(t.Context())
	if err != nil || !slices.Equal(first.Brokers.NodeIDs(), []int32{101}) || first.Controller != 101 {
		t.Fatalf("at first the client is told %+v and %v, want only the broker", first, err)
	}
	if _, err := client.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
}
