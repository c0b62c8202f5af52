package wire

// This file is the reader goroutine of a connection. For each request, it
//
//  1. waits for the first byte, at most for Config.IdleTimeout;
//  2. receives the frame at the minimum rate, where a long one first waits for Config.MaxReceiveBytes;
//  3. checks that the API is served, and that the client may send it yet;
//  4. decodes the request, once Config.MaxPendingBytes has room for it;
//  5. passes it to the Handler, and has write.go send the response.
//
// While the reader waits, nothing is read, and TCP slows the client down. An error from any function
// here ends the connection.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/bounded"
	"yakt/wire/internal/frame"
	"yakt/wire/minrate"
)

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

// awaitFrame waits until the first byte of a request has arrived. It returns errIdle after
// Config.IdleTimeout without any request, and errDrained if no further request may be accepted.
func (c *conn) awaitFrame() error {
	for c.reader.Buffered() == 0 {
		if err := c.setReadTimeout(c.server.config.IdleTimeout); err != nil {
			return err
		}
		c.awaitsRequest.Store(true)
		_, err := c.reader.Peek(1)
		c.awaitsRequest.Store(false)
		if err == nil {
			break
		}

		if c.draining.Load() {
			return errDrained
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		// A client that waits for a response is not idle. Its timeout starts again.
		if c.inFlight.Load() == 0 {
			return errIdle
		}
	}

	if c.draining.Load() {
		return errDrained
	}
	return nil
}

// setReadTimeout sets the deadline for the next reads. It returns errDrained if the connection is draining.
func (c *conn) setReadTimeout(timeout time.Duration) error {
	err := c.readDeadline.extend(timeout)

	// The new deadline may have replaced the one with which drain interrupts the reader. drain sets its
	// flag before its deadline, so this check must come last. Otherwise a drain could go unnoticed for
	// the whole timeout.
	if c.draining.Load() {
		return errDrained
	}
	return err
}

// receiveRequest receives one request whose first byte has arrived, and begins it.
func (c *conn) receiveRequest() error {
	// Most frames arrive in one piece, and need no deadline.
	var source io.Reader = c.reader
	if !c.frameArrived() {
		c.frameDue = minrate.NewDeadline(c.server.config.FrameTimeout)
		source = frameReader{c}
	}

	defer c.releaseFrame()
	request, err := c.readFrame(source)
	if err != nil {
		return c.explainReadError(err)
	}

	c.server.counters.bytesIn.Add(uint64(frame.LengthSize + len(request)))
	return c.dispatch(request)
}

// A frameReader reads a frame that is still arriving. It fails if that falls behind the minimum rate.
type frameReader struct{ c *conn }

func (r frameReader) Read(p []byte) (int, error) {
	if err := r.c.setReadTimeout(time.Until(r.c.frameDue.At())); err != nil {
		return 0, err
	}
	n, err := r.c.reader.Read(p)
	r.c.frameDue.Received(n)
	return n, err
}

// frameArrived reports whether the buffer holds a whole frame.
func (c *conn) frameArrived() bool {
	buffered, _ := c.reader.Peek(c.reader.Buffered()) // This reads nothing, and so cannot fail.
	if len(buffered) < frame.LengthSize {
		return false
	}

	length := binary.BigEndian.Uint32(buffered)
	arrived := len(buffered) - frame.LengthSize
	return uint64(arrived) >= uint64(length)
}

// readFrame reads the next frame, without its length field. A client that has never authenticated may
// only send short ones, so that it takes no part of Config.MaxReceiveBytes from others.
func (c *conn) readFrame(source io.Reader) ([]byte, error) {
	maxLength := c.server.config.MaxFrameBytes
	if c.awaitsFirstLogin() {
		maxLength = min(maxLength, maxAuthFrame)
	}
	return frame.Read(source, frame.MinRequestSize, maxLength, c.reserveFrame)
}

// explainReadError returns the reason to end a connection on which a frame could not be read.
func (c *conn) explainReadError(err error) error {
	// A drain interrupts the read with a deadline, which is not the peer's fault.
	if c.draining.Load() {
		return errDrained
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return frame.Malformed(fmt.Sprintf("frame has not arrived within %v, plus a second for each %d bytes",
			c.server.config.FrameTimeout, minrate.BytesPerSecond))
	}
	return err
}

// reserveFrame waits until Config.MaxReceiveBytes has room for a frame of this length, at most for the
// FrameTimeout. The caller of readFrame must call releaseFrame afterwards.
func (c *conn) reserveFrame(length int) error {
	timeout := c.server.config.FrameTimeout
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()

	reserved, err := c.server.receivePool.Claim(ctx, c.slot.Host(), int64(length))
	if err != nil {
		if c.ctx.Err() != nil {
			return err // The connection has ended, so memory was not the problem.
		}
		return fmt.Errorf("%w for a frame of %d bytes within %v", errNoRoom, length, timeout)
	}
	c.reservedBytes = reserved

	// The wait was not the peer's fault, so it gets the whole timeout again.
	c.frameDue = minrate.NewDeadline(timeout)
	return nil
}

// releaseFrame returns what reserveFrame has taken, if anything.
func (c *conn) releaseFrame() {
	if c.reservedBytes > 0 {
		c.server.receivePool.Release(c.slot.Host(), c.reservedBytes)
		c.reservedBytes = 0
	}
}

// dispatch checks and decodes the frame of a request, and begins the request. Its response is then either
// sent, or queued for the writer.
func (c *conn) dispatch(request []byte) error {
	next := call{timing: startTiming()}
	// The response may come much later. Until then, the connection must not be evicted as the longest idle.
	c.slot.MarkUsedAt(next.timing.arrived)

	header, rest := frame.ParseHeader(request)
	served, ok := c.server.versions[header.Key]
	if !ok {
		return frame.Malformed(fmt.Sprintf("%s is not served", apiName(header.Key)))
	}
	if header.Version < served.Min || header.Version > served.Max {
		return c.refuseVersion(header, served)
	}
	if c.mustAuthenticate() && !allowedBeforeAuth(header.Key) {
		if c.awaitsFirstLogin() {
			c.reportFailedLogin(errMissingSASL)
		}
		return frame.Malformed(apiName(header.Key) + " before SASL authentication, or after the session expired")
	}

	// A long request may hold its whole pool of memory until it is answered. If it waited behind responses
	// that its client does not read, it would keep the long requests of all other clients waiting. So it
	// takes no memory before the earlier responses have left.
	if c.server.pending.isLong(int64(len(request))) && c.inFlight.Load() > 0 {
		c.finishCalls()
	}

	header.ClientID = c.caller.ClientID // This saves an allocation if the request has the same id.
	req, memory, err := c.server.decode(c.ctx, c.slot.Host(), &header, rest)
	if errors.Is(err, bounded.ErrTooManyEntries) {
		return c.refuseEntries(header, req)
	}
	if err != nil {
		return err
	}
	c.releaseFrame() // From here on, the request counts towards Config.MaxPendingBytes instead.
	c.caller.ClientID = header.ClientID
	next.header = header
	next.memory = memory

	if isSASL(header.Key) {
		c.kafkaNode = isFromKafkaNode(header, rest)
		if c.session != nil {
			c.answerSASL(next, req)
			return nil
		}
		c.reportFailedLogin(errUnexpectedSASL)
	}

	finish, ready, err := c.tryBegin(req)
	if err != nil {
		// The Handler has panicked. The request fails in its turn, so that earlier ones get their responses.
		finish = func() (kmsg.Response, error) { return nil, errPanicked }
	}
	next.finish = finish

	api, version := c.server.counters.forRequest(header, req)
	next.timing.markBegun(api, version, len(request))
	c.answerOrQueue(next, ready)
	return nil
}

// refuseVersion handles a request of a served API in a version that is not served. As in Apache, that ends
// the connection. Only ApiVersions gets a response, because a client sends it to learn the versions.
func (c *conn) refuseVersion(header frame.Header, served APIVersions) error {
	if header.Key != keyAPIVersions {
		return frame.Malformed(fmt.Sprintf("%s version %d is not served, only %d to %d",
			apiName(header.Key), header.Version, served.Min, served.Max))
	}

	header.Version = 0 // Every client can read a response of this version.
	finish := func() (kmsg.Response, error) { return unsupportedVersion(served), nil }
	c.answerOrQueue(call{header: header, finish: finish}, true)
	return nil
}

// unsupportedVersion returns the response to an ApiVersions request of an unknown version. It lists
// only ApiVersions, and the client chooses a version from it for a second request (KIP-511).
func unsupportedVersion(served APIVersions) kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: served.Key, MinVersion: served.Min, MaxVersion: served.Max},
	}
	return resp
}

// apiName returns the name of an API, or its key if kmsg does not know it.
func apiName(key int16) string {
	name := kmsg.NameForKey(key)
	if name == "" || name == "Unknown" {
		return fmt.Sprintf("API %d", key)
	}
	return name
}
