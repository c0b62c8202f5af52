package sim

import (
	"context"
	"fmt"
	"hash"
	"hash/fnv"
	"log/slog"
	"strings"

	"yakt/integration/sim/invariant"
)

// traceTail is the number of lines that a trace keeps.
const traceTail = 250

// trace holds the last lines of a run's trace and the hash of all lines.
type trace struct {
	on    bool
	hash  hash.Hash64
	lines []string // a ring, once it is full
	next  int      // index of the oldest line
}

func newTrace(on bool) trace { return trace{on: on, hash: fnv.New64a()} }

func (t *trace) add(line string) {
	_, _ = t.hash.Write([]byte(line)) // never fails
	if len(t.lines) < traceTail {
		t.lines = append(t.lines, line)
		return
	}
	t.lines[t.next] = line
	t.next = (t.next + 1) % traceTail
}

func (t *trace) tail() []string {
	return append(append([]string(nil), t.lines[t.next:]...), t.lines[:t.next]...)
}

func (w *world) tracef(format string, args ...any) {
	if !w.trace.on {
		return
	}
	w.trace.add(fmt.Sprintf("%6d %10.6f ", w.step, w.now.Seconds()) + fmt.Sprintf(format, args...))
}

// traceLog is a slog handler that writes the log of one node into the trace. An operator reads the
// errors that name a broker.
type traceLog struct{ n *node }

func (l traceLog) Enabled(_ context.Context, level slog.Level) bool {
	return l.n.w.trace.on || level >= slog.LevelError
}

func (l traceLog) Handle(_ context.Context, r slog.Record) error {
	var b strings.Builder
	fmt.Fprintf(&b, "node %d: %s", l.n.id, r.Message)
	r.Attrs(func(a slog.Attr) bool {
		fmt.Fprintf(&b, " %s=%v", a.Key, a.Value.Resolve())
		if r.Level >= slog.LevelError && a.Key == "broker" {
			l.n.reportWaiting(int32(a.Value.Int64()))
		}
		return true
	})
	l.n.w.tracef("%s", b.String())

	// The writer catches this panic of a replay, and only refuses the request.
	if r.Level >= slog.LevelError && strings.Contains(b.String(), "the records cannot be replayed") {
		violate(invariant.RecordsReplayable, "%s", b.String())
	}
	return nil
}

func (l traceLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l traceLog) WithGroup(string) slog.Handler      { return l }
