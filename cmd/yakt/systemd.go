package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"yakt/cmd/internal/node"
)

// The pauses between two looks at a node's readiness, before and after it was first ready.
const (
	whileStarting = 50 * time.Millisecond
	whileRunning  = 2 * time.Second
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
	pause, last := whileStarting, ""
	for {
		notice := "READY=1\nSTATUS=ready"
		if err := ready(); errors.Is(err, node.ErrHandedBack) { // it will not get any further
			notice, pause = "READY=1\nSTATUS=handed back to Apache's controller", whileRunning
		} else if err != nil {
			// A reason can quote other nodes, and each line of a notice is an instruction.
			notice = "STATUS=not ready: " + strings.Join(strings.Fields(err.Error()), " ")
		} else {
			pause = whileRunning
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
