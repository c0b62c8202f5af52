package main

// This file tells systemd when a node is ready, for a unit with Type=notify. A notice is a datagram with one
// instruction on each line; see sd_notify(3). READY=1 ends the start of the unit, and STATUS= sets the line that
// `systemctl status` shows.

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"yakt/cmd/internal/node"
	"yakt/records/sleep"
)

const (
	// startingPollInterval is the pause between two looks at a node that has not been ready yet.
	startingPollInterval = 50 * time.Millisecond
	// runningPollInterval is that pause once systemd has been told that the node is ready.
	runningPollInterval = 2 * time.Second
)

// watchForSystemd returns a value for node.Options.Live, which starts the reports to systemd. It is nil unless
// systemd expects notices.
func watchForSystemd(ctx context.Context, logger *slog.Logger) func(ready func() error) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}

	return func(ready func() error) {
		go func() {
			if err := reportToSystemd(ctx, ready); err != nil {
				logger.Warn("cannot report readiness to systemd", "err", err)
			}
		}()
	}
}

// reportToSystemd sends a notice whenever the result of ready changes, and a last one when ctx ends.
func reportToSystemd(ctx context.Context, ready func() error) error {
	const unsetEnvironment = false
	interval := startingPollInterval
	lastNotice := ""
	for {
		notice, endsStart := systemdNotice(ready())
		if endsStart {
			interval = runningPollInterval
		}
		if notice != lastNotice {
			if _, err := daemon.SdNotify(unsetEnvironment, notice); err != nil {
				return err
			}
			lastNotice = notice
		}

		if !sleep.For(ctx, interval) {
			_, err := daemon.SdNotify(unsetEnvironment, "STOPPING=1\nSTATUS=stopping")
			return err
		}
	}
}

// systemdNotice returns the notice for a node, given nil or the reason why it is not ready. endsStart reports
// whether the notice has READY=1.
func systemdNotice(whyNotReady error) (notice string, endsStart bool) {
	if whyNotReady == nil {
		return "READY=1\nSTATUS=ready", true
	}

	// A node that has handed back will not get any further, so systemd must not wait for it.
	if errors.Is(whyNotReady, node.ErrHandedBack) {
		return "READY=1\nSTATUS=rolled back to Apache's controller", true
	}

	// A reason can quote other nodes. With a line break in it, they could give systemd instructions.
	oneLine := strings.Join(strings.Fields(whyNotReady.Error()), " ")
	return "STATUS=not ready: " + oneLine, false
}
