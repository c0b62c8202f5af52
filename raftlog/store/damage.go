package store

// This file finds the files that a data directory has lost, such as to a job that cleans up. It changes nothing. The same
// rules apply before a start and while the node runs. See docs/design/log-and-writer.md#a-missing-file-is-noticed.

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Damage names a file without which a node may lack changes or votes that it has acknowledged.
type Damage struct {
	// Path is the file. It has a * where the exact name is unknown.
	Path string
	// Problem continues a sentence that begins with the path, such as "is missing".
	Problem string
}

// These are the values of Damage.Problem.
const (
	fileMissing  = "is missing"
	fileEmptied  = "has lost its content"
	fileOutdated = "is missing writes that the node has acknowledged"
	fileReplaced = "has been replaced by another file"
)

// String says what has happened to which file.
func (d *Damage) String() string { return d.Path + " " + d.Problem }

// Error adds the advice for a node that is stopped.
func (d *Damage) Error() string {
	return fmt.Sprintf("raftlog: the log is damaged: %s. If the file was moved, put it back. Otherwise: %s",
		d.String(), AdviceOnDamage())
}

// FindDamage returns a file that the log in a data directory needs, and that is missing or has lost its content. It
// returns nil if there is none, or no database. It takes no lock, and a node may be running. Only a start verifies
// the checksums of all data.
func FindDamage(fs vfs.FS, dir string) (*Damage, error) {
	databaseDir := fs.PathJoin(dir, DatabaseDir)
	exists, err := Exists(fs, databaseDir)
	if !exists {
		return nil, err
	}

	return confirmDamage(func() error {
		if _, err := checkBeforeOpen(fs, databaseDir); err != nil {
			return err
		}
		return checkListedFilesOf(fs, databaseDir)
	})
}

// maxChecks limits how often confirmDamage checks files that keep changing.
const maxChecks = 100

// confirmDamage repeats a check until it finds no damage, or the same one twice in a row. A running node deletes the files
// that it no longer needs, perhaps during one check. The next one begins after that, so it does not ask for such a file.
// While a job deletes the directory, each check may find another file.
func confirmDamage(check func() error) (*Damage, error) {
	var previous Damage
	for range maxChecks {
		err := check()
		damage, found := errors.AsType[*Damage](err)
		if !found {
			return nil, err
		}
		if *damage == previous {
			return damage, nil
		}
		previous = *damage
	}
	return nil, fmt.Errorf("raftlog: cannot check the database, because its files keep changing; in the last check, %s", previous.String())
}

// checkBeforeOpen is checkUnlistedFiles with the stored list of used write-ahead logs.
func checkBeforeOpen(fs vfs.FS, dir string) (needed []fileNumber, err error) {
	used, err := readUsedWALs(fs, dir)
	if err != nil {
		return nil, err
	}
	return checkUnlistedFiles(fs, dir, used)
}

// checkUnlistedFiles checks the files of which the database has no list: its markers, its manifest and its write-ahead
// logs. Pebble would take their loss for a new or a shorter database. It returns those of the used logs that are still
// needed, because no table has their writes yet.
func checkUnlistedFiles(fs vfs.FS, dir string, used []fileNumber) (needed []fileNumber, err error) {
	// The names are read first. A node that creates its database right now writes the marker before any data.
	names, err := fs.List(dir)
	if err != nil {
		return nil, missingOr(err, dir)
	}
	found, err := pebble.Peek(dir, fs)
	if err != nil {
		return nil, missingOr(err, dir)
	}

	// Pebble writes its options as the last step of each start.
	wasOpened := found.OptionsFilename != "" || len(used) > 0
	if !found.Exists {
		if wasOpened || slices.ContainsFunc(names, isPebbleDataFile) {
			return nil, &Damage{Path: fs.PathJoin(dir, manifestMarkerPrefix+"*"), Problem: fileMissing}
		}
		return nil, nil
	}
	if wasOpened && found.FormatMajorVersion == pebble.FormatDefault {
		return nil, &Damage{Path: fs.PathJoin(dir, "marker.format-version.*"), Problem: fileMissing}
	}

	// Each release advances this number before it deletes a log. So the list stays true after a release that ignores it.
	firstNeeded, err := firstUnflushedWAL(fs, found.ManifestFilename)
	if err != nil {
		return nil, err
	}
	for _, number := range used {
		if number < firstNeeded {
			continue
		}
		if err := checkWALHasWrite(fs, dir, number); err != nil {
			return nil, err
		}
		needed = append(needed, number)
	}
	if err := checkLastWrite(fs, dir, names, firstNeeded); err != nil {
		return nil, err
	}
	return needed, checkSomeWALIsLeft(fs, dir, found, firstNeeded)
}

