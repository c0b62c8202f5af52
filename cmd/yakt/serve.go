package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
)

// server is the command that runs a controller.
type server struct{ config.Flags }

func (c *server) run() error {
	s, err := config.Load(c.Flags)
	out := newOutput(os.Stdout, os.Stderr, s.LogLevel, s.LogFormat)
	logger := out.logger
	if err != nil {
		return out.end(s.LogFormat, err)
	}
	keepHeapFloor()
	if len(s.Ignored) > 0 {
		logger.Warn("properties ignored; they have no effect on this node",
			"file", c.Config, "keys", strings.Join(s.Ignored, ","))
	}
	for _, warning := range s.Values.Warnings {
		logger.Warn("doubtful setting", "reason", warning)
	}
	ctx, stop := untilSignal(out)
	defer stop()
	return out.end(s.LogFormat, serve(ctx, s, out))
}

// serve runs a node until ctx ends or the node fails. After a hand-back it only reports that.
func serve(ctx context.Context, s config.Settings, out *output) error {
	o := node.Options{
		Logger: out.logger, DroppedLines: out.dropped.Load, Live: watchForSystemd(ctx, out.logger),
		SurvivePanics: true,
		Fatal: func(err error) {
			out.logger.Error("metadata log failed; exiting", "err", err)
			out.exit()
		},
	}
	err := runController(ctx, s, o, out.stdout)
	if errors.Is(err, node.ErrHandedBack) {
		err = node.ReportHandBack(ctx, s, o)
	}
	return err
}

// runController runs a controller until ctx ends, the node fails, or the quorum hands back.
func runController(ctx context.Context, s config.Settings, o node.Options, stdout io.Writer) error {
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
	} else {
		fmt.Fprint(stdout, n.Banner())
	}
	if err := errors.Join(n.Wait(ctx), n.Close()); err != nil {
		return err
	}
	logger.Info("stopped")
	return nil
}

// repeatedSignalPeriod is the period in which further signals count as the first one. Some supervisors
// signal the process and then its process group.
const repeatedSignalPeriod = 500 * time.Millisecond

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
		for first := time.Now(); time.Since(first) < repeatedSignalPeriod; {
			s = <-signals
		}
		logger.Warn("second signal; exiting at once", "signal", s.String())
		out.exit()
	}()
	return ctx, cancel
}

// The pauses between two looks at a node's readiness, before and after it was first ready.
const (
	startingPollInterval = 50 * time.Millisecond
	runningPollInterval  = 2 * time.Second
)

// watchForSystemd returns a value for node.Options.Live. It is nil unless systemd expects notices.
func watchForSystemd(ctx context.Context, logger *slog.Logger) func(ready func() error) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	return func(ready func() error) {
		go func() {
			if err := reportToSystemd(ctx, socket, ready); err != nil {
				logger.Warn("cannot report readiness to systemd", "err", err)
			}
		}()
	}
}

// reportToSystemd tells systemd when a node is first ready, and keeps the line of `systemctl
// status` up to date until ctx ends. socket is the value of NOTIFY_SOCKET; see sd_notify(3).
func reportToSystemd(ctx context.Context, socket string, ready func() error) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	pause, last := startingPollInterval, ""
	for {
		notice := "READY=1\nSTATUS=ready"
		if err := ready(); errors.Is(err, node.ErrHandedBack) { // it will not get any further
			notice, pause = "READY=1\nSTATUS=handed back to Apache's controller", runningPollInterval
		} else if err != nil {
			// A reason can quote other nodes, and each line of a notice is an instruction.
			notice = "STATUS=not ready: " + strings.Join(strings.Fields(err.Error()), " ")
		} else {
			pause = runningPollInterval
		}
		if notice != last {
			if _, err := fmt.Fprint(conn, notice); err != nil {
				return err
			}
			last = notice
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			_, err := fmt.Fprint(conn, "STOPPING=1\nSTATUS=stopping")
			return err
		}
	}
}
