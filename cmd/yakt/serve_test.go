package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/raftlog"
)

// A node that receives a signal while it waits for its quorum exits with status 0. An invalid data
// directory is an error, even after a signal.
func TestSignalDoesNotHideOtherErrors(t *testing.T) {
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	invalid := t.TempDir()
	incomplete := []byte("version=1\nnode.id=1\n")
	if err := os.WriteFile(filepath.Join(invalid, "meta.properties"), incomplete, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		dir       string
		peers     []raftlog.Peer
		wantError bool
	}{
		"waiting for the quorum": {t.TempDir(), []raftlog.Peer{{NodeID: 2, Addr: "127.0.0.1:1"}}, false},
		"invalid directory":      {invalid, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := config.Default()
			s.Addr = "127.0.0.1:0"
			s.DataDir = test.dir
			s.Peers = test.peers
			err := serve(stopped, s, newOutput(io.Discard, io.Discard, "info", "text"), nil)
			if (err != nil) != test.wantError {
				t.Error(err)
			}
		})
	}
}
