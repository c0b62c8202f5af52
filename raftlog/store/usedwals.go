package store

// Pebble replays the write-ahead logs (WALs) that it finds, and cannot tell that one is missing or has been emptied. So
// the store keeps a file with the names of the "used" ones, which have a synced write:
//
//	the first write to a WAL is synced → its name is appended and synced → the write is acknowledged
//
// A crash can therefore leave a WAL without its line, but no line without its WAL. The list only ever adds demands, so
// a directory opens without it, as that of an older release must.

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// usedWALsFile is the name of the list in DatabaseDir. No pattern for log files matches it.
const usedWALsFile = "USED-WALS"

// walList is that list, for a database that is open for writing.
type walList struct {
	// file is the open list. Store.writeMu guards the writes to it.
	file vfs.File

	// mu guards the fields below. It is not held during disk access.
	mu sync.Mutex
	// used has the WALs in the file.
	used []fileNumber
	// unused has the WALs that Pebble has created since, oldest first.
	unused []fileNumber
}

// readUsedWALs returns the stored list. It skips a line that a crash has torn.
func readUsedWALs(fs vfs.FS, dir string) (used []fileNumber, err error) {
	text, err := readWholeFile(fs, fs.PathJoin(dir, usedWALsFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}

	for name := range strings.FieldsSeq(string(text)) {
		if number, isWAL := parseFileName(name, "", walSuffix); isWAL {
			used = append(used, number)
		}
	}
	return used, err
}

// begin starts a new list, once Pebble has opened the database and has moved the writes of the replayed WALs to a table.
// Those WALs stay on the list, to expose a manifest that loses the edit with that table.
func (w *walList) begin(fs vfs.FS, dir string, replayed []fileNumber) error {
	file, err := fs.Create(fs.PathJoin(dir, usedWALsFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	w.file = file

	if err := w.add(replayed); err != nil {
		return err
	}
	return SyncDir(fs, dir)
}

// add appends WALs to the list, durably.
func (w *walList) add(numbers []fileNumber) error {
	if len(numbers) == 0 {
		return nil
	}

	var lines []byte
	for _, number := range numbers {
		lines = append(lines, number.name(walSuffix)+"\n"...)
	}
	if _, err := w.file.Write(lines); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.used = append(w.used, numbers...)
	newest := slices.Max(numbers)
	w.unused = slices.DeleteFunc(w.unused, func(number fileNumber) bool { return number <= newest })
	return nil
}

// recordCreated takes a WAL that Pebble has just begun.
func (w *walList) recordCreated(number fileNumber) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unused = append(w.unused, number)
}

// recordWrite lists the WAL of the write that has just been synced. Unless a WAL is new, it does not touch the disk.
//
// It looks into the files, because a write that begins a new WAL need not be in it: a large one goes to the old WAL.
func (w *walList) recordWrite(fs vfs.FS, dir string) error {
	w.mu.Lock()
	candidates := slices.Clone(w.unused)
	w.mu.Unlock()

	var written []fileNumber
	for _, number := range candidates {
		err := checkWALHasWrite(fs, dir, number)
		damage, lacksWrite := errors.AsType[*Damage](err)
		switch {
		case err == nil:
			written = append(written, number)
		case !lacksWrite:
			return err
		case damage.Problem == fileMissing && number == slices.Max(candidates):
			return damage // Pebble never deletes the newest WAL, and no line would expose its loss later.
		}
	}
	return w.add(written)
}

// all returns the used WALs.
func (w *walList) all() []fileNumber {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.used)
}

// close closes the file, if begin has opened one.
func (w *walList) close() error {
	if w.file == nil {
		return nil
	}
	return w.file.Close()
}

// checkWALHasWrite returns a Damage unless a WAL begins with an intact chunk of its own. Its size would prove nothing,
// because Pebble reuses the files of old WALs.
func checkWALHasWrite(fs vfs.FS, dir string, number fileNumber) error {
	path := fs.PathJoin(dir, number.name(walSuffix))
	file, err := fs.Open(path)
	if err != nil {
		return missingOr(err, path)
	}

	block, readErr := io.ReadAll(io.LimitReader(file, walBlockSize))
	if err := errors.Join(readErr, file.Close()); err != nil {
		return err
	}
	if _, intact := readChunk(block, uint32(number)); !intact {
		return &Damage{Path: path, Problem: fileEmptied}
	}
	return nil
}
