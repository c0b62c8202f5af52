package main

import (
	"io"
	"testing"
	"time"

	"yakt/cmd/internal/cli/status"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/cmdtest"
)

// BenchmarkStatus measures `yakt status` at a million partitions, of which a tenth are
// under-replicated. Then a broker is fenced too.
func BenchmarkStatus(b *testing.B) {
	n, addr := cmdtest.RunNode(b, cmdtest.SettingsIn(b.TempDir()))
	c := &large{b: b, controller: n.Controller()}
	c.fill()
	measure := func(b *testing.B) {
		command := &status.Status{Flags: client.Flags{Server: addr, Timeout: time.Minute}}
		for b.Loop() {
			if result, err := command.Run(b.Context(), io.Discard); result == nil {
				b.Fatal(err)
			}
		}
	}
	b.Run("lagging", measure)
	c.setFenced(105, true)
	b.Run("fenced", measure)
}
