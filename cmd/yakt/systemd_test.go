package main

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestSystemdHearsOfReadinessAndItsObstacles(t *testing.T) {
	socket := filepath.Join(harness.TempDir(t), "notify")
	systemd, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		tier.Lacks(t, tier.Feature, "Unix datagram sockets: %v", err)
	}
	defer systemd.Close()
	systemd.SetDeadline(time.Now().Add(time.Minute))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	waiting := errors.New("waiting for\nREADY=1")
	states := []error{waiting, waiting, nil}
	t.Setenv("NOTIFY_SOCKET", socket)
	go reportToSystemd(ctx, func() (state error) {
		if len(states) == 0 {
			return nil
		}
		state, states = states[0], states[1:]
		if state == nil {
			stop()
		}
		return state
	})
	for _, want := range []string{
		"STATUS=not ready: waiting for READY=1", "READY=1\nSTATUS=ready", "STOPPING=1\nSTATUS=stopping",
	} {
		notice := make([]byte, 100)
		if n, _, err := systemd.ReadFrom(notice); err != nil || string(notice[:n]) != want {
			t.Fatalf("got %q, want %q: %v", notice[:n], want, err)
		}
	}
}
