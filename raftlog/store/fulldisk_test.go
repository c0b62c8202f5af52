package store

import (
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"
)

// TestOpenOnAFullDiskFails has no room for the files that Pebble writes while it opens.
func TestOpenOnAFullDiskFails(t *testing.T) {
	for _, name := range []string{".sst", "MANIFEST", ""} {
		disk := vfs.NewMem()
		s, _ := openTest(t, disk)
		must(errors.Join(s.Bootstrap(raft.Configuration{}), s.Close()))
		full := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, name) {
				return syscall.ENOSPC
			}
			return nil
		}))
		if _, err := Open(full, DatabaseDir, nil, slog.New(slog.DiscardHandler), nil); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("files with %q: %v", name, err)
		}
		freed := vfs.NewMem()
		_, err := vfs.Clone(disk, freed, DatabaseDir, DatabaseDir)
		must(err)
		if s, _ := openTest(t, freed); s.Term() != 1 {
			t.Errorf("files with %q: the term is %d afterwards", name, s.Term())
		}
	}
}
