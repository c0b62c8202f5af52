package wire

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/connlimit"
	"yakt/wire/internal/frame"
)

const (
	readBufferSize = 4 << 10
	// maxKeptBuffer is the largest buffer that a connection keeps for its next response.
	maxKeptBuffer = 16 << 10
	// maxWriteSize is the most that one write passes to the network.
	maxWriteSize = 64 << 10
)

// Reasons to end a connection that are not errors.
var (
	errDrained     = errors.New("drained")
	errIdle        = errors.New("idle")
	errEvicted     = errors.New("too many connections")
	errAuthTimeout = errors.New("authentication timed out")
)

// errNoRoom means that MaxReceiveBytes left no room for a frame in time.
var errNoRoom = errors.New("no room")

// handlerError is an error of the Handler, which ends the connection.
type handlerError struct {
	frame.Header
	err error
}

func (e *handlerError) Error() string {
	return fmt.Sprintf("%s version %d: %v", kmsg.NameForKey(e.Key), e.Version, e.err)
}

func (e *handlerError) Unwrap() error { return e.err }

// conn is one connection. Its reader goroutine begins requests. A request whose response has to
// wait becomes a call in the queue of the writer goroutine, and so do all requests behind it. The
// reader answers any other request itself, because waking a second goroutine costs more than most
// queries.
type conn struct {
	server  *Server
	netConn net.Conn
	reader  *bufio.Reader
	slot    *connlimit.Conn // counts the connection; until authentication, it is that of the Mux
	caller  Caller          // sends each request; the reader changes it
	ctx     context.Context // ends with the connection
	cancel  context.CancelFunc

	session   *session    // nil: the client needs none
	authTimer *time.Timer // closes the connection unless the client authenticates; nil after that

	readDeadline  deadline
	reservedBytes int64          // the reader's part of MaxReceiveBytes
	calls         chan *call     // nil while no call needs the writer; the reader closes it
	writer        sync.WaitGroup // the writer goroutine
	inFlight      atomic.Int32   // requests in progress
	draining      atomic.Bool    // the reader accepts no further request
	lastProgress  atomic.Int64   // the Uptime when the peer last read a part of a large response

	// These fields belong to the goroutine that answers a call.
	writeDeadline  deadline
	responseBuffer []byte

	mu          sync.Mutex
	closeReason error // the first reason to end the connection
	closed      bool
}

// call is one request in progress.
type call struct {
	frame.Header
	timing
	finish func() (kmsg.Response, error) // nil: it has returned resp and err
	resp   kmsg.Response
	err    error
	memory pendingClaim
}

func newConn(s *Server, nc net.Conn) *conn {
	host, port := splitAddr(nc.RemoteAddr())
	peer := PeerOf(nc)
	c := &conn{
		server:  s,
		netConn: nc,
		reader:  bufio.NewReaderSize(nc, readBufferSize),
		caller: Caller{
			Principal: peer.Principal(), Token: peer.Login != nil && peer.Login.Token, Controller: peer.Controller,
			Listener: peer.Listener, Host: host, Port: port,
		},
		session:       newSession(peer),
		readDeadline:  deadline{set: nc.SetReadDeadline},
		writeDeadline: deadline{set: nc.SetWriteDeadline},
	}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	if c.mustAuthenticate() {
		c.slot = muxConnOf(nc).waiting
		c.slot.OnEvict(c.cancel)
		c.authTimer = time.AfterFunc(authTimeout, func() { c.closeWith(errAuthTimeout) })
	} else {
		c.takeSlot()
	}
	return c
}

// takeSlot makes the connection one of those that MaxConnections limits.
func (c *conn) takeSlot() {
	c.slot = c.server.connLimit.Add(c.netConn, func() {
		c.setCloseReason(errEvicted)
		c.cancel()
		abort(c.netConn)
	})
	c.caller.slot = c.slot
}

// splitAddr returns the IP address and the port of a TCP connection. Another address stays whole.
func splitAddr(a net.Addr) (host string, port uint16) {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.IP.String(), uint16(tcp.Port)
	}
	return a.String(), 0
}

// serve returns when the connection has ended.
func (c *conn) serve() {
	err := c.readLoop()
	switch {
	case err == errDrained:
		// The writer still answers the earlier requests, and may fail.
	case errors.As(err, new(frame.Malformed)):
		c.setCloseReason(err) // The writer still answers the earlier requests.
	default:
		c.closeWith(err)
	}
	c.finishCalls()
	c.closeWith(err)
	c.logClose()
}

