package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// noteVersion is the version of all notes. docs/formats.md has their fields.
const noteVersion = 1

type note struct {
	Version int `json:"version"`
	Content any `json:"content"`
}

// WriteNote replaces a file by a value as JSON. After a crash, it has the old value or the new one.
func WriteNote(path string, value any) error {
	fs := vfs.Default
	file, err := create(fs, path+partSuffix)
	if err != nil {
		return err
	}
	err = json.NewEncoder(file).Encode(note{noteVersion, value})
	if err := errors.Join(err, file.close()); err != nil {
		return err
	}
	if err := fs.Rename(path+partSuffix, path); err != nil {
		return err
	}
	return store.SyncDir(fs, fs.PathDir(path))
}

// ReadNote reads a file of WriteNote into a pointer. Without the file, the error is os.ErrNotExist.
func ReadNote(path string, value any) error {
	file, err := vfs.Default.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	n := note{Content: value}
	if err := json.NewDecoder(io.LimitReader(file, 1<<20)).Decode(&n); err != nil {
		return fmt.Errorf("%s is damaged: %w; delete it", path, err)
	}
	if n.Version != noteVersion {
		return fmt.Errorf("%s has version %d; use the release of YAKt that wrote it", path, n.Version)
	}
	return nil
}
