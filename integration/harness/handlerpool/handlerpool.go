// Package handlerpool models a broker's finite pool of request handlers, as the controller's client sees it. It is for tests in
// virtual time. As in Kafka, a request that waits for a hung disk keeps its handler after its connection has ended.
package handlerpool

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"yakt/controller/transport"
)

const (
	// Size is Kafka's default for num.io.threads.
	Size = 8
	// MaxIdle is Kafka's default for connections.max.idle.ms, after which it closes a connection whose request hangs.
	MaxIdle = 10 * time.Minute
)

// Faults is the state of a broker and its network. The zero value is healthy.
type Faults struct {
	// DiskHangs blocks each request that touches that disk.
	DiskHangs bool
	// BlockedByClients is the number of handlers that others have blocked.
	BlockedByClients int
	// NetworkDown drops all packets.
	NetworkDown bool
	// AtConnectionLimit leaves new connections unanswered.
	AtConnectionLimit bool
	// ConnectError fails each connection at once.
	ConnectError error
	// LostRequests is the number of further requests whose connection dies without a sign, just after they are sent.
	LostRequests int
	// ClosesAfter replaces MaxIdle, as a proxy may.
	ClosesAfter time.Duration
	// Latency is the time that each request takes.
	Latency time.Duration
}

// Broker is one process of a broker. Any goroutine may use it.
type Broker struct {
	mu     sync.Mutex
	faults Faults
	// changed is closed when the faults change. It is nil while nobody waits.
	changed           chan struct{}
	blocked, requests int
}

// Set replaces the faults.
func (b *Broker) Set(faults Faults) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = faults
	if !faults.DiskHangs {
		b.blocked = 0
	}
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// Blocked returns the number of handlers that wait in the controllers' requests.
func (b *Broker) Blocked() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.blocked
}

// Requests returns the number of requests that the broker has been sent, apart from ApiVersions.
func (b *Broker) Requests() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.requests
}

// await waits for a state, and reports whether it has come before the end of ctx. The caller holds mu.
func (b *Broker) await(ctx context.Context, reached func() bool) bool {
	for !reached() && ctx.Err() == nil {
		if b.changed == nil {
			b.changed = make(chan struct{})
		}
		changed := b.changed
		b.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
	return ctx.Err() == nil
}

// Client is one controller's way to a broker.
type Client struct {
	Broker *Broker
	// Sending is controller.SendingToBroker.
	Sending func(context.Context) context.Context
	// established says that the client has an idle connection.
	established bool
}

// errSilent is the cause of a transport.SilentError.
var errSilent = fmt.Errorf("it accepts connections, but does not answer: %w", context.DeadlineExceeded)

// Connect returns once the broker has answered ApiVersions.
func (c *Client) Connect(ctx context.Context) error {
	b := c.Broker
	b.mu.Lock()
	defer b.mu.Unlock()

	answers := func() bool {
		hasHandler := b.blocked+b.faults.BlockedByClients < Size
		return hasHandler && !b.faults.NetworkDown && (c.established || !b.faults.AtConnectionLimit)
	}
	switch {
	case b.faults.ConnectError != nil:
		return b.faults.ConnectError
	case b.await(ctx, answers):
		c.established = true
		return nil
	case b.faults.NetworkDown:
		return ctx.Err()
	}
	return transport.SilentError{Err: errSilent, OnEstablished: c.established}
}

// Disconnect closes the idle connection.
func (c *Client) Disconnect() {
	c.Broker.mu.Lock()
	defer c.Broker.mu.Unlock()
	c.established = false
}

// Request sends a request, and returns when the broker has answered it or its connection has ended.
func (c *Client) Request(ctx context.Context, touchesSickDisk bool) error {
	if err := c.Connect(ctx); err != nil {
		return err
	}
	ctx = c.Sending(ctx)

	b := c.Broker
	b.mu.Lock()
	defer b.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(b.faults.ClosesAfter, MaxIdle))
	defer cancel()

	b.requests++
	isLost := b.faults.LostRequests > 0
	hangs := func() bool { return touchesSickDisk && b.faults.DiskHangs }
	if isLost {
		b.faults.LostRequests--
	} else if hangs() {
		b.blocked++
	}

	working, stop := context.WithTimeout(ctx, b.faults.Latency)
	defer stop()
	b.await(working, func() bool { return false })
	if !b.await(ctx, func() bool { return !isLost && !hangs() && !b.faults.NetworkDown }) {
		return transport.UnansweredError{Err: io.EOF}
	}
	return nil
}
