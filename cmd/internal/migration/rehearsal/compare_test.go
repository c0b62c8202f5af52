package rehearsal_test

import (
	"io"
	"path/filepath"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/raftlog/migrate"
)

// TestComparisonFindsDifferences compares a checkpoint with an image that has more topics.
func TestComparisonFindsDifferences(t *testing.T) {
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	cmdtest.MakeChanges(t, n.Controller(), 0, 0)
	cmdtest.Snapshot(t, n)
	dir := filepath.Join(t.TempDir(), "copy")
	if err := logcopy.Fetch(t.Context(), &client.Client{Servers: []string{addr}, Timeout: time.Minute}, dir,
		io.Discard); err != nil {
		t.Fatal(err)
	}
	old, err := migrate.OpenApache(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	cmdtest.MakeChanges(t, n.Controller(), 1, 0)
	_, err = rehearsal.CompareCheckpoint(old, n.Controller().Image())
	cmdtest.CheckRefused(t, err, "Missing: broker 100, ", "Extra: ")
}
