package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Ask dials an address and introduces this node as self, to send a request about the quorum. The
// caller closes the connection.
func (s *Connections) Ask(ctx context.Context, address string, self Hello) (net.Conn, Hello, error) {
	return s.introduce(ctx, address, self, func(c net.Conn, hi Hello) (net.Conn, Hello, error) {
		peer, err := Greet(c, hi)
		return c, peer, err
	})
}

// Connect opens a raft connection to the server with this id at an address. It does not ask the guard.
func (s *Connections) Connect(ctx context.Context, id raft.ServerID, address string) (net.Conn, error) {
	return s.connect(ctx, id, address, nil)
}

func (s *Connections) connect(ctx context.Context, id raft.ServerID, address string, guard Guard) (net.Conn, error) {
	hi := *s.self.Load()
	hi.to = id
	c, _, err := s.introduce(ctx, address, hi, func(dialed net.Conn, hi Hello) (net.Conn, Hello, error) {
		c := s.track(dialed)
		c.dialed = true
		peer, err := dialHandshake(c, hi)
		if err == nil && guard != nil {
			err = guard.CheckCallee(peer, address)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		c.target, c.address, c.process = id, address, peer.Process
		return c, peer, err
	})
	if err != nil {
		return nil, fmt.Errorf("raftlog: node %s at %s: %w", id, address, err)
	}
	return c, nil
}

// hangUpsBeforeDowngrade is how often in a row an address must hang up on version 2, after it has spoken
// that, until it is taken for an older release. A proxy that drops connections looks the same.
const hangUpsBeforeDowngrade = 5

// handshakeFunc does the dialer's side of a handshake. It returns the connection to use or to close.
type handshakeFunc func(net.Conn, Hello) (net.Conn, Hello, error)

// introduce dials an address and does a handshake. If the other end hangs up on version 2, as an older
// release does, it tries version 1. So an answer without a process does not prove an older release.
func (s *Connections) introduce(
	ctx context.Context, address string, hi Hello, handshake handshakeFunc,
) (net.Conn, Hello, error) {
	if s.dial == nil {
		return nil, Hello{}, errors.New("this node was given no dialer")
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()

	triesVersion2 := hi.Process != ""
	attemptsLeft := 1
	if _, spoken := s.speaksVersion2.Load(address); spoken {
		attemptsLeft = hangUpsBeforeDowngrade
	}
	for {
		dialed, err := s.dial(ctx, address)
		if err != nil {
			return nil, Hello{}, err
		}
		stop := context.AfterFunc(ctx, func() { dialed.Close() })
		c, peer, err := handshake(dialed, hi)
		if !stop() {
			err = fmt.Errorf("handshake: %w", ctx.Err())
		}
		if err == nil {
			if triesVersion2 {
				s.noteVersion(address, peer)
			}
			return c, peer, nil
		}
		c.Close()

		hungUp := broken(err) && !errors.Is(err, os.ErrDeadlineExceeded)
		if hi.Process == "" || !hungUp {
			return nil, Hello{}, err
		}
		attemptsLeft--
		if attemptsLeft == 0 {
			hi.Process = ""
		}
	}
}

// noteVersion remembers in which version of the handshake an address has answered.
func (s *Connections) noteVersion(address string, peer Hello) {
	if peer.Process == "" {
		s.speaksVersion2.Delete(address)
	} else {
		s.speaksVersion2.Store(address, true)
	}
}

// Position asks the server at an address for its term and the index of its last entry. The request
// has term 0, so raft of any release refuses it and changes nothing.
func (t *Transport) Position(ctx context.Context, id raft.ServerID, address string) (term, index uint64, _ error) {
	c, err := t.conns.Connect(ctx, id, address)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	once := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: single{c, make(chan struct{})}, Logger: NewRaftLogger(t.logger), MsgpackUseNewTimeFormat: true,
	})
	defer once.Close()
	var resp raft.AppendEntriesResponse
	err = once.AppendEntries(id, "", &raft.AppendEntriesRequest{RPCHeader: t.header()}, &resp)
	return resp.Term, resp.LastLog, err
}

// single is a raft.StreamLayer that dials one open connection, and accepts none.
type single struct {
	conn   net.Conn
	closed chan struct{}
}

func (s single) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) { return s.conn, nil }

func (s single) Addr() net.Addr { return s.conn.LocalAddr() }

func (s single) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s single) Close() error {
	close(s.closed)
	return nil
}

// addressTable maps a server to the address where it runs now.
//
// raft's configuration holds an address too, but only the one at which the server joined or last
// led. It counts only for a server that this table lacks: in a copy of a cluster, it is the address
// of the original. See docs/decisions/0015-addresses-in-a-table.md.
type addressTable struct {
	mu    sync.Mutex
	known map[raft.ServerID]string
}

// lookup returns where a server runs that the configuration has at the given address.
func (a *addressTable) lookup(id raft.ServerID, configured string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return cmp.Or(a.known[id], configured)
}

// learn stores where a server runs. It reports whether the server has moved: this table or, without
// an entry, the configuration had another address.
func (a *addressTable) learn(id raft.ServerID, configured, address string) (moved bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	was := cmp.Or(a.known[id], configured)
	a.known[id] = address
	return was != "" && was != address
}
