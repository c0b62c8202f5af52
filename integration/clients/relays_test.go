package clients

import (
	"io"
	"net"
	"sync"
	"testing"

	"yakt/integration/harness"
)

// relays are TCP proxies that share a limit on the bytes that they pass to their servers. The zero value has no limit.
type relays struct {
	mu sync.Mutex
	// blocked is closed when remaining is used up. It is nil without a limit.
	blocked   chan struct{}
	remaining int
}

// start returns the address of a new relay to a server.
func (r *relays) start(t *testing.T, server string) string {
	return harness.ServeTCP(t, "127.0.0.1:0", func(client net.Conn) { r.serve(client, server) })
}

// blockAfter lets about so many further bytes pass. The channel is closed when they have.
func (r *relays) blockAfter(bytes int) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocked = make(chan struct{})
	r.remaining = bytes
	return r.blocked
}

func (r *relays) unblock() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocked = nil
}

// admit reports whether some bytes may pass, and counts them.
func (r *relays) admit(bytes int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.blocked == nil {
		return true
	}
	if r.remaining <= 0 {
		return false
	}
	r.remaining -= bytes
	if r.remaining <= 0 {
		close(r.blocked)
	}
	return true
}

// serve relays one connection. After the first bytes that may not pass, it discards all others, as a dead link does.
func (r *relays) serve(client net.Conn, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		io.Copy(client, server)
		client.Close()
	}()

	buffer := make([]byte, 32<<10)
	for {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		if !r.admit(n) {
			io.Copy(io.Discard, client)
			return
		}
		if _, err := server.Write(buffer[:n]); err != nil {
			return
		}
	}
}
