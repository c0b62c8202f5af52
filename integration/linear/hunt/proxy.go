//go:build linux

package hunt

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// proxyDialTimeout limits the proxy's wait for its controller, whose IP address may have just changed.
const proxyDialTimeout = 2 * time.Second

// proxy passes TCP connections on to one controller. It listens on that controller's machine, as a
// sidecar does, so the faults of the machine's network also apply to connections through it.
type proxy struct {
	backend *machine
	// spared is the IP address of brokers and clients. The proxy never hangs up on them.
	spared netip.Addr
	// hangsUp decides about each new connection from another controller. It is nil while the proxy works.
	hangsUp atomic.Pointer[func(caller netip.Addr) bool]
}

// serve accepts connections until the context ends, and returns when all of them are closed.
func (p *proxy) serve(ctx context.Context, listener net.Listener) {
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	var forwarding sync.WaitGroup
	defer forwarding.Wait()

	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		if p.refuses(conn) {
			conn.Close()
			continue
		}
		forwarding.Go(func() { p.forward(ctx, conn) })
	}
}

func (p *proxy) refuses(conn net.Conn) bool {
	caller := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
	hangsUp := p.hangsUp.Load()
	return hangsUp != nil && caller != p.spared && (*hangsUp)(caller)
}

// forward copies bytes in both directions until one side closes its connection.
func (p *proxy) forward(ctx context.Context, caller net.Conn) {
	defer caller.Close()

	// A controller that has moved to another port no longer answers at its old one.
	port := caller.LocalAddr().(*net.TCPAddr).AddrPort().Port() + behindProxy
	target := netip.AddrPortFrom(p.backend.address().Addr(), port)
	backend, err := (&net.Dialer{Timeout: proxyDialTimeout}).DialContext(ctx, "tcp", target.String())
	if err != nil {
		return
	}
	closeBoth := func() {
		caller.Close()
		backend.Close()
	}
	defer context.AfterFunc(ctx, closeBoth)()

	var responses sync.WaitGroup
	responses.Go(func() {
		io.Copy(caller, backend)
		closeBoth()
	})
	io.Copy(backend, caller)
	closeBoth()
	responses.Wait()
}

// fail lets the proxy hang up on the new connections that a rule selects. Open ones are not touched.
func (p *proxy) fail(rule func(caller netip.Addr) bool) (end func()) {
	p.hangsUp.Store(&rule)
	return func() { p.hangsUp.Store(nil) }
}

// everySecondCall returns the rule of two load balancers that take turns, while one of them takes the
// controller for down.
func everySecondCall() func(netip.Addr) bool {
	var mu sync.Mutex
	calls := map[netip.Addr]int{}
	return func(caller netip.Addr) bool {
		mu.Lock()
		defer mu.Unlock()
		calls[caller]++
		return calls[caller]%2 == 1
	}
}
