package node

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire"
)

// askBroker sends a client's request to a PLAINTEXT listener of a broker, without any credentials
// of this node.
func askBroker(ctx context.Context, addr, clientID string, req kmsg.Request) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = wire.Ask(ctx, conn, clientID, req)
	return err
}
