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

// TestOnlyTheQuestionForFreeSpaceMayBeRefused denies one kind of call, as a sandbox does. If a denied flush passed for
// a denied question about the free space, Open would never return.
func TestOnlyTheQuestionForFreeSpaceMayBeRefused(t *testing.T) {
	openDenying := func(isDenied func(errorfs.Op) bool) (*Store, error) {
		disk := vfs.NewMem()
		s, _ := openTest(t, disk)
		must(errors.Join(s.Bootstrap(raft.Configuration{}), s.Close()))

		sandbox := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if isDenied(op) {
				return syscall.EPERM
			}
			return nil
		}))
		return Open(sandbox, DatabaseDir, nil, slog.New(slog.DiscardHandler), nil)
	}

	s, err := openDenying(func(op errorfs.Op) bool { return op.Kind == errorfs.OpGetDiskUsage })
	if err != nil {
		t.Fatalf("without the free space, Open fails: %v", err)
	}
	must(s.Close())

	_, err = openDenying(func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".sst")
	})
	if !errors.Is(err, syscall.EPERM) {
		t.Errorf("with a denied flush, Open returns %v, expected EPERM", err)
	}
}
