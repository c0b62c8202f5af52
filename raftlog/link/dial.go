package link

// This file opens connections to other controllers. handshake.go has the first message in each direction.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// Ask dials an address and introduces this node as self, to send a request about the quorum. It returns the Hello of
// the node that answers. The caller closes the connection.
func (s *Connections) Ask(ctx context.Context, address string, self Hello) (net.Conn, Hello, error) {
	handshake := func(c net.Conn, self Hello) (net.Conn, Hello, error) {
		callee, err := Greet(c, self)
		return c, callee, err
	}

	began := time.Now()
	c, callee, err := s.dialAndHandshake(ctx, address, self, handshake)
	if err == nil {
		s.setUpTimes.observe(address, time.Since(began))
	}
	return c, callee, err
}

// Connect opens a raft connection to the server with this id at an address. It does not ask the guard.
func (s *Connections) Connect(ctx context.Context, id raft.ServerID, address string) (net.Conn, error) {
	return s.dialRaft(ctx, id, address, nil)
}

// dialRaft opens a raft connection to the server with this id at an address. Unless the guard is nil, it must accept
// the server that answers.
func (s *Connections) dialRaft(ctx context.Context, id raft.ServerID, address string, guard Guard) (net.Conn, error) {
	handshake := func(dialed net.Conn, self Hello) (net.Conn, Hello, error) {
		c := s.track(dialed)
		c.dialed = true

		callee, err := dialHandshake(c, self)
		if err == nil && guard != nil {
			err = guard.CheckCallee(callee, address)
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		c.callee = id
		c.address = address
		c.process = callee.Process
		return c, callee, err
	}

	self := *s.self.Load()
	self.to = id
	c, _, err := s.dialAndHandshake(ctx, address, self, handshake)
	if err != nil {
		return nil, fmt.Errorf("raftlog: node %s at %s: %w", id, address, err)
	}
	return c, nil
}

// A handshakeFunc does the dialer's side of a handshake, and returns the Hello of the other side. It always returns
// a connection: the one to use, or after an error the one to close.
type handshakeFunc func(c net.Conn, self Hello) (net.Conn, Hello, error)

// dialAndHandshake dials an address and does a handshake.
func (s *Connections) dialAndHandshake(
	ctx context.Context, address string, self Hello, handshake handshakeFunc,
) (net.Conn, Hello, error) {
	if s.dial == nil {
		return nil, Hello{}, errors.New("this node cannot connect to other controllers, because the program has given it no dialer")
	}

	// Both share one timeout, and Close ends them too.
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stopCancelling := context.AfterFunc(s.ctx, cancel)
	defer stopCancelling()

	dialed, err := s.dial(ctx, address)
	if err != nil {
		return nil, Hello{}, err
	}
	return handshakeWithin(ctx, dialed, self, handshake)
}

// handshakeWithin does a handshake that the end of ctx interrupts. It closes the connection after any error.
func handshakeWithin(
	ctx context.Context, dialed net.Conn, self Hello, handshake handshakeFunc,
) (net.Conn, Hello, error) {
	stopClosing := context.AfterFunc(ctx, func() { dialed.Close() })
	c, callee, err := handshake(dialed, self)

	stoppedInTime := stopClosing()
	if !stoppedInTime {
		// The connection is being closed, even if the handshake has just succeeded.
		err = fmt.Errorf("handshake: %w", ctx.Err())
	}
	if err != nil {
		c.Close()
		return nil, Hello{}, err
	}
	return c, callee, nil
}
