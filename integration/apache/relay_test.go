package apache

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"yakt/integration/harness"
)

// relay passes TCP connections on, like a proxy. It can end them, and refuse like a firewall.
type relay struct {
	addr, to string
	silent   atomic.Int32 // connections that the client closed without sending anything

	listener  net.Listener
	accepting sync.WaitGroup

	mu    sync.Mutex
	conns []net.Conn // of clients
}

func startRelay(t testing.TB, to string) *relay {
	t.Helper()
	return startRelayAt(t, harness.FreeAddr(t), to)
}

// startRelayAt is startRelay with a given address.
func startRelayAt(t testing.TB, addr, to string) *relay {
	t.Helper()
	r := &relay{addr: addr, to: to}
	r.accept(t)
	t.Cleanup(func() {
		r.refuse()
		r.drop()
	})
	return r
}

// accept opens the port.
func (r *relay) accept(t testing.TB) {
	t.Helper()
	l, err := net.Listen("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	r.listener = l
	r.accepting.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			r.mu.Lock()
			r.conns = append(r.conns, client)
			r.mu.Unlock()
			go r.serve(client)
		}
	})
}

func (r *relay) serve(client net.Conn) {
	defer client.Close()
	first := make([]byte, 1)
	if _, err := client.Read(first); err != nil {
		r.silent.Add(1)
		return
	}
	server, err := net.Dial("tcp", r.to)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		defer client.Close()
		io.Copy(client, server)
	}()
	server.Write(first)
	io.Copy(server, client)
}

// refuse closes the port. Open connections stay.
func (r *relay) refuse() {
	r.listener.Close()
	r.accepting.Wait()
}

// drop ends the open connections.
func (r *relay) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.Close()
	}
	r.conns = nil
}
