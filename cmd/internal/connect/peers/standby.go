package peers

// This file has both ends of the RPC KindStandby, by which a standby serves the clients of dummy brokers. Each request of
// such a client causes a call, so a connection carries one call after another. Requests and responses are a length as
// uint32, followed by bytes that only package controller reads.

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"yakt/raftlog"
	"yakt/raftlog/link"
)

// maxStandbyCalls limits the connections of one standby. The active controller closes the oldest of too many RPCs, and
// those about the quorum need room too.
const maxStandbyCalls = 8

// A StandbyClient sends KindStandby. Any goroutine may use it.
type StandbyClient struct {
	dial link.Dialer
	// slots has an element for each call that is under way.
	slots chan struct{}

	mu sync.Mutex
	// idle has the unused connections by address.
	idle map[string][]net.Conn
}

// NewStandbyClient returns a client that connects with the dialer of a node.
func NewStandbyClient(dial link.Dialer) *StandbyClient {
	return &StandbyClient{dial: dial, slots: make(chan struct{}, maxStandbyCalls), idle: map[string][]net.Conn{}}
}

// Call sends a request to the node at an address, and returns its response. hello introduces the caller.
func (c *StandbyClient) Call(ctx context.Context, hello link.Hello, addr string, request []byte) (response []byte, err error) {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	conn := c.takeIdle(addr)
	if conn == nil {
		if conn, err = c.connect(ctx, hello, addr); err != nil {
			return nil, err
		}
	}

	stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
	if err = writeMessage(conn, request); err == nil {
		response, err = readMessage(conn)
	}
	if !stopWatching() {
		return nil, ctx.Err()
	}
	if err != nil {
		conn.Close()
		c.CloseIdle() // They probably lead to the same dead process.
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle[addr] = append(c.idle[addr], conn)
	return response, nil
}

// takeIdle returns an unused connection to an address, or nil.
func (c *StandbyClient) takeIdle(addr string) net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.idle[addr]
	if len(idle) == 0 {
		return nil
	}
	c.idle[addr] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

// connect opens a connection, and begins the RPC on it.
func (c *StandbyClient) connect(ctx context.Context, hello link.Hello, addr string) (net.Conn, error) {
	conn, err := c.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
	defer stopWatching()

	if _, err = link.Greet(conn, hello); err == nil {
		err = raftlog.BeginRPC(conn, KindStandby)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// CloseIdle closes the connections that no call is using.
func (c *StandbyClient) CloseIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, idle := range c.idle {
		for _, conn := range idle {
			conn.Close()
		}
	}
	clear(c.idle)
}

// StandbyAnswerer returns the serving end of KindStandby. It closes a connection at once unless enabled returns true, and
// after an error of answer.
func StandbyAnswerer(enabled func() bool, answer func(context.Context, []byte) ([]byte, error)) raftlog.Answerer {
	return func(ctx context.Context, conn net.Conn, from raftlog.Sender) {
		// A request names its client's principal, so any other sender could act as a super user.
		if from.Stranger != nil || !enabled() {
			return
		}
		stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
		defer stopWatching()
		if conn.SetReadDeadline(time.Time{}) != nil {
			return
		}

		for {
			request, err := readMessage(conn)
			if err != nil {
				return
			}
			response, err := answer(ctx, request)
			if err != nil || writeMessage(ResponseWriter(conn), response) != nil {
				return
			}
		}
	}
}

func writeMessage(w io.Writer, message []byte) error {
	length := binary.BigEndian.AppendUint32(nil, uint32(len(message)))
	_, err := w.Write(append(length, message...))
	return err
}

// readMessage allocates memory as the bytes arrive, so that a wrong length takes none.
func readMessage(r io.Reader) ([]byte, error) {
	var length uint32
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	message, err := io.ReadAll(io.LimitReader(r, int64(length)))
	if err == nil && int64(len(message)) < int64(length) {
		return nil, io.ErrUnexpectedEOF
	}
	return message, err
}
