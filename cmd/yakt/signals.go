package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"yakt/cmd/internal/cli"
)

// repeatedSignal is the period in which further signals count as the first one. Some supervisors
// signal the process and then its process group.
const repeatedSignal = 500 * time.Millisecond

// untilSignal returns a context that ends at the first SIGTERM or SIGINT. A later signal ends the
// process at once. That loses no data, because each acknowledged change is on disk.
//
// A server outlives its terminal and the reader of its output, so SIGHUP and SIGPIPE end nothing.
func untilSignal(out *output) (context.Context, context.CancelFunc) {
	logger := out.logger
	cli.SurviveClosedOutput()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			logger.Warn("SIGHUP ignored", "advice", "stop this process with SIGTERM")
		}
	}()
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt)
	go func() {
		s := <-signals
		logger.Info("stopping", "signal", s.String())
		cancel()
		for first := time.Now(); time.Since(first) < repeatedSignal; {
			s = <-signals
		}
		logger.Warn("second signal; exiting at once", "signal", s.String())
		out.exit()
	}()
	return ctx, cancel
}
