package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
)

// server is the command that runs a controller.
type server struct{ config.Flags }

func (c *server) run() error {
	s, err := config.Load(c.Flags)
	if err != nil {
		return err
	}
	logger := newLogger(os.Stderr, s.LogLevel)
	keepHeapFloor()
	if len(s.Ignored) > 0 {
		logger.Warn("properties ignored; they have no effect on this node",
			"file", c.Config, "keys", strings.Join(s.Ignored, ","))
	}
	for _, warning := range s.Values.Warnings {
		logger.Warn("doubtful setting", "reason", warning)
	}
	ctx, stop := untilSignal(logger)
	defer stop()
	return serve(ctx, s, logger, os.Stdout)
}

// serve runs a node until ctx ends or the node fails.
func serve(ctx context.Context, s config.Settings, logger *slog.Logger, stdout io.Writer) error {
	n, err := node.Start(ctx, s, node.Options{Logger: logger, Fatal: func(err error) {
		// No cleanup is needed. Each acknowledged change is on disk.
		logger.Error("metadata log failed; exiting", "err", err)
		os.Exit(1)
	}})
	if ctx.Err() != nil && errors.Is(err, context.Canceled) { // any other error has another cause
		logger.Info("stopped before joining the quorum")
		return nil
	}
	if err != nil {
		return err
	}
	// One write, so that log lines on the same terminal cannot split the text.
	if _, err := io.WriteString(stdout, n.Banner()); err != nil {
		logger.Warn("cannot write to standard output", "err", err)
	}
	if err := errors.Join(n.Wait(ctx), n.Close()); err != nil {
		return err
	}
	logger.Info("stopped")
	return nil
}
