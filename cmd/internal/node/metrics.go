package node

// This file collects what package metrics needs from a node for the page /metrics.

import (
	"context"
	"log/slog"
	"sync/atomic"

	"yakt/cmd/internal/observe/metrics"
)

// Metrics returns what the page /metrics shows. It works in each phase of the node.
func (n *Node) Metrics() metrics.Node {
	m := metrics.Node{
		Controller:     n.controller,
		HTTP:           n.httpServer,
		Health:         n.monitor.Latest(),
		Ready:          n.Ready() == nil,
		ListenerName:   n.settings.ListenerName,
		ListedVoters:   len(n.settings.Voters) > 0,
		NamedVoters:    n.settings.NamedVoters(),
		OldControllers: int64(len(n.oldControllers.Found())),
		LoggedErrors:   n.loggedErrors.Load(),
		Panics:         n.panics.total(),
		Certificates:   n.security.Expiries(),
	}
	if n.droppedLines != nil {
		m.DroppedLines = n.droppedLines()
	}

	// Start sets n.log while HTTP is already served, so it may only be read once the phase says so.
	if n.whyNoLog() == nil {
		m.Log = n.log
		m.Kafka = n.kafkaServer
	}
	return m
}

// countErrors returns a logger that adds 1 to count for each of its lines of level ERROR. The page shows that
// number in the place of Apache's MetadataErrorCount.
func countErrors(logger *slog.Logger, count *atomic.Uint64) *slog.Logger {
	return slog.New(errorCounter{Handler: logger.Handler(), count: count})
}

// errorCounter is a slog.Handler that counts errors, and passes all lines on.
type errorCounter struct {
	slog.Handler
	// count is shared by all handlers that are derived from this one.
	count *atomic.Uint64
}

// Handle implements slog.Handler.
func (h errorCounter) Handle(ctx context.Context, record slog.Record) error {
	if record.Level >= slog.LevelError {
		h.count.Add(1)
	}
	return h.Handler.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (h errorCounter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return errorCounter{Handler: h.Handler.WithAttrs(attrs), count: h.count}
}

// WithGroup implements slog.Handler.
func (h errorCounter) WithGroup(name string) slog.Handler {
	return errorCounter{Handler: h.Handler.WithGroup(name), count: h.count}
}
