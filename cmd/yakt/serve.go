package main

// This file has the default command, which runs a controller. Package node does the work. Around it, the process
// loads the settings, sets up the log, and decides how to end.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/controller/image"
)

// server is the command that runs a controller. kong fills in the embedded flags.
type server struct{ config.Flags }

// run runs a controller until a signal stops it, or it fails.
func (c *server) run() error {
	dumpThreadsOnSignal()

	// Load returns a level and a format for the log even with an error, so that the error appears in that format.
	settings, err := config.Load(c.Flags)
	return runServer(settings, err, c.Config, os.Stderr, nil)
}

// exitWithStdin ends the process at the end of its standard input, if the environment asks for that. The package yakttest
// holds the other end of that pipe, so that no controller outlives a test that is killed.
func exitWithStdin(out *output) {
	if os.Getenv("YAKT_EXIT_WITH_STDIN") == "" {
		return
	}
	go func() {
		io.Copy(io.Discard, os.Stdin)
		out.exit()
	}()
}

// A companion is work that runs beside a node from its start on, until ctx ends.
type companion func(ctx context.Context, current func() *image.Image, logger *slog.Logger)

// runServer runs a controller with settings from a file, or reports why they could not be loaded. beside may be nil.
func runServer(settings config.Settings, err error, file string, log io.Writer, beside companion) error {
	out := newOutput(os.Stdout, log, settings.LogLevel, settings.LogFormat)
	if err != nil {
		return out.end(settings.LogFormat, err)
	}

	exitWithStdin(out)
	keepHeapFloor()
	if settings.LogFormat == jsonFormat {
		threadDumpLog.Store(out.logger)
	}

	if len(settings.Ignored) > 0 {
		out.logger.Warn("properties ignored; they have no effect on this node",
			"file", file, "keys", strings.Join(settings.Ignored, ","))
	}
	for _, warning := range settings.Values.Warnings {
		out.logger.Warn("a setting may not work as intended", "reason", warning)
	}

	ctx, stop := untilSignal(out)
	defer stop()
	err = serve(ctx, settings, out, beside)
	return out.end(settings.LogFormat, err)
}

// serve runs a node until ctx ends or the node fails. If its quorum has handed back to Apache's controllers, the
// process stays, and only reports that.
func serve(ctx context.Context, settings config.Settings, out *output, beside companion) error {
	options := node.Options{
		Logger:        out.logger,
		DroppedLines:  out.dropped.Load,
		Live:          watchForSystemd(ctx, out.logger),
		SurvivePanics: true,
		Fatal: func(err error) {
			out.logger.Error("metadata log failed; exiting", "err", err)
			out.exit()
		},
	}

	err := runController(ctx, settings, options, out.stdout, beside)
	if errors.Is(err, node.ErrHandedBack) {
		return node.ReportRollback(ctx, settings, options)
	}
	return err
}

// runController runs a controller until ctx ends, the node fails, or the quorum hands back.
func runController(
	ctx context.Context, settings config.Settings, options node.Options, stdout io.Writer, beside companion,
) error {
	logger := options.Logger
	n, err := node.Start(ctx, settings, options)

	// A signal during the start is a regular stop. Any other error has another cause, even after a signal.
	stoppedBySignal := ctx.Err() != nil && errors.Is(err, context.Canceled)
	if stoppedBySignal {
		logger.Info("stopped before joining the quorum")
		return nil
	}
	if err != nil {
		return err
	}

	if beside != nil {
		go beside(ctx, n.Controller().Image, logger)
	}

	if settings.LogFormat == jsonFormat {
		logger.Info("controller is up", "node", settings.NodeID, "address", n.Addr(), "health", n.HealthAddr(),
			"dir", settings.DataDir, "cluster", n.Log().ClusterID())
	} else {
		// The banner is one write, so that log lines on the same terminal cannot split it.
		fmt.Fprint(stdout, n.Banner())
	}

	waitErr := n.Wait(ctx)
	closeErr := n.Close()
	if err := errors.Join(waitErr, closeErr); err != nil {
		return err
	}
	logger.Info("stopped")
	return nil
}
