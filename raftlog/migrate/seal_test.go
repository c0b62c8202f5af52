package migrate

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// TestSealWithoutMarkerIsRecognized has seals that only rename meta.properties, as stored
// directories do. `kafka-storage format` may have written a new one since.
func TestSealWithoutMarkerIsRecognized(t *testing.T) {
	const original = "#Written by Kafka\nnode.id=1\nversion=1\ncluster.id=c\ndirectory.id=AQAAAAAAAAAAAAAAAAAAAA\n"
	for _, formatted := range []bool{false, true} {
		for _, again := range []bool{false, true} {
			fs := newApache(t, "")
			err := errors.Join(
				writeText(fs, "old/"+store.SealedFile, original), fs.Remove("old/"+store.MetaFile),
				writeMovedFile(fs, "old", "yakt"))
			if err == nil && formatted {
				err = store.Identity{Cluster: "c", Node: 1, Directory: records.UUID{7}}.Write(fs, "old")
			}
			if err != nil {
				t.Fatal(err)
			}
			if again && (seal(fs, "old") != nil || starts(fs, "old") || formats(fs, "old")) {
				t.Errorf("formatted %t: a second seal does not add the marker", formatted)
			}
			if a := readOld(t, fs, "old"); !a.Sealed || a.Directory != (records.UUID{1}) {
				t.Errorf("formatted %t: sealed %t, directory id %v", formatted, a.Sealed, a.Directory)
			}
			if err := moveIn(fs, "old", "other"); !errors.As(err, new(*MovedError)) {
				t.Errorf("formatted %t: a second move: %v", formatted, err)
			}
			if err := unseal(fs, "old"); err != nil {
				t.Fatal(err)
			}
			text, err := readText(fs, "old/"+store.MetaFile)
			if names, _ := fs.List("old"); text != original || len(names) != 2 {
				t.Errorf("formatted %t: undo leaves %q and %v: %v", formatted, text, names, err)
			}
		}
	}
}

func TestNodeRefusesASealThatWasFormatted(t *testing.T) {
	fs := newYakt(t)
	id, _, err := readIdentity(fs, "yakt")
	if err := errors.Join(err, seal(fs, "yakt")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		_, _, startErr := store.OpenIdentity(fs, "yakt", "", 1, nil)
		_, readErr := offline.OpenFS(fs, "yakt")
		for _, err := range []error{startErr, readErr} {
			if err == nil || !strings.Contains(err.Error(), "is sealed") {
				t.Error(err)
			}
		}
		if err := id.Write(fs, "yakt"); err != nil {
			t.Fatal(err)
		}
	}
}

// TestReusedDirectoryIsNotSealed has the rest of a seal in the directory of another cluster.
func TestReusedDirectoryIsNotSealed(t *testing.T) {
	fs := newYakt(t)
	reused := store.Identity{Cluster: "other", Node: 1, Directory: records.UUID{7}}
	if err := reused.Write(fs, "old"); err != nil {
		t.Fatal(err)
	}
	for i, change := range []func(vfs.FS, string) error{unseal, seal, unseal} {
		if err := change(fs, "old"); err != nil {
			t.Fatal(err)
		}
		if id, isSealed, err := readIdentity(fs, "old"); id != reused || isSealed != (i == 1) {
			t.Errorf("step %d: %+v, sealed %t: %v", i, id, isSealed, err)
		}
	}
}
