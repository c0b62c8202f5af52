package main

// This file formats the log of a server, as text or as JSON, and limits how often each warning appears.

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
	"yakt/cmd/internal/observe/monitor"
)

// jsonFormat is the value of --log-format for collectors. They read standard output and error as
// one stream, so a server then prints nothing but its log.
const jsonFormat = "json"

// Each warning may appear ten times at once, and then once a second.
const (
	warningsAtOnce    = 10
	warningsPerSecond = 1
)

// newLogger returns the logger of a server, for the values of --log-level and --log-format.
func newLogger(w io.Writer, levelName, format string) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(levelName)); err != nil {
		panic(err) // The settings only have valid levels.
	}
	return slog.New(limitedHandler{Handler: newHandler(w, format, level), limits: new(sync.Map)})
}

// newHandler returns the handler for a value of --log-format.
func newHandler(w io.Writer, format string, level slog.Level) slog.Handler {
	if format == jsonFormat {
		return slog.NewJSONHandler(cli.SafeJSON{To: w}, &slog.HandlerOptions{Level: level, ReplaceAttr: asInText})
	}
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})
}

// asInText turns all values besides numbers, booleans and times into the strings that the text format would write.
// encoding/json would ignore a String method that hides a secret, and would write a duration as nanoseconds.
func asInText(_ []string, attr slog.Attr) slog.Attr {
	switch attr.Value.Kind() {
	case slog.KindDuration, slog.KindAny:
		return slog.String(attr.Key, fmt.Sprintf("%+v", attr.Value.Any()))
	}
	return attr
}

// limitedHandler limits how often each warning appears. Clients and other nodes cause most
// warnings, so that without a limit they could fill the disk. Lines of other levels always pass.
type limitedHandler struct {
	slog.Handler
	// limits has a *warningLimit for each message, and is shared by all handlers that are derived from this one.
	// It stays small, because nearly all messages are constants.
	limits *sync.Map
}

// warningLimit is the state of one message.
type warningLimit struct {
	limiter *rate.Limiter
	// dropped counts the lines with this message that were dropped since the last one was written.
	dropped atomic.Int64
}

// Handle implements slog.Handler. A warning that passes reports how many like it were dropped before.
func (h limitedHandler) Handle(ctx context.Context, record slog.Record) error {
	// Many checks can begin together, and none of their lines is ever repeated.
	if record.Level != slog.LevelWarn || record.Message == monitor.BeganMessage {
		return h.Handler.Handle(ctx, record)
	}

	limit := h.limitOf(record.Message)
	if !limit.limiter.Allow() {
		limit.dropped.Add(1)
		return nil
	}

	dropped := limit.dropped.Swap(0)
	if dropped > 0 {
		record.AddAttrs(slog.Int64("dropped", dropped))
	}
	return h.Handler.Handle(ctx, record)
}

// limitOf returns the state of a message, and creates it at the first call.
func (h limitedHandler) limitOf(message string) *warningLimit {
	limit, ok := h.limits.Load(message)
	if !ok {
		limiter := rate.NewLimiter(warningsPerSecond, warningsAtOnce)
		limit, _ = h.limits.LoadOrStore(message, &warningLimit{limiter: limiter})
	}
	return limit.(*warningLimit)
}

// WithAttrs implements slog.Handler.
func (h limitedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return limitedHandler{Handler: h.Handler.WithAttrs(attrs), limits: h.limits}
}

// WithGroup implements slog.Handler.
func (h limitedHandler) WithGroup(name string) slog.Handler {
	return limitedHandler{Handler: h.Handler.WithGroup(name), limits: h.limits}
}

// logWriter turns each write into a line of the log. With jsonFormat it replaces the standard output of a signpost,
// which writes there only that it has started.
type logWriter struct {
	logger *slog.Logger
}

// Write implements io.Writer.
func (w logWriter) Write(text []byte) (int, error) {
	w.logger.Info("started", "text", strings.TrimSpace(string(text)))
	return len(text), nil
}
