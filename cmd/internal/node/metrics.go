package node

import (
	"context"
	"log/slog"
	"sync/atomic"

	"yakt/cmd/internal/metrics"
)

// Metrics returns what the page /metrics shows.
func (n *Node) Metrics() metrics.Node {
	m := metrics.Node{
		Controller:     n.controller,
		HTTP:           n.httpServer,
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
	if n.whyNoLog() == nil {
		m.Log, m.Kafka = n.log, n.kafkaServer
	}
	return m
}

// countErrors returns a logger that counts its lines of level ERROR.
func countErrors(logger *slog.Logger, count *atomic.Uint64) *slog.Logger {
	return slog.New(errorCounter{logger.Handler(), count})
}

type errorCounter struct {
	slog.Handler
	count *atomic.Uint64
}

func (h errorCounter) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelError {
		h.count.Add(1)
	}
	return h.Handler.Handle(ctx, r)
}

func (h errorCounter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return errorCounter{h.Handler.WithAttrs(attrs), h.count}
}

func (h errorCounter) WithGroup(name string) slog.Handler {
	return errorCounter{h.Handler.WithGroup(name), h.count}
}
