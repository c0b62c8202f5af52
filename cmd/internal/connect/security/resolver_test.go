package security

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"yakt/integration/harness"
)

func TestLastAddressOutlastsAnOutageOfDNS(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	_, number, _ := net.SplitHostPort(port.Addr().String())
	addr := net.JoinHostPort("controller.test", number)

	var dns atomic.Value
	resumed := make(chan struct{})
	l := &Listener{resolver: resolver{lookupIP: func(context.Context, string, string) ([]netip.Addr, error) {
		answer := dns.Load().(string)
		if answer == "hangs" {
			<-resumed
		}
		if ip, err := netip.ParseAddr(answer); err == nil {
			return []netip.Addr{ip}, nil
		}
		return nil, &net.DNSError{Err: answer, Name: "controller.test"}
	}}}
	// Each lookup may outlast the patience of its dial, so the outcome can take another one.
	dials := func(answer string, connects, resolves bool) {
		t.Helper()
		dns.Store(answer)
		harness.Eventually(t, time.Minute, "a dial while DNS says "+answer, func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			conn, err := l.Dial(ctx, addr)
			if err == nil {
				conn.Close()
			}
			if unresolved := l.Unresolved(addr); (err == nil) != connects || (unresolved == nil) != resolves {
				return fmt.Errorf("the dial ends with %v, and the lookup with %v", err, unresolved)
			}
			return nil
		})

		// Calls from the host count as a member's exactly while this node would dial it there.
		if known := l.resolver.knownIPs("controller.test"); slices.Contains(known, netip.MustParseAddr("127.0.0.1")) != connects {
			t.Errorf("while DNS says %s, the host has the addresses %v", answer, known)
		}
	}
	dials("no such host", false, false)
	dials("127.0.0.1", true, true)
	dials("no such host", true, false)
	dials("hangs", true, false)
	close(resumed)
	dials("::1", false, true) // it has moved, so whoever has the old address now is not asked
}