// isPebbleDataFile reports whether a name is that of a table or of a write-ahead log.
func isPebbleDataFile(name string) bool {
	return strings.HasSuffix(name, tableSuffix) || strings.HasSuffix(name, walSuffix)
}

// checkSomeWALIsLeft protects a directory without a current list of used logs, such as that of an older release.
//
// A start writes a new manifest, then a new log, and then its options. Only a crash between the first two steps leaves
// a database without a log that it needs.
func checkSomeWALIsLeft(fs vfs.FS, dir string, found *pebble.DBDesc, firstNeeded fileNumber) error {
	options, _ := parseFileName(fs.PathBase(found.OptionsFilename), "OPTIONS-", "")
	manifest, _ := parseFileName(fs.PathBase(found.ManifestFilename), "MANIFEST-", "")
	if options < manifest {
		return nil
	}

	names, err := fs.List(dir)
	if err != nil {
		return missingOr(err, dir)
	}
	for _, name := range names {
		if number, isWAL := parseFileName(name, "", walSuffix); isWAL && number >= firstNeeded {
			return nil
		}
	}
	return &Damage{Path: fs.PathJoin(dir, "*"+walSuffix), Problem: fileMissing}
}

// checkListedFilesOf is checkListedFiles for a database that this process has not opened. It finds nothing in one that
// cannot be opened for another reason, which a start reports.
func checkListedFilesOf(fs vfs.FS, dir string) error {
	s := &Store{fs: unlockedFS{fs}, dir: dir}
	opts := pebbleOptions(s, nil, slog.New(slog.DiscardHandler))
	opts.ReadOnly = true

	var err error
	s.db, err = openDatabase(s, dir, opts)
	if err != nil {
		return refusedTable(fs, dir, err)
	}
	defer database(s).Close()

	if damage, found := errors.AsType[*Damage](s.checkListedFiles()); found {
		return damage
	}
	return nil
}

// tableInError finds the number in Pebble's error about a table that is missing or has another size.
var tableInError = regexp.MustCompile(`^L\d: (\d+): (?:file \d+ .* unknown|object size mismatch)`)

// refusedTable returns the Damage of the table for which Pebble has refused to open, or nil for any other error. Only the
// text of that error tells which table it is.
func refusedTable(fs vfs.FS, dir string, openErr error) error {
	match := tableInError.FindStringSubmatch(openErr.Error())
	if match == nil {
		return nil
	}

	path := fs.PathJoin(dir, match[1]+tableSuffix)
	if _, err := fs.Stat(path); err != nil {
		return missingOr(err, path)
	}
	return &Damage{Path: path, Problem: fileEmptied}
}

// unlockedFS lets Pebble read a database without its lock.
type unlockedFS struct{ vfs.FS }

// Lock implements vfs.FS.
func (unlockedFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// checkListedFiles checks the files that the open database names: its tables, and the snapshots.
func (s *Store) checkListedFiles() error {
	levels, err := database(s).SSTables()
	if err != nil {
		return err
	}
	for _, table := range slices.Concat(levels...) {
		// A virtual table is a part of a file, and has only an estimate of its size.
		minSize := int64(table.Size)
		if table.Virtual {
			minSize = 1
		}
		path := s.fs.PathJoin(s.dir, fileNumber(table.BackingSSTNum).name(tableSuffix))
		if err := checkSize(s.fs, path, minSize); err != nil {
			return err
		}
	}
	return s.checkSomeSnapshotIsLeft()
}

// checkSomeSnapshotIsLeft names the newest snapshot if all are lost, unless the log still has its first entry.
func (s *Store) checkSomeSnapshotIsLeft() error {
	var results []error
	err := s.SnapshotRows(func(name string, _ []byte) error {
		path := s.fs.PathJoin(s.fs.PathDir(s.dir), MetadataDir, name)
		results = append(results, checkSize(s.fs, path, 1))
		return nil
	})
	if err != nil || len(results) == 0 || slices.Contains(results, nil) {
		return err
	}

	_, closer, err := database(s).Get(entryKey(bootstrapIndex))
	if errors.Is(err, pebble.ErrNotFound) {
		return results[len(results)-1]
	}
	if err != nil {
		return err
	}
	return closer.Close()
}

// checkSize returns a Damage if a file is missing, or shorter than minSize.
func checkSize(fs vfs.FS, path string, minSize int64) error {
	info, err := fs.Stat(path)
	if err != nil {
		return missingOr(err, path)
	}
	if info.Size() < minSize {
		return &Damage{Path: path, Problem: fileEmptied}
	}
	return nil
}

// missingOr turns the error for a path that does not exist into a Damage. Any other failure says nothing about the file.
func missingOr(err error, path string) error {
	if errors.Is(err, os.ErrNotExist) {
		return &Damage{Path: path, Problem: fileMissing}
	}
	return err
}
