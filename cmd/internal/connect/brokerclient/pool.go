package brokerclient

// This file keeps one idle connection to each broker. Before each use, the broker must answer ApiVersions on it. So a dead
// connection or a network outage ends a query before its request is sent, and is not mistaken for a blocked request handler.

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

const (
	// maxConnectionAge limits the reuse of a connection, and its idle time. Only a new one shows that the credentials and the
	// firewall still admit the controller, which an unclean recovery will need.
	maxConnectionAge = 5 * time.Minute
	// idleHeadStart is how long a query waits for the idle connection before it also tries a new one.
	idleHeadStart = time.Second
	// maxResponseTime limits what a slow broker adds to that. The new connection must begin before the shortest timeout of the
	// controller's own checks, because its silence is evidence.
	maxResponseTime = 12 * time.Second
)

var errNotReusable = errors.New("the idle connection cannot be reused")

// pool has the idle connections. The zero value is empty.
type pool struct {
	// mu guards the fields below, and those of each idleConnection.
	mu sync.Mutex
	// idle has at most one connection for each broker id.
	idle   map[int32]*idleConnection
	closed bool
}

// idleConnection is a connection in the pool.
type idleConnection struct {
	*connection
	// epoch is that of the process whose identity was checked.
	epoch int64
	// expiry closes the connection if nobody wants it.
	expiry *time.Timer
	// checked is closed when the running ApiVersions request has ended. It is nil while none runs.
	checked chan struct{}
}

// put keeps a connection whose request has been answered, in the place of any other one.
func (p *pool) put(b *image.Broker, c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		go c.Close()
		return
	}

	p.discard(b.ID, p.idle[b.ID])
	idle := &idleConnection{connection: c, epoch: b.Epoch}
	idle.expiry = time.AfterFunc(maxConnectionAge, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.discard(b.ID, idle)
	})
	if p.idle == nil {
		p.idle = map[int32]*idleConnection{}
	}
	p.idle[b.ID] = idle
}

// remove takes a connection out of the pool, and reports whether it was still there. The caller holds mu.
func (p *pool) remove(broker int32, idle *idleConnection) bool {
	if idle == nil || p.idle[broker] != idle {
		return false
	}
	idle.expiry.Stop()
	delete(p.idle, broker)
	return true
}

// discard closes a connection if it is still in the pool. The caller holds mu.
func (p *pool) discard(broker int32, idle *idleConnection) {
	if p.remove(broker, idle) {
		go idle.Close() // TLS may wait to send its last message.
	}
}

// headStart returns how long a query waits for the idle connection to a broker. A slow or throttled one is no quicker on a new
// connection, and would only get more to do.
func (p *pool) headStart(broker int32) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if idle := p.idle[broker]; idle != nil {
		return idleHeadStart + min(idle.responseTime, maxResponseTime)
	}
	return idleHeadStart
}

// take returns the idle connection to a broker once the broker has answered on it. The error is errNotReusable, or that of ctx.
func (p *pool) take(ctx context.Context, b *image.Broker) (*connection, error) {
	idle, checked := p.check(b)
	if idle == nil {
		return nil, errNotReusable
	}
	select {
	case <-checked:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if idle.checked != nil || !p.remove(b.ID, idle) {
		return nil, errNotReusable // It has failed, or another query has come first.
	}
	return idle.connection, nil
}

// check sends ApiVersions on the idle connection to a broker, unless that is under way. The request has no timeout, so a silent
// broker keeps its established connection. Only that tells blocked request handlers from a connection limit.
func (p *pool) check(b *image.Broker) (_ *idleConnection, checked <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	idle := p.idle[b.ID]
	if idle == nil || idle.epoch != b.Epoch {
		return nil, nil
	}
	idle.expiry.Reset(maxConnectionAge)
	if idle.checked != nil {
		return idle, idle.checked
	}

	idle.checked = make(chan struct{})
	go func() {
		began := time.Now()
		_, err := exchange(context.Background(), idle.Conn, kmsg.NewPtrApiVersionsRequest())

		p.mu.Lock()
		defer p.mu.Unlock()
		idle.responseTime = time.Since(began)
		if err != nil || time.Since(idle.openedAt) > maxConnectionAge {
			p.discard(b.ID, idle)
		}
		close(idle.checked)
		idle.checked = nil
	}()
	return idle, idle.checked
}

// Close closes the idle connections, and each other one when its request ends.
func (bc *Client) Close() {
	p := &bc.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for broker, idle := range p.idle {
		p.discard(broker, idle)
	}
}
