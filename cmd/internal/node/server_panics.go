package node

// A panic in a request or a background task fails only that one. The servers and the controller recover from it, and pass it
// to the recorder in this file, so that the bug does not go unnoticed.

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// panicWarningPeriod is how long `yakt status` warns after a panic. It is also the range of the alert
// YaktRequestPanics. The warning may end by itself, because the request has changed nothing.
const panicWarningPeriod = time.Hour

// These limit the stacks in the log, so that a client that repeats its request cannot fill the disk. The metric
// still counts each panic.
const (
	stacksAtOnce    = 100
	stacksPerSecond = 1
)

// panicRecorder reports the panics that requests have caused on this node: in the log, as a metric and
// for `yakt status`. Any goroutine may use it.
type panicRecorder struct {
	logger *slog.Logger
	// survive lets the process go on after a panic. See Options.SurvivePanics.
	survive bool
	// stacks limits the lines in the log.
	stacks *rate.Limiter

	// mu guards the fields below.
	mu sync.Mutex
	// count is the number of panics since the start of the node.
	count uint64
	// latestRequest names the API or the route of the latest panic.
	latestRequest string
	// latestAt is the time of that panic.
	latestAt time.Time
}

func newPanicRecorder(logger *slog.Logger, survive bool) *panicRecorder {
	return &panicRecorder{logger: logger, survive: survive, stacks: rate.NewLimiter(stacksPerSecond, stacksAtOnce)}
}

// record takes a panic that has just been recovered. It must run on the goroutine that has panicked.
func (p *panicRecorder) record(request, principal, host string, value any) {
	if !p.survive {
		// A panic on a new goroutine ends the process. On this one, net/http would recover from it.
		go panic(fmt.Sprintf("%s has panicked: %v\n%s", request, value, debug.Stack()))
	}

	if p.stacks.Allow() {
		p.logger.Error("request panicked", "request", request, "principal", principal, "host", host,
			"err", fmt.Sprint(value), "stack", string(debug.Stack()))
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.count++
	p.latestRequest = request
	p.latestAt = time.Now()
}

// total returns the number of panics since the start of the node.
func (p *panicRecorder) total() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.count
}

// recent describes the latest panic, or returns "" if there has been none within panicWarningPeriod.
// The value of the panic stays in the log, because it may quote metadata that the reader may not see.
func (p *panicRecorder) recent() string {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.count == 0 || time.Since(p.latestAt) >= panicWarningPeriod {
		return ""
	}
	return fmt.Sprintf("%s panicked at %s (%d in all since the start)",
		p.latestRequest, p.latestAt.UTC().Format(time.RFC3339), p.count)
}
