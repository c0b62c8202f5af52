package link

// This file opens connections to other controllers, and chooses the version of the handshake (handshake.go).
// Version 2 has the address and the process id of each side, and a Hello without a process id is sent as version 1.
// An older release hangs up on version 2, so the dialer then tries again with version 1.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// hangUpsBeforeDowngrade is how often in a row an address must hang up on version 2, after it has spoken
// that, until it is taken for an older release. A proxy that drops connections looks the same.
const hangUpsBeforeDowngrade = 5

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
		s.setUpTimes.note(address, time.Since(began))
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

// dialAndHandshake dials an address and does a handshake. If the other end hangs up on version 2, it dials again with
// version 1. A broken connection has the same effect, so an answer without a process id does not prove an older release.
func (s *Connections) dialAndHandshake(
	ctx context.Context, address string, self Hello, handshake handshakeFunc,
) (net.Conn, Hello, error) {
	if s.dial == nil {
		return nil, Hello{}, errors.New("this node cannot connect to other controllers, because the program has given it no dialer")
	}

	// All attempts share one timeout, and Close ends them too.
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stopCancelling := context.AfterFunc(s.ctx, cancel)
	defer stopCancelling()

	beganWithVersion2 := self.isVersion2()
	hangUpsLeft := 1
	if _, ok := s.speaksVersion2.Load(address); ok {
		hangUpsLeft = hangUpsBeforeDowngrade
	}

	for {
		dialed, err := s.dial(ctx, address)
		if err != nil {
			return nil, Hello{}, err
		}

		c, callee, err := handshakeWithin(ctx, dialed, self, handshake)
		if err == nil {
			if beganWithVersion2 {
				s.noteVersion(address, callee)
			}
			return c, callee, nil
		}

		hungUp := isBrokenConnection(err) && !errors.Is(err, os.ErrDeadlineExceeded)
		if !hungUp || !self.isVersion2() {
			return nil, Hello{}, err
		}

		hangUpsLeft--
		if hangUpsLeft == 0 {
			self.Process = "" // The next attempt uses version 1.
		}
	}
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

// noteVersion remembers in which version of the handshake an address has answered.
func (s *Connections) noteVersion(address string, callee Hello) {
	if callee.isVersion2() {
		s.speaksVersion2.Store(address, true)
	} else {
		s.speaksVersion2.Delete(address)
	}
}
