package client

// This file keeps a hung address from blocking a command. Such an address drops the packets, or accepts connections and
// never responds. The rule is the same for HTTP and for Kafka's protocol:
//
//	If the command has another server, an address gets no request until it has reacted to a harmless probe.
//	After a second, it is skipped for as long as another server responds.
//
// A skipped address has received nothing, so a change can go to the next server without being applied twice. Its probe
// stays open, so later requests skip it at once, and use it again as soon as it reacts.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/connect/security"
	"yakt/raftlog/link"
	"yakt/records/sleep"
	"yakt/wire/ssl"
)

const (
	// skipAfter is how long an address may take to react to its probe while another server responds.
	skipAfter = time.Second
	// httpProbeDelay is how long ApiVersions may take before HTTP is tried too. Apache's controllers log a warning for
	// HTTP, so it is not the first choice.
	httpProbeDelay = 500 * time.Millisecond
	// probeTTL is how long the result of a probe is used. A server may hang later, such as during `yakt drain --wait`.
	probeTTL = 2 * time.Second
	// probeTimeout ends a probe whose connection may have been lost without notice. The next request starts a new one.
	probeTimeout = time.Minute
)

// ErrSkipped is the reason why a hung address has got no request.
var ErrSkipped = errors.New("it does not respond, so no request was sent to it")

// probes has the latest probe of each address. Any goroutine may use it.
type probes struct {
	mu     sync.Mutex
	latest map[string]*probe
}

// A probe finds out whether an address reacts.
type probe struct {
	started time.Time
	// accepted is set once the address has accepted a TCP connection.
	accepted atomic.Bool
	// reacted is closed once the address has sent a response, or the connection has failed. It is not hung then.
	reacted chan struct{}

	// done is closed when the probe ends. The fields below may be read after that.
	done  chan struct{}
	ended time.Time
	// responded says that a server has sent a response. Otherwise the connection has failed.
	responded bool
	// starting says that the server has reacted to HTTP, but keeps Kafka's requests waiting.
	starting bool
}

// of returns the probe of an address. It starts one unless one is running or has just ended.
func (ps *probes) of(addr string, tls *ssl.TLS) *probe {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	if p := ps.latest[addr]; p != nil && !p.expired() {
		return p
	}
	p := &probe{started: time.Now(), reacted: make(chan struct{}), done: make(chan struct{})}
	ps.latest[addr] = p
	go p.run(addr, tls)
	return p
}

func (p *probe) hasReacted() bool { return isClosed(p.reacted) }
func (p *probe) hasEnded() bool   { return isClosed(p.done) }

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// expired reports whether a probe has ended, and says nothing about the present.
func (p *probe) expired() bool {
	if !p.hasEnded() {
		return false
	}
	timedOut := p.ended.Sub(p.started) >= probeTimeout
	return timedOut || time.Since(p.ended) > probeTTL
}

// run sends requests that need no credentials. One protocol is not enough: Apache's controllers serve no HTTP, and a
// node that waits for its quorum answers no Kafka request.
func (p *probe) run(addr string, tls *ssl.TLS) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()

	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil {
			p.accepted.Store(true)
		}
		return conn, err
	}
	open := func(ctx context.Context, addr string) (net.Conn, error) {
		return security.ConnectWith(ctx, addr, tls, dial)
	}

	kafkaResult := make(chan error, 1)
	go func() {
		_, err := security.ProbeApacheWith(ctx, open, addr)
		kafkaResult <- err
	}()
	httpResult := make(chan bool, 1)
	startHTTP := sync.OnceFunc(func() { go func() { httpResult <- respondsToHTTP(ctx, open, addr) }() })
	httpTimer := time.AfterFunc(httpProbeDelay, startHTTP)

	select {
	case err := <-kafkaResult:
		httpTimer.Stop()
		p.responded = err == nil
		if err != nil { // A shadow and an HTTP proxy do not speak Kafka's protocol.
			startHTTP()
			p.responded = <-httpResult
		}
		close(p.reacted)
	case p.responded = <-httpResult:
		close(p.reacted)
		select {
		case <-kafkaResult:
		case <-time.After(skipAfter - httpProbeDelay):
			p.starting = true
		}
	}
	p.ended = time.Now()
	close(p.done)
}

// awaitReaction returns nil once requests may be sent to an address. Any error is a failure to dial.
func (c *Client) awaitReaction(ctx context.Context, addr string) error {
	others := c.routes.givenExcept(addr)
	if len(others) == 0 {
		return nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := c.routes.probes.of(addr, c.TLS)

	// The others are probed now too, so that several hung addresses cost the same second.
	mayBeSkipped := make(chan struct{}, len(others))
	for _, other := range others {
		otherProbe := c.routes.probes.of(other, c.TLS)
		go func() {
			if otherProbe.awaitResponse(ctx) && sleep.For(ctx, time.Until(p.started.Add(skipAfter))) {
				mayBeSkipped <- struct{}{}
			}
		}()
	}

	select {
	case <-p.reacted:
	case <-mayBeSkipped:
	case <-ctx.Done():
		return dialError(addr, ctx.Err())
	}
	if !p.hasReacted() {
		return dialError(addr, ErrSkipped)
	}
	return nil
}

// Skips reports whether this client has found an address hung, and still waits for its reaction.
func (c *Client) Skips(addr string) bool {
	if c.routes == nil {
		return false
	}
	c.routes.probes.mu.Lock()
	defer c.routes.probes.mu.Unlock()

	p := c.routes.probes.latest[addr]
	return p != nil && !p.hasReacted() && time.Since(p.started) >= skipAfter
}

// skipIfStarting is for Kafka's protocol, in which a node that is starting is as good as hung. It returns a failure to dial
// for such a server if another one is not starting.
func (c *Client) skipIfStarting(ctx context.Context, addr string) error {
	others := c.routes.givenExcept(addr)
	if len(others) == 0 || !slices.Contains(c.routes.given, addr) || c.awaitReaction(ctx, addr) != nil {
		return nil
	}

	own := c.routes.probes.of(addr, c.TLS)
	isStarting := own.hasReacted() && own.awaitResponse(ctx) && own.starting
	serves := func(other string) bool {
		p := c.routes.probes.of(other, c.TLS)
		return p.hasEnded() && p.responded && !p.starting
	}
	if isStarting && slices.ContainsFunc(others, serves) {
		return dialError(addr, ErrSkipped)
	}
	return nil
}

// awaitResponse waits for the end of a probe, and reports whether a server has responded.
func (p *probe) awaitResponse(ctx context.Context) bool {
	select {
	case <-p.done:
		return p.responded
	case <-ctx.Done():
		return false
	}
}

// respondsToHTTP reports whether a server sends any response to a request for /livez.
func respondsToHTTP(ctx context.Context, open link.Dialer, addr string) bool {
	conn, err := open(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
	defer stopWatching()

	if _, err := fmt.Fprintf(conn, "GET /livez HTTP/1.0\r\nHost: %s\r\n\r\n", addr); err != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

// dialError returns an error for which DialFailed is true.
func dialError(addr string, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp " + addr, Err: err}
}
