package migrate

// This file makes a directory look as if a take-over had sealed it, although Apache Kafka has never had it. That is for
// a node which runs where Apache's controller could be started by mistake, and keeps its data in the InnerFolder.

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// CreateSealed locks a directory without an identity, calls writeNotes, and then gives it an identity and a seal. After
// an interruption, repeat it if the directory has no identity yet, and otherwise call Seal.
func CreateSealed(dir string, id store.Identity, writeNotes func() error) error {
	fs := vfs.Default
	if err := store.MakeDir(fs, dir); err != nil {
		return err
	}

	return withLock(fs, dir, func(fs vfs.FS, dir string) error {
		if err := writeNotes(); err != nil {
			return err
		}
		if err := id.Write(fs, dir); err != nil {
			return err
		}
		return seal(fs, dir)
	})
}
