package harness

import (
	"context"
	"io"
	"net"
	"testing"
	"time"
)

// ServeTCP listens at an address until the test ends, and calls serve for each connection in a goroutine of its own. It closes the
// connection when serve returns. The result is the address, with the chosen port instead of 0.
func ServeTCP(t testing.TB, addr string, serve func(net.Conn)) string {
	t.Helper()
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
	return listener.Addr().String()
}

// StartSlowRelay returns an address that leads to a server, whose bytes arrive there with a delay.
// Unlike the links of a Network it needs no privileges, but TCP itself sees no delay.
func StartSlowRelay(t testing.TB, server string, delay time.Duration) string {
	t.Helper()
	return ServeTCP(t, "127.0.0.1:0", func(near net.Conn) { relaySlowly(t.Context(), near, server, delay) })
}

func relaySlowly(ctx context.Context, near net.Conn, server string, delay time.Duration) {
	far, err := net.Dial("tcp", server)
	if err != nil {
		return
	}
	go func() {
		io.Copy(far, near)
		far.Close()
	}()

	type chunk struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan chunk, 100)
	go func() {
		defer close(inFlight)
		for {
			data := make([]byte, 4096)
			size, err := far.Read(data)
			if err != nil {
				return
			}
			inFlight <- chunk{data[:size], time.Now().Add(delay)}
		}
	}()
	for c := range inFlight {
		Pause(ctx, time.Until(c.due))
		near.Write(c.data)
	}
}
