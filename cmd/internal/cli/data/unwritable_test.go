package data

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/datadir"
	"yakt/integration/harness/tier"
)

// TestUnwritableDirectoryIsReadButNotStarted stands for a read-only mount.
func TestUnwritableDirectoryIsReadButNotStarted(t *testing.T) {
	if os.Geteuid() <= 0 {
		tier.Lacks(t, tier.Feature, "a user whom file modes stop")
	}
	dir := cmdtest.StoppedWithSnapshots(t).Dir
	for _, name := range []string{"raft/LOCK", "raft", datadir.MetadataDir} {
		if err := os.Chmod(filepath.Join(dir, name), 0o500); err != nil {
			t.Fatal(err)
		}
		defer os.Chmod(filepath.Join(dir, name), 0o700)
	}
	if err := (&Dump{Files: []string{dir}}).run(nil, io.Discard, io.Discard); err != nil {
		t.Error(err)
	}
	if err := datadir.Inspect(dir).CheckStart(); !errors.Is(err, fs.ErrPermission) {
		t.Error(err)
	}
}
