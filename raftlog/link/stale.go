package link

// This file works around hashicorp/raft 1.8.0 (net_transport.go, genericRPC). Delete it when raft
// checks the connections that it takes from its pool.
//
// raft keeps idle connections forever, and a request fails with the one that it happens to get. A
// lost vote request costs a whole election timeout. A connection goes stale in two ways:
//
//   - The other process has ended. The request fails at once, so it is sent again. raft's requests
//     are safe to repeat.
//   - The other machine has gone, or a firewall has forgotten the connection. The request would
//     hang, so an election never uses an old connection, and one timeout closes them all.

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxPool is the number of idle connections that raft keeps to each server.
	maxPool = 3
	// maxSendAttempts lets a request fail on each connection of the pool, and then get a new one.
	maxSendAttempts = maxPool + 1
	// freshConnectionAge is the age up to which an election uses a connection. The vote thus reuses the connection of its
	// pre-vote, which saves at least two round trips. raft repeats an election no sooner than that.
	freshConnectionAge = 2 * time.Second
)

// dialError is the failure to open a new connection. raft dials only if its pool is empty.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// sendWithRetries calls send, which sends one request to a server. It does so again for as long as the request fails
// on a stale connection from raft's pool.
func (t *Transport) sendWithRetries(to raft.ServerID, send func() error) error {
	var err error
	for range maxSendAttempts {
		err = send()
		if err == nil {
			return nil
		}
		if errors.As(err, new(dialError)) {
			return err // No stale connection is left to blame.
		}

		cause := causeOf(err)
		if errors.Is(cause, os.ErrDeadlineExceeded) {
			// Each other connection in the pool would hang for as long. But a server that installs a snapshot answers nothing
			// except heartbeats, and must keep the snapshot's connection.
			if !t.isBusyWithSnapshot(to) {
				t.conns.closeDialed(to)
			}
			return err
		}
		if !isBrokenConnection(cause) {
			return err
		}
	}
	return err
}

// sendOnFreshConnection is sendWithRetries for the request of a candidate, which must not hang on an old connection.
// The winner's first heartbeats then find no old connection either.
func (t *Transport) sendOnFreshConnection(to raft.ServerID, send func() error) error {
	t.conns.closeIf(func(c *conn) bool { return c.callee == to && time.Since(c.openedAt) >= freshConnectionAge })
	return t.sendWithRetries(to, send)
}

// causeOf returns the error behind one of raft's codec, whose errors have no Unwrap. It returns any other error itself.
func causeOf(err error) error {
	var codecErr interface{ Cause() error }
	if errors.As(err, &codecErr) {
		return codecErr.Cause()
	}
	return err
}

// isBrokenConnection reports whether an error comes from the connection, and not from the other server.
func isBrokenConnection(err error) bool {
	endedThere := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	closed := errors.Is(err, io.ErrClosedPipe) || errors.Is(err, net.ErrClosed)
	return endedThere || closed || errors.As(err, new(*net.OpError))
}

// closeOpenedBy closes the raft connections that a server has opened to this node.
func (s *Connections) closeOpenedBy(id raft.ServerID) {
	s.closeIf(func(c *conn) bool { return c.caller == id })
}

// closeDialed closes the raft connections that this node has opened to a server.
func (s *Connections) closeDialed(id raft.ServerID) {
	s.closeIf(func(c *conn) bool { return c.callee == id })
}
