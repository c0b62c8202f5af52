// Package peers asks other controllers: one or all of them, with a request of Kafka's protocol or a
// Question of YAKt's own. Nodes and commands ask in the same way, and differ only in how they dial.
package peers

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/raftlog/link"
	"yakt/records"
	"yakt/wire"
)

// ClientID names a node in its requests to other controllers.
const ClientID = "yakt-controller"

// Request sends one Kafka request on a connection of its own.
func Request(ctx context.Context, dial link.Dialer, addr, clientID string, req kmsg.Request) (kmsg.Response, error) {
	conn, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return wire.Ask(ctx, conn, clientID, req)
}

// All calls ask for each of some peers at once, so that one that is down delays no other. The results
// are in their order.
func All[P, R any](of []P, ask func(P) R) []R {
	results := make([]R, len(of))
	var asking sync.WaitGroup
	for i, peer := range of {
		asking.Go(func() { results[i] = ask(peer) })
	}
	asking.Wait()
	return results
}

// Pause waits before the next attempt. It returns false if ctx ends first.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Addr returns HOST:PORT.
func Addr[Port uint16 | int32](host string, port Port) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// AddrOf returns the address at which the other controllers reach a voter.
func AddrOf(v records.Voter) string {
	e, _ := v.Endpoint("", false)
	return Addr(e.Host, e.Port)
}
