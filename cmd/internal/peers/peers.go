// Package peers asks other controllers: one or all of them, with a request of Kafka's protocol or an
// RPC of YAKt's own. Nodes and commands ask in the same way, and differ only in how they dial.
package peers

import (
	"context"
	"errors"
	"iter"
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

// Staggered asks one peer after the other, and yields the results as they arrive. The next peer is
// asked after a result, or once the last one has had its head start. The loop may append to the peers.
// If it ends early, the open calls are cancelled, and their results are dropped.
func Staggered[P, R any](ctx context.Context, of *[]P, headStart time.Duration, ask func(context.Context, P) R) iter.Seq[R] {
	return func(yield func(R) bool) {
		ctx, cancel := context.WithCancel(ctx)
		results, open := make(chan R), 0
		defer func() {
			for cancel(); open > 0; open-- {
				<-results
			}
		}()
		for asked := 0; asked < len(*of) || open > 0; {
			var next <-chan time.Time
			if asked < len(*of) {
				peer := (*of)[asked]
				go func() { results <- ask(ctx, peer) }()
				asked, open, next = asked+1, open+1, time.After(headStart)
			}
			select {
			case <-next:
			case result := <-results:
				if open--; !yield(result) {
					return
				}
			}
		}
	}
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

// TimedOut reports whether an error is that of a deadline.
func TimedOut(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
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
