package shares

import (
	"context"
	"runtime"

	"golang.org/x/sync/semaphore"
)

// budget is what TLS handshakes, password checks and large responses may use together. The other
// half of the processors remains for the quorum and for brokers.
var budget = semaphore.NewWeighted(halfOfProcessors())

func halfOfProcessors() int64 { return int64(max(1, runtime.GOMAXPROCS(0)/2)) }

// Processors returns half of the processors as units, but at least one. It is the queue for one
// kind of work. Whoever has got a unit of it calls TakeProcessor next.
func Processors() *Shares { return New(halfOfProcessors()) }

// TakeProcessor waits for one of the processors that the whole process has for costly work. Callers
// are served in order. Each kind of work has its own queue before this one, so a flood of one kind
// delays the others by one turn.
//
// After nil, the caller must call ReturnProcessor, and must not wait for a queue or for a client
// until then.
func TakeProcessor(ctx context.Context) error { return budget.Acquire(ctx, 1) }

// ReturnProcessor ends the turn that TakeProcessor has begun.
func ReturnProcessor() { budget.Release(1) }
