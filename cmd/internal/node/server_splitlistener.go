package node

// This file lets two owners use one net.Listener, one after the other. A take-over needs that: it accepts the
// connections of other nodes before the metadata log does, and each of the two closes its listener when it ends.

import (
	"context"
	"net"
)

// splitListener returns two listeners for the connections of source. Use the second after the first is closed.
// Closing the first leaves source open. Closing the second closes all three.
//
// It starts a goroutine, which ends when source or the second listener is closed.
func splitListener(source net.Listener) (first, second net.Listener) {
	conns := make(chan net.Conn)
	sourceOpen, endBoth := context.WithCancel(context.Background())
	go func() {
		defer endBoth()
		forwardConnections(sourceOpen, source, conns)
	}()

	firstOpen, endFirst := context.WithCancel(sourceOpen)
	closeAll := func() {
		endBoth()
		source.Close()
	}
	first = sharedListener{Listener: source, conns: conns, open: firstOpen, end: endFirst}
	second = sharedListener{Listener: source, conns: conns, open: sourceOpen, end: closeAll}
	return first, second
}

// forwardConnections passes each connection of source to a channel, until source fails. Once ctx has ended, it
// closes those that nobody takes.
//
// Any error is final. The source is a listener of the node's port multiplexer, which itself retries temporary errors
// of the socket, and fails only once it has ended.
func forwardConnections(ctx context.Context, source net.Listener, to chan<- net.Conn) {
	for {
		conn, err := source.Accept()
		if err != nil {
			return
		}

		select {
		case to <- conn:
		case <-ctx.Done():
			conn.Close()
		}
	}
}

// sharedListener is one of the two results of splitListener.
type sharedListener struct {
	// Listener is the source. Only its Addr is used.
	net.Listener
	// conns delivers the connections that the source has accepted.
	conns <-chan net.Conn
	// open is cancelled when this listener is closed, or the source has failed.
	open context.Context
	// end closes this listener.
	end func()
}

// Accept implements net.Listener. A call that begins after Close returns no connection.
func (l sharedListener) Accept() (net.Conn, error) {
	// If both cases are ready, select picks either. The first owner could so take a connection of the second.
	if l.open.Err() != nil {
		return nil, net.ErrClosed
	}

	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l sharedListener) Close() error {
	l.end()
	return nil
}
