package migrate

// A state file is a small JSON file in which a node or a command keeps some state for a later process, such as how far a
// migration has got. This file reads and writes the frame that all state files share. docs/design/formats.md lists the state files.

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

const (
	// stateFileVersion is the version of all state files.
	stateFileVersion = 1
	// maxStateFileBytes limits how much of a state file is read into memory.
	maxStateFileBytes = 1 << 20
)

// stateFile is the whole file, with the caller's value as its content.
type stateFile struct {
	Version int `json:"version"`
	Content any `json:"content"`
}

// WriteStateFile replaces a file by a value as JSON. After a crash, it has the old value or the new one.
func WriteStateFile(path string, value any) error { return writeStateFile(vfs.Default, path, value) }

func writeStateFile(fs vfs.FS, path string, value any) error {
	text, err := json.Marshal(stateFile{Version: stateFileVersion, Content: value})
	if err != nil {
		return err
	}
	return store.ReplaceFile(fs, path, string(text)+"\n")
}

// ReadStateFile reads a file of WriteStateFile into value, which is a pointer. Without the file, the error is os.ErrNotExist.
func ReadStateFile(path string, value any) error { return readStateFile(vfs.Default, path, value) }

func readStateFile(fs vfs.FS, path string, value any) error {
	file, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	// Since Content holds a pointer, the decoder fills the value behind it.
	stored := stateFile{Content: value}
	decoder := json.NewDecoder(io.LimitReader(file, maxStateFileBytes))
	err = decoder.Decode(&stored)
	if isIOError(err) {
		return err // The state file may be intact, so the operator must not be told to remove it.
	}
	if err != nil {
		return fmt.Errorf("%s is damaged: %w; %s", path, err, adviceOnDamagedStateFile(fs.PathBase(path)))
	}

	if stored.Version != stateFileVersion {
		return fmt.Errorf("%s has the unsupported format version %d; use the release of YAKt that wrote it", path, stored.Version)
	}
	return nil
}

// adviceOnDamagedStateFile says what to do about the damaged state file with a file name. No backup of YAKt contains a state file.
//
// The state files of a take-over and a rollback record what the node has promised to the other controllers. Without the state file,
// or with an older one, the node could break that promise, and a second quorum could form.
func adviceOnDamagedStateFile(name string) string {
	switch name {
	case TakeOverFile:
		return "do not remove it or use an older copy, which could cause a split brain. Keep this node stopped until the other " +
			"controllers have a leader, and then replace it with a node that joins them on an empty directory"
	case rollbackFile:
		return "do not remove it, because this node could then start on a log that it has handed back to Apache's controllers. " +
			"Once those have a leader, move this node's files elsewhere, format its directory for this cluster, " +
			"and start Apache's controller"
	default:
		return "check this node's settings, and then move the file elsewhere"
	}
}
