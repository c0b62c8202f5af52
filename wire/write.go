package wire

// This file sends the responses of a connection. Kafka's protocol needs them in the order of the requests.
// So one goroutine at a time answers a call: the reader itself if nothing else is in progress and the
// response is ready, and otherwise the writer goroutine, which takes the calls from a queue.
//
// A response is encoded only when the one before it has left. A client that sends many requests and reads
// nothing thus holds one response, not all of them.

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"yakt/wire/internal/connlimit"
	"yakt/wire/internal/frame"
	"yakt/wire/minrate"
	"yakt/wire/reply"
)

const (
	// maxKeptBuffer is the largest buffer that a connection keeps for its next response. A response with a
	// larger one counts towards Config.MaxUnreadBytes.
	maxKeptBuffer = 16 << 10
	// maxWriteSize is the most that one write passes to the network.
	maxWriteSize = 64 << 10
	// callsOutsideQueue is the number of requests that are in progress beside a full queue. The writer is
	// answering one, and the reader waits to add another.
	callsOutsideQueue = 2
)

// joinBuffers has the buffers in which the parts of a response are joined. All connections share them, so
// that a fetch of a thousand brokers does not leave a thousand buffers to the garbage collector.
var joinBuffers = sync.Pool{New: func() any { return new([maxWriteSize]byte) }}

// answerOrQueue answers a call at once if no earlier request is in progress, and if ready says that its finish
// function will not wait. Otherwise it queues the call for the writer. Only the reader calls it.
func (c *conn) answerOrQueue(next call, ready bool) {
	inFlight := c.inFlight.Add(1)
	if inFlight == 1 && ready {
		next.resp, next.err = c.tryFinish(&next)
		next.finish = nil

		// The encoding of a deferred response may wait. The reader must go on reading meanwhile, or it would
		// not notice that the client has left.
		_, deferred := next.resp.(reply.Deferred)
		if !deferred {
			c.answer(&next)
			return
		}
	}

	if c.calls == nil {
		c.calls = make(chan *call, c.server.config.MaxInFlight-callsOutsideQueue)
		c.writer.Go(c.writeLoop)
	}

	// Only this copy moves to the heap. A call that is answered at once stays on the stack.
	queued := next
	c.calls <- &queued // This waits while Config.MaxInFlight requests are in progress.
}

// finishCalls waits until the writer has answered all queued calls, and has ended. Only the reader calls it.
// answerOrQueue starts a new writer when it needs one.
func (c *conn) finishCalls() {
	if c.calls == nil {
		return
	}

	close(c.calls)
	c.writer.Wait()
	c.calls = nil
}

// writeLoop is the writer goroutine, which answers the queued calls. After a failure it continues to finish
// them, so that no request outlives the connection.
func (c *conn) writeLoop() {
	for next := range c.calls {
		c.answer(next)
	}
}

// answer waits for the response of a call and sends it. It closes the connection if either fails. Two
// goroutines never run it at once, because the reader only does while no other request is in progress.
func (c *conn) answer(current *call) {
	out, endReason, err := c.tryRespond(current)
	if err == nil {
		err = c.sendInTurn(out)
		current.timing.markSent()
	}
	if err != nil {
		c.closeWith(err)
	}
	if endReason != nil {
		c.endAfterResponse(endReason)
	}

	if cap(out.Head) <= maxKeptBuffer {
		c.responseBuffer = out.Head
	}

	// This comes last, because the reader may answer the next call as soon as the count is zero.
	c.inFlight.Add(-1)
}

// respond waits for the response, encodes it into the memory of buf, and releases the memory of the request.
// endReason is the error that the Handler has returned beside the response, if any. The connection then has to end.
func (c *call) respond(buf []byte) (out frame.Response, endReason, err error) {
	defer c.memory.release()

	resp := c.resp
	handlerErr := c.err
	if c.finish != nil {
		resp, handlerErr = c.finish()
	}
	if resp == nil {
		if handlerErr == nil {
			handlerErr = errors.New("no response")
		}
		return frame.Response{}, nil, &handlerError{header: c.header, err: handlerErr}
	}

	c.timing.markAnswered(resp)
	out, err = frame.EncodeResponse(buf, c.header, resp)
	if err != nil {
		return frame.Response{}, nil, &handlerError{header: c.header, err: err}
	}
	return out, handlerErr, nil
}

// send writes an encoded response to the network.
func (c *conn) send(out frame.Response) error {
	// If the three parts fit into one write, a copy saves the other two.
	if len(out.Shared) > 0 && out.Size() <= maxWriteSize {
		buffer := joinBuffers.Get().(*[maxWriteSize]byte)
		defer joinBuffers.Put(buffer)

		joined := append(buffer[:0], out.Head...)
		joined = append(joined, out.Shared...)
		joined = append(joined, out.Tail...)
		out = frame.Response{Head: joined}
	}

	// A peer that does not read keeps the buffer in memory. Only the response's own buffer counts towards
	// the limit for that, not the bytes that it shares with others.
	if cap(out.Head) > maxKeptBuffer {
		c.server.unread.add(c, cap(out.Head))
		defer c.server.unread.remove(c)
	}

	timeout := c.server.config.WriteTimeout
	if err := c.writeDeadline.extend(timeout); err != nil {
		return err
	}
	due := minrate.NewDeadline(timeout)
	for _, part := range [][]byte{out.Head, out.Shared, out.Tail} {
		if err := c.write(part, &due); err != nil {
			return err
		}
	}
	return nil
}

// write sends a part of a response in pieces, each of which moves the deadline. So a slow peer may take long
// for a large response, but one that stalls or trickles loses its connection.
func (c *conn) write(data []byte, due *minrate.Deadline) error {
	left := len(data)
	_, err := minrate.WriteInPieces(data, maxWriteSize, func(piece []byte) (int, error) {
		n, err := c.netConn.Write(piece)
		c.slot.MarkUsed()
		c.server.counters.bytesOut.Add(uint64(n))
		left -= n
		if err != nil || left == 0 {
			return n, err
		}

		c.lastProgress.Store(int64(connlimit.Uptime()))
		due.Sent(n)
		return n, c.writeDeadline.moveTo(due.At())
	})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return frame.Malformed(fmt.Sprintf("peer has not read a response within %v, plus a second for each %d bytes",
			c.server.config.WriteTimeout, minrate.BytesPerSecond))
	}
	return err
}