// releaseSlot ends the count of the connection.
func (c *conn) releaseSlot() {
	c.slot.Leave()
	if c.authTimer != nil {
		c.authTimer.Stop()
	}
}

// finishCalls waits until the writer has answered all calls, and ends it.
func (c *conn) finishCalls() {
	if c.calls != nil {
		close(c.calls)
		c.writer.Wait()
		c.calls = nil
	}
}

// setCloseReason stores the first reason to end the connection.
func (c *conn) setCloseReason(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closeReason == nil {
		c.closeReason = err
	}
}

// closeWith closes the connection and ends the contexts of its requests.
func (c *conn) closeWith(err error) {
	c.setCloseReason(err)
	c.mu.Lock()
	closed := c.closed
	c.closed = true
	c.mu.Unlock()
	if !closed {
		c.cancel()
		c.netConn.Close()
	}
}

// drain stops the reader before the next request, even if a part of that request has arrived.
func (c *conn) drain() {
	c.draining.Store(true)
	c.netConn.SetReadDeadline(time.Unix(1, 0))
}

// logClose logs the reason why the connection ended. The reason no longer changes.
func (c *conn) logClose() {
	s := c.server
	switch {
	case errors.As(c.closeReason, new(frame.Malformed)):
		s.counters.malformed.Add(1)
		s.log.Warn("connection closed: invalid request", "peer", c.netConn.RemoteAddr(), "err", c.closeReason)
	case isAuthFailure(c.closeReason):
		s.log.Warn(authFailedMessage, "peer", c.netConn.RemoteAddr(), "err", c.closeReason)
	case errors.Is(c.closeReason, errNoRoom):
		s.log.Warn("connection closed: no memory for request", "peer", c.netConn.RemoteAddr(), "err", c.closeReason)
	case errors.Is(c.closeReason, errUnread):
		s.log.Warn("connection closed: no memory for unread response", "peer", c.netConn.RemoteAddr(), "err", c.closeReason)
	case errors.As(c.closeReason, new(*handlerError)):
		s.counters.failed.Add(1)
		s.log.Warn("connection closed: request failed", "peer", c.netConn.RemoteAddr(), "err", c.closeReason)
	default:
		s.log.Debug("connection closed", "peer", c.netConn.RemoteAddr(), "err", c.closeReason)
	}
}

// deadline is the read or write deadline of a connection. Setting one costs about as much as a
// small query, so most requests keep the deadline of an earlier one.
type deadline struct {
	set func(time.Time) error
	at  time.Time
}

// extend gives the peer the timeout from now on, or up to a quarter less.
func (d *deadline) extend(timeout time.Duration) error {
	now := time.Now()
	if left := d.at.Sub(now); left <= timeout && left >= timeout-timeout/4 {
		return nil
	}
	d.at = now.Add(timeout)
	return d.set(d.at)
}

// readLoop accepts requests until the connection ends, and returns the reason.
func (c *conn) readLoop() error {
	for c.ctx.Err() == nil {
		if err := c.awaitFrame(); err != nil {
			return err
		}
		if err := c.receiveRequest(); err != nil {
			return err
		}
	}
	return c.ctx.Err()
}

// awaitFrame returns when the first byte of a request has arrived.
func (c *conn) awaitFrame() error {
	for c.reader.Buffered() == 0 {
		if err := c.setReadTimeout(c.server.config.IdleTimeout); err != nil {
			return err
		}
		_, err := c.reader.Peek(1)
		switch {
		case err == nil:
		case c.draining.Load():
			return errDrained
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return err
		case c.inFlight.Load() == 0:
			return errIdle
		}
	}
	if c.draining.Load() {
		return errDrained
	}
	return nil
}

// setReadTimeout sets the read deadline, unless drain has set the final one.
func (c *conn) setReadTimeout(d time.Duration) error {
	err := c.readDeadline.extend(d)
	// This order matters: drain stores the flag before it sets its deadline.
	if c.draining.Load() {
		return errDrained
	}
	return err
}

// frameArrived reports whether the buffer holds a whole frame.
func (c *conn) frameArrived() bool {
	b, _ := c.reader.Peek(c.reader.Buffered())
	return len(b) >= 4 && uint64(len(b)-4) >= uint64(binary.BigEndian.Uint32(b))
}

