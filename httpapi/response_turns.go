package httpapi

// This file limits the CPU time of long responses. Without a limit, a few hundred clients that ask for all metadata
// keep each processor busy, and changes wait for seconds.
//
// Package shares has a budget of processors for all costly work of the process, which also includes TLS handshakes and
// checks of passwords. A *turn* is the time for which a response holds one of them. It must not hold one while it waits
// for its client, or a few clients that read nothing would stop all of that work.

import (
	"context"
	"io"
	"time"

	"golang.org/x/sync/semaphore"

	"yakt/wire/shares"
)

// encodingQueue is where responses wait before they ask for a processor. Each kind of work has such a queue, so that
// a flood of one kind delays the others by only one turn.
var encodingQueue = semaphore.NewWeighted(shares.Processors().Limit())

// blockedWriteTime is the time after which a write is taken to wait for the client.
const blockedWriteTime = time.Millisecond

// turnWriter takes the output of a response that is encoded in turns. A turn ends at a write, so that other work can go
// on while this response waits for the network. The next turn has begun when the write returns.
type turnWriter struct {
	// client receives the response.
	client io.Writer
	// keepUntil is the time before which a quick write does not end the turn. A turn may last as long as it has waited
	// for other kinds of work. Their turns can take seconds, and one buffer after each of them would never finish a
	// long response.
	keepUntil time.Time
}

// begin waits for a turn.
func (w *turnWriter) begin() {
	// Neither wait can fail, because its context never ends.
	_ = encodingQueue.Acquire(context.Background(), 1)
	waitingSince := time.Now()
	_ = shares.TakeProcessor(context.Background())

	w.keepUntil = time.Now().Add(time.Since(waitingSince))
}

// end ends the turn. Any goroutine may call it.
func (*turnWriter) end() {
	shares.ReturnProcessor()
	encodingQueue.Release(1)
}

// Write implements io.Writer. The caller has a turn before and after it.
func (w *turnWriter) Write(b []byte) (int, error) {
	if time.Now().Before(w.keepUntil) {
		return w.writeKeepingTurn(b)
	}

	w.end()
	defer w.begin()
	return w.client.Write(b)
}

// writeKeepingTurn writes within the present turn. If the write blocks, a timer ends that turn after all.
func (w *turnWriter) writeKeepingTurn(b []byte) (int, error) {
	timer := time.AfterFunc(blockedWriteTime, w.end)
	defer func() {
		turnKept := timer.Stop()
		if !turnKept {
			w.begin()
		}
	}()
	return w.client.Write(b)
}

// runInTurn runs a long computation in one turn. It must not write to a client.
func runInTurn(compute func()) {
	var turn turnWriter
	turn.begin()
	defer turn.end()
	compute()
}
