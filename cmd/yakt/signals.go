package main

// This file has what signals do to a server. The first SIGTERM or SIGINT stops it in order, and a later one ends the
// process at once. A server outlives its terminal and the reader of its output, so SIGHUP and SIGPIPE end nothing.
// SIGQUIT asks for a thread dump; see threaddump.go.

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"yakt/cmd/internal/cli"
)

// repeatedSignalPeriod is the period in which further signals count as the first one. Some supervisors
// signal the process and then its process group.
const repeatedSignalPeriod = 500 * time.Millisecond

// untilSignal installs the handlers for these signals, and returns a context that ends at the first SIGTERM or SIGINT.
func untilSignal(out *output) (context.Context, context.CancelFunc) {
	cli.SurviveClosedOutput()
	ignoreHangups(out.logger)

	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2) // It has room for the signal that stops, and for the one that ends.
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt)
	go handleStopSignals(signals, cancel, out)
	return ctx, cancel
}

// ignoreHangups replaces the effect of SIGHUP with a warning.
func ignoreHangups(logger *slog.Logger) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			logger.Warn("SIGHUP ignored", "advice", "stop this process with SIGTERM")
		}
	}()
}

// handleStopSignals calls stop at the first signal. At a second one it ends the process without any cleanup. That
// loses no data, because each acknowledged change is on disk.
func handleStopSignals(signals <-chan os.Signal, stop context.CancelFunc, out *output) {
	received := <-signals
	out.logger.Info("stopping", "signal", received.String())
	stop()

	// The loop ends with the first signal that arrives after the period.
	firstAt := time.Now()
	for time.Since(firstAt) < repeatedSignalPeriod {
		received = <-signals
	}
	out.logger.Warn("second signal; exiting at once", "signal", received.String())
	out.exit()
}
