package migrate

import (
	"encoding/json"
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
func WriteNote(path string, value any) error { return writeNote(vfs.Default, path, value) }

func writeNote(fs vfs.FS, path string, value any) error {
	text, err := json.Marshal(note{noteVersion, value})
	if err != nil {
		return err
	}
	return store.ReplaceFile(fs, path, string(text)+"\n")
}

// ReadNote reads a file of WriteNote into a pointer. Without the file, the error is os.ErrNotExist.
func ReadNote(path string, value any) error { return readNote(vfs.Default, path, value) }

func readNote(fs vfs.FS, path string, value any) error {
	file, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	n := note{Content: value}
	if err := json.NewDecoder(io.LimitReader(file, 1<<20)).Decode(&n); isIOError(err) {
		return err
	} else if err != nil {
		return fmt.Errorf("%s is damaged: %w; delete it", path, err)
	}
	if n.Version != noteVersion {
		return fmt.Errorf("%s has version %d; use the release of YAKt that wrote it", path, n.Version)
	}
	return nil
}
