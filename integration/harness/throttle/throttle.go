// Package throttle slows a transfer down, for tests in the virtual time of testing/synctest.
package throttle

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// These rates are in bytes per second. They do not follow the product's constant, so that a change of it is noticed.
const (
	// slow is just above the documented minimum rate.
	slow = 33 << 10
	// trickle is far below it.
	trickle = 8 << 10
)

// maxRead keeps the pauses between two reads short.
const maxRead = 4 << 10

// Reader returns a reader that delivers bytesPerSecond.
func Reader(r io.Reader, bytesPerSecond int) io.Reader { return reader{r, bytesPerSecond} }

type reader struct {
	source         io.Reader
	bytesPerSecond int
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p[:min(len(p), maxRead)])
	<-time.After(time.Duration(n) * time.Second / time.Duration(r.bytesPerSecond))
	return n, err
}

// Conn returns a connection that receives bytesPerSecond.
func Conn(c net.Conn, bytesPerSecond int) net.Conn { return conn{c, Reader(c, bytesPerSecond)} }

type conn struct {
	net.Conn
	slowed io.Reader
}

func (c conn) Read(p []byte) (int, error) { return c.slowed.Read(p) }

// Run runs a transfer twice in virtual time. It must complete at the minimum rate, and be cut off if it trickles.
// transfer reports whether it has completed.
func Run(t *testing.T, transfer func(t *testing.T, bytesPerSecond int) bool) {
	t.Helper()
	for _, rate := range []int{slow, trickle} {
		synctest.Test(t, func(t *testing.T) {
			if completed := transfer(t, rate); completed != (rate == slow) {
				t.Errorf("at %d bytes per second, the transfer has completed: %v", rate, completed)
			}
		})
	}
}
