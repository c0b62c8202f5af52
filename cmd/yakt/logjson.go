package main

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"yakt/cmd/internal/cli"
)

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
