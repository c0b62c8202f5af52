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
	logger := newLogger(os.Stderr, s.LogLevel, s.LogFormat)
	if err != nil {
		return logFailure(logger, s.LogFormat, err)
	}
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
	return logFailure(logger, s.LogFormat, serve(ctx, s, logger, os.Stdout))
}

// serve runs a node until ctx ends or the node fails. After a hand-back it only reports that.
func serve(ctx context.Context, s config.Settings, logger *slog.Logger, stdout io.Writer) error {
	o := node.Options{Logger: logger, Live: watchForSystemd(ctx, logger), Fatal: func(err error) {
		// No cleanup is needed. Each acknowledged change is on disk.
		logger.Error("metadata log failed; exiting", "err", err)
		os.Exit(1)
	}}
	err := control(ctx, s, o, stdout)
	if errors.Is(err, node.ErrHandedBack) {
		err = node.Report(ctx, s, o)
	}
	return err
}

// control runs a controller until ctx ends, the node fails, or the quorum hands back.
func control(ctx context.Context, s config.Settings, o node.Options, stdout io.Writer) error {
	logger := o.Logger
	n, err := node.Start(ctx, s, o)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) { // any other error has another cause
		logger.Info("stopped before joining the quorum")
		return nil
	}
	if err != nil {
		return err
	}
	// The banner is one write, so that log lines on the same terminal cannot split it.
	if s.LogFormat == jsonFormat {
		logger.Info("controller is up", "node", s.NodeID, "address", n.Addr(), "health", n.HealthAddr(),
			"dir", s.DataDir, "cluster", n.Log().ClusterID())
	} else if _, err := io.WriteString(stdout, n.Banner()); err != nil {
		logger.Warn("cannot write to standard output", "err", err)
	}
	if err := errors.Join(n.Wait(ctx), n.Close()); err != nil {
		return err
	}
	logger.Info("stopped")
	return nil
}
