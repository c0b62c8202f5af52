package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/time/rate"

	"yakt/cmd/internal/cli"
)

func newLogger(w io.Writer, level, format string) *slog.Logger {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		panic(err) // the settings only have valid levels
	}
	return slog.New(limitedHandler{newHandler(w, format, l), new(sync.Map)})
}

// Each warning may appear ten times at once, and then once a second.
const (
	warningsAtOnce    = 10
	warningsPerSecond = 1
)

// limitedHandler limits how often each warning appears. Clients and other nodes cause most
// warnings, so that without a limit they could fill the disk. Lines of other levels always pass.
type limitedHandler struct {
	slog.Handler
	limits *sync.Map // *warningLimit by message; nearly all messages are constants, so there are few
}

// warningLimit is the state of one message.
type warningLimit struct {
	*rate.Limiter
	dropped atomic.Int64 // since the last line
}

// Handle implements slog.Handler. The next line that passes reports how many were dropped before
// it.
func (h limitedHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelWarn {
		limit := h.limit(r.Message)
		if !limit.Allow() {
			limit.dropped.Add(1)
			return nil
		}
		if n := limit.dropped.Swap(0); n > 0 {
			r.AddAttrs(slog.Int64("dropped", n))
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h limitedHandler) limit(message string) *warningLimit {
	limit, ok := h.limits.Load(message)
	if !ok {
		limiter := rate.NewLimiter(warningsPerSecond, warningsAtOnce)
		limit, _ = h.limits.LoadOrStore(message, &warningLimit{Limiter: limiter})
	}
	return limit.(*warningLimit)
}

// WithAttrs implements slog.Handler.
func (h limitedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return limitedHandler{h.Handler.WithAttrs(attrs), h.limits}
}

// WithGroup implements slog.Handler.
func (h limitedHandler) WithGroup(name string) slog.Handler {
	return limitedHandler{h.Handler.WithGroup(name), h.limits}
}

// jsonFormat is the value of --log-format for collectors. They read standard output and error as
// one stream, so a server then prints nothing but its log.
const jsonFormat = "json"

// newHandler returns the handler for a value of --log-format.
func newHandler(w io.Writer, format string, level slog.Level) slog.Handler {
	if format == jsonFormat {
		return slog.NewJSONHandler(cli.SafeJSON{To: w}, &slog.HandlerOptions{Level: level, ReplaceAttr: asInText})
	}
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})
}

// asInText writes all values besides numbers, booleans and times as the text format does.
// encoding/json would ignore a String method that hides a secret, and write nanoseconds.
func asInText(_ []string, a slog.Attr) slog.Attr {
	switch a.Value.Kind() {
	case slog.KindDuration, slog.KindAny:
		return slog.String(a.Key, fmt.Sprintf("%+v", a.Value.Any()))
	}
	return a
}

// logWriter turns each write into a line of the log.
type logWriter struct{ *slog.Logger }

func (w logWriter) Write(text []byte) (int, error) {
	w.Info("started", "text", strings.TrimSpace(string(text)))
	return len(text), nil
}
