package data

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
)

func TestSeriesKeepsTheNewestGoodBackups(t *testing.T) {
	settings, dir := cmdtest.SettingsIn(t.TempDir()), t.TempDir()
	settings.ClusterID = "4L6g3nShT-eMCtK--X86sw"
	n, addr := cmdtest.RunNode(t, settings)
	backup := &Backup{File: dir, Keep: new(2), Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	add := func() string {
		t.Helper()
		result, err := backup.Run(t.Context(), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		return result.(savedBackup).File
	}
	check := func(want ...string) {
		t.Helper()
		if got, _ := filepath.Glob(filepath.Join(dir, "*")); !slices.Equal(got, want) {
			t.Errorf("the directory has %v, want %v", got, want)
		}
	}

	byHand := filepath.Join(dir, "before-upgrade.backup")
	if err := os.Rename(add(), byHand); err != nil {
		t.Fatal(err)
	}
	first := add()
	cmdtest.MakeChanges(t, n.Controller(), 0, 0)
	second := add()
	check(byHand, first, second)
	third := add()
	check(byHand, second, third)

	cmdtest.StopNode(t, n)
	backup.Keep, backup.Timeout = new(1), time.Millisecond
	if _, err := backup.Run(t.Context(), io.Discard); err == nil {
		t.Error("a backup without a cluster has succeeded")
	}
	check(byHand, second, third)

	settings.DataDir = t.TempDir() // the cluster has lost its volumes, and starts again
	_, backup.Server = cmdtest.RunNode(t, settings)
	backup.Timeout = time.Minute
	add()
	check(byHand, second, third, add())

	backup.Keep = new(0)
	cmdtest.CheckRefused(t, cmdtest.Execute(t, backup, io.Discard), "--keep")
}