// receiveRequest receives one request and begins it.
func (c *conn) receiveRequest() error {
	if !c.frameArrived() {
		if err := c.setReadTimeout(c.server.config.FrameTimeout); err != nil {
			return err
		}
	}
	defer c.releaseFrame()
	request, err := c.readFrame()
	switch {
	case err == nil:
	case c.draining.Load():
		return errDrained
	case errors.Is(err, os.ErrDeadlineExceeded):
		return frame.Malformed(fmt.Sprintf("frame has not arrived within %v", c.server.config.FrameTimeout))
	default:
		return err
	}
	c.server.counters.bytesIn.Add(uint64(len(request) + 4))
	return c.dispatch(request)
}

func (c *conn) readFrame() ([]byte, error) {
	most := c.server.config.MaxFrameBytes
	if c.authTimer != nil {
		most = min(most, maxAuthFrame)
	}
	return frame.Read(c.reader, frame.MinRequestSize, most, c.reserveFrame)
}

// reserveFrame waits until MaxReceiveBytes has room for a frame of n bytes, at most for the
// FrameTimeout. After the wait, the peer again has the whole FrameTimeout.
func (c *conn) reserveFrame(n int) error {
	timeout := c.server.config.FrameTimeout
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	reserved, err := c.server.receivePool.Claim(ctx, c.slot.Host(), int64(n))
	if err != nil {
		if c.ctx.Err() == nil {
			err = fmt.Errorf("%w for a frame of %d bytes within %v", errNoRoom, n, timeout)
		}
		return err
	}
	c.reservedBytes = reserved
	return c.setReadTimeout(timeout)
}

func (c *conn) releaseFrame() {
	if c.reservedBytes > 0 {
		c.server.receivePool.Release(c.slot.Host(), c.reservedBytes)
		c.reservedBytes = 0
	}
}

// dispatch decodes a frame, begins the request, and answers or queues its call.
func (c *conn) dispatch(request []byte) error {
	s, t := c.server, startTiming()
	c.slot.MarkUsedAt(t.arrived) // the response may come much later
	h, rest := frame.ParseHeader(request)
	served, ok := s.versions[h.Key]
	switch {
	case !ok:
		return frame.Malformed(fmt.Sprintf("%s is not served", apiName(h.Key)))
	case h.Version >= served.Min && h.Version <= served.Max:
	case h.Key == keyAPIVersions:
		h.Version = 0 // which every client can read
		finish := func() (kmsg.Response, error) { return unsupportedVersion(served), nil }
		c.answerOrQueue(call{Header: h, finish: finish}, true)
		return nil
	default:
		return frame.Malformed(fmt.Sprintf("%s version %d is not served, only %d to %d",
			apiName(h.Key), h.Version, served.Min, served.Max))
	}
	if c.mustAuthenticate() && !allowedBeforeAuth(h.Key) {
		return frame.Malformed(apiName(h.Key) + " before SASL authentication, or after the session expired")
	}
	if s.pending.poolFor(int64(len(request))) == s.pending.long && c.inFlight.Load() > 0 {
		// Such a request can keep those of other clients waiting. So it must not wait itself until
		// this client has read earlier responses.
		c.finishCalls()
	}
	h.ClientID = c.caller.ClientID
	req, memory, err := s.decode(c.ctx, c.slot.Host(), &h, rest)
	if err != nil {
		return err
	}
	c.releaseFrame() // the frame now counts as pending
	c.caller.ClientID = h.ClientID
	if c.session != nil && isSASL(h.Key) {
		if c.authTimer != nil { // authentication can take long, and maxAuthFrame limits its memory
			memory.release()
			memory = pendingClaim{}
		}
		c.answerSASL(call{Header: h, timing: t, memory: memory}, req)
		return nil
	}
	finish, ready, err := c.tryBegin(req)
	if err != nil { // earlier requests still get their responses
		finish = func() (kmsg.Response, error) { return nil, errPanicked }
	}
	api, version := s.counters.forRequest(h, req)
	t.markBegun(api, version, len(request))
	c.answerOrQueue(call{Header: h, timing: t, finish: finish, memory: memory}, ready)
	return nil
}

// mustAuthenticate reports whether the client has to authenticate before its next request.
func (c *conn) mustAuthenticate() bool {
	return c.session != nil && !c.caller.Controller && !c.session.valid()
}

