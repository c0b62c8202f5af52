// Package peers sends requests to other controllers: to one or to all of them, in Kafka's protocol or as an RPC of
// YAKt's own. Nodes and commands send them in the same way, and differ only in how they dial.
//
//	peers.go      Kafka requests, calls to several peers, and addresses
//	rpc.go        both ends of YAKt's own RPCs
//	keepalive.go  tells the caller of an RPC that its handler makes progress
//	relay.go      the RPC that connects a command to another voter
//	identify.go   the RPC that tells a command which node runs at an address
//	kinds.go      the numbers of those RPCs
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

// ClientID is the client id in the Kafka requests that a node sends to other controllers.
const ClientID = "yakt-controller"

// Request sends one Kafka request on a connection of its own, and returns the response.
func Request(ctx context.Context, dial link.Dialer, addr, clientID string, req kmsg.Request) (kmsg.Response, error) {
	conn, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	return wire.Ask(ctx, conn, clientID, req)
}

// All runs call for all peers at the same time, so that one that is down delays no other. It waits for all calls, and
// returns their results in the order of the peers.
func All[Peer, Result any](peers []Peer, call func(Peer) Result) []Result {
	results := make([]Result, len(peers))
	var calls sync.WaitGroup
	for i, peer := range peers {
		calls.Go(func() { results[i] = call(peer) })
	}
	calls.Wait()
	return results
}

// Staggered starts a call for one peer after the other, and yields the results in the order of their arrival. The next
// call starts when any result arrives, or when the latest call has run for headStart. So a silent peer delays the
// others by no more than that.
//
// The peers are passed as a pointer because the body of the caller's loop may append to them. If that loop ends early,
// Staggered cancels the running calls, waits for them, and drops their results.
func Staggered[Peer, Result any](
	ctx context.Context, peers *[]Peer, headStart time.Duration, call func(context.Context, Peer) Result,
) iter.Seq[Result] {
	return func(yield func(Result) bool) {
		ctx, cancel := context.WithCancel(ctx)
		results := make(chan Result)
		started := 0
		running := 0

		// Each call blocks until its result is received. Without this, those that still run would leak.
		defer func() {
			cancel()
			for range running {
				<-results
			}
		}()

		for started < len(*peers) || running > 0 {
			// Once all calls have started, this channel stays nil, so that only a result ends the wait below.
			var headStartOver <-chan time.Time
			if started < len(*peers) {
				peer := (*peers)[started]
				go func() { results <- call(ctx, peer) }()
				started++
				running++
				headStartOver = time.After(headStart)
			}

			select {
			case <-headStartOver:
			case result := <-results:
				running--
				if !yield(result) {
					return
				}
			}
		}
	}
}

// TimedOut reports whether an error comes from a deadline, such as that of a context or of a connection.
func TimedOut(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}

// Addr returns HOST:PORT, with brackets around an IPv6 address.
func Addr[Port uint16 | int32](host string, port Port) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// AddrOf returns the address at which the other controllers reach a voter. That is its first endpoint.
func AddrOf(v records.Voter) string {
	endpoint, _ := v.Endpoint("", false) // Without a match for the name, this returns the first endpoint.
	return Addr(endpoint.Host, endpoint.Port)
}
