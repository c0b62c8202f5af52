package link

import (
	"errors"
	"io"
	"net"
	"os"

	"github.com/hashicorp/raft"
)

// This file works around hashicorp/raft 1.8.0 (net_transport.go, genericRPC). Delete it when raft
// checks the connections that it takes from its pool.
//
// raft keeps idle connections forever, and a request fails with the one that it happens to get. A
// lost vote request costs a whole election timeout. A connection goes stale in two ways:
//
//   - The other process has ended. The request fails at once, so it is sent again. raft's requests
//     are safe to repeat.
//   - The other machine has gone, or a firewall has forgotten the connection. The request would
//     hang, so an election never uses an old connection, and one timeout condemns them all.

// maxPool is the number of idle connections that raft keeps to each server.
const maxPool = 3

// dialError is the failure to open a new connection. The pool is empty then.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// deliver calls send until it has had a connection that works, or a new one.
func (t *Transport) deliver(to raft.ServerID, send func() error) (err error) {
	for range maxPool + 1 {
		if err = send(); err == nil || errors.As(err, new(dialError)) {
			return err
		}
		cause := err
		var coded interface{ Cause() error } // the errors of raft's codec have no Unwrap
		if errors.As(err, &coded) {
			cause = coded.Cause()
		}
		if errors.Is(cause, os.ErrDeadlineExceeded) {
			t.conns.forget(to)
			return err
		}
		if !broken(cause) {
			return err
		}
	}
	return err
}

// sendVoteRequest delivers a request of a candidate on a new connection. The winner's first
// heartbeats then find no old connection either.
func (t *Transport) sendVoteRequest(to raft.ServerID, send func() error) error {
	t.conns.forget(to)
	return t.deliver(to, send)
}

// broken reports whether an error comes from the connection, and not from the other server.
func broken(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.ErrClosedPipe) ||
		errors.Is(err, net.ErrClosed) || errors.As(err, new(*net.OpError))
}

// forget closes the raft connections that this node has opened to a server.
func (s *Connections) forget(id raft.ServerID) {
	s.closeIf(func(c *conn) bool { return c.target == id })
}