// answerSASL answers a SASL request, after all earlier ones.
func (c *conn) answerSASL(next call, req kmsg.Request) {
	c.finishCalls()
	next.finish = func() (kmsg.Response, error) {
		resp, err := c.session.answer(c.ctx, req)
		if isAuthFailure(err) {
			c.setCloseReason(err) // the client still gets its response
		}
		return resp, err
	}
	c.answerOrQueue(next, true)
	id := c.session.identity
	if id == nil {
		return
	}
	c.caller.Principal, c.caller.Token, c.caller.Controller = id.Principal, id.Token, false
	if c.authTimer != nil {
		c.authTimer.Stop()
		c.authTimer = nil
		c.slot.Leave() // if the limit has just closed the connection, the next read fails
		c.takeSlot()
	}
}

// answerOrQueue answers a call at once if it is ready and no earlier request is in progress. Otherwise it
// queues the call for the writer, and waits while too many are in progress.
func (c *conn) answerOrQueue(next call, ready bool) {
	if c.inFlight.Add(1) == 1 && ready {
		next.resp, next.err = c.tryFinish(&next)
		next.finish = nil
		if _, waits := next.resp.(DeferredResponse); !waits {
			c.answer(&next)
			return
		}
	}
	if c.calls == nil {
		// One more call is at the writer, and the reader holds one when the channel is full.
		c.calls = make(chan *call, c.server.config.MaxInFlight-2)
		c.writer.Go(c.writeLoop)
	}
	queued := next // only this copy needs memory beyond the stack
	c.calls <- &queued
}

// apiName returns the name of an API, or its key if kmsg does not know it.
func apiName(key int16) string {
	if name := kmsg.NameForKey(key); name != "" && name != "Unknown" {
		return name
	}
	return fmt.Sprintf("API %d", key)
}

// writeLoop answers all calls. After a failure it continues to finish them, so that none outlives
// the connection.
func (c *conn) writeLoop() {
	for call := range c.calls {
		c.answer(call)
	}
}

// answer waits for a response and writes it. Calls must not overlap: the reader answers only while
// no other request is in progress.
func (c *conn) answer(call *call) {
	out, last, err := c.tryRespond(call)
	if err == nil {
		err = c.send(out)
		call.markSent()
	}
	if err != nil {
		c.closeWith(err)
	}
	if last {
		c.drain()
	}
	if cap(out.Head) <= maxKeptBuffer {
		c.responseBuffer = out.Head
	}
	c.inFlight.Add(-1)
}

// respond waits for the response and encodes it, with buf as its head. last reports whether the
// connection has to end after it.
func (c *call) respond(buf []byte) (out frame.Response, last bool, err error) {
	defer c.memory.release()
	resp, err := c.resp, c.err
	if c.finish != nil {
		resp, err = c.finish()
	}
	switch {
	case resp != nil:
		c.markAnswered(resp)
		last = err != nil
		out, err = frame.EncodeResponse(buf, c.Header, resp)
	case err == nil:
		err = errors.New("no response")
	}
	if err != nil {
		return frame.Response{}, false, &handlerError{c.Header, err}
	}
	return out, last, nil
}

// joinBuffers has the buffers in which the parts of a response are joined.
var joinBuffers = sync.Pool{New: func() any { return new([maxWriteSize]byte) }}

// send writes a response. Only its own memory counts as unread, not the shared field.
func (c *conn) send(out frame.Response) error {
	if len(out.Shared) > 0 && len(out.Head)+len(out.Shared)+len(out.Tail) <= maxWriteSize { // one write for three
		piece := joinBuffers.Get().(*[maxWriteSize]byte)
		defer joinBuffers.Put(piece)
		out = frame.Response{Head: append(append(append(piece[:0], out.Head...), out.Shared...), out.Tail...)}
	}
	if cap(out.Head) > maxKeptBuffer {
		c.server.unread.add(c, cap(out.Head))
		defer c.server.unread.remove(c)
	}
	for _, part := range [][]byte{out.Head, out.Shared, out.Tail} {
		if err := c.write(part); err != nil {
			return err
		}
	}
	return nil
}

// write sends b in pieces, and gives the peer the WriteTimeout for each.
func (c *conn) write(b []byte) error {
	for len(b) > 0 {
		if err := c.writeDeadline.extend(c.server.config.WriteTimeout); err != nil {
			return err
		}
		n, err := c.netConn.Write(b[:min(len(b), maxWriteSize)])
		c.slot.MarkUsed()
		c.server.counters.bytesOut.Add(uint64(n))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			timeout := c.server.config.WriteTimeout
			return frame.Malformed(fmt.Sprintf("peer has read nothing of a response within %v", timeout))
		}
		if err != nil {
			return err
		}
		if b = b[n:]; len(b) > 0 {
			c.lastProgress.Store(int64(connlimit.Uptime()))
		}
	}
	return nil
}
