package node

import (
	"context"
	"errors"
	"net"
	"testing"
)

func TestClosedListenerLeavesAWaitingConnection(t *testing.T) {
	conn, peer := net.Pipe()
	defer conn.Close()
	defer peer.Close()
	waiting := make(chan net.Conn, 1)
	waiting <- conn

	open, end := context.WithCancel(t.Context())
	defer end()
	listener := sharedListener{conns: waiting, open: open, end: end}
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}

	for range 100 { // A select alone would take the connection every other time.
		if _, err := listener.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Fatalf("Accept after Close: %v", err)
		}
	}
}
