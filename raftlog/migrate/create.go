package migrate

// This file makes a directory look as if a take-over had sealed it, although Apache Kafka has never had it. That is for
// a node which runs where Apache's controller could be started by mistake, and keeps its data in the InnerFolder.

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// CreateSealed gives a directory without an identity some notes, by file name, then an identity, and then a seal. After
// an interruption, repeat it if the directory has no identity yet, and otherwise call Seal.
func CreateSealed(dir string, id store.Identity, notes map[string]any) error {
	fs := vfs.Default
	if err := store.MakeDir(fs, dir); err != nil {
		return err
	}

	return withLock(fs, dir, func(fs vfs.FS, dir string) error {
		for name, content := range notes {
			if err := writeNote(fs, fs.PathJoin(dir, name), content); err != nil {
				return err
			}
		}
		if err := id.Write(fs, dir); err != nil {
			return err
		}
		return seal(fs, dir)
	})
}
