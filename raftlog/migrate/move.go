package migrate

// This file switches from the directories of one side of a migration to a directory of the other side. If controllers
// could start on both, the cluster would have two histories. So the old directories are sealed (seal.go) before the new
// one gets its name (place.go), and an undo takes those steps in the opposite order.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// A move is the part of a migration that switches directories, in either direction. It has three steps:
//
//  1. begin removes the rest of an interrupted attempt, and records the name of the new directory in the old ones.
//  2. write lets the caller write the new directory under its Unfinished name.
//  3. finish seals the old directories, and then gives the new one its name.
//
// So at most one side can start. If the process ends within step 3, neither can. The next attempt
// then unseals the old directories and begins anew, because it may have other settings.
//
// The caller has locked the old directories.
type move struct {
	fs vfs.FS
	// oldDirs has the directories that the move seals. It may be empty, as in a take-over, which seals them itself.
	oldDirs []string
	// newDir is the directory that continues their log.
	newDir string
}

// moveState is what earlier attempts have left on disk.
type moveState struct {
	// sealed has the old directories that are sealed for the new one.
	sealed []string
	// hasNew says that the new directory exists under its final name, and is not empty.
	hasNew bool
	// hasPart says that a directory exists under the Unfinished name.
	hasPart bool
	// split says that a command ended while it moved the entries of the new directory one by one. Some are then still
	// in its folder .yakt-whole (see place.go).
	split bool
}

// state reads what earlier attempts have left. It returns a MovedError if an old directory is sealed for another move.
func (m move) state() (moveState, error) {
	var state moveState
	if err := m.checkNames(); err != nil {
		return state, err
	}

	for _, dir := range m.oldDirs {
		movedTo, isSealed, err := sealedFor(m.fs, dir)
		if err != nil {
			return state, err
		}
		if !isSealed {
			continue
		}
		if movedTo != absolute(m.newDir) {
			return state, &MovedError{Dir: dir, To: movedTo}
		}
		state.sealed = append(state.sealed, dir)
	}

	inNew, err := listContent(m.fs, m.newDir)
	if err != nil {
		return state, err
	}
	inWhole, err := listContent(m.fs, m.wholePath())
	if err != nil {
		return state, err
	}
	state.hasNew = len(inNew) > 0
	state.split = len(inWhole) > 0
	state.hasPart, err = store.Exists(m.fs, m.partPath())
	return state, err
}

// checkNames refuses directories that overlap, and a new one that is not named directly. The move removes and renames
// directories, and would take others along.
func (m move) checkNames() error {
	name := filepath.Base(m.newDir)
	if name == "." || name == ".." {
		return fmt.Errorf("%q is not a valid directory name; choose another one", m.newDir)
	}
	if _, err := os.Readlink(absolute(m.newDir)); err == nil {
		return fmt.Errorf("%s is a symbolic link; specify the directory itself", m.newDir)
	}

	for i, dir := range m.oldDirs {
		// A copy is in a temporary folder, which may be inside the new directory.
		if isWorkName(filepath.Base(dir)) {
			continue
		}

		others := []string{m.newDir, m.partPath()}
		others = append(others, m.oldDirs[:i]...)
		for _, other := range others {
			if IsWithin(dir, other) || IsWithin(other, dir) {
				return fmt.Errorf("%s and %s overlap; specify separate directories", dir, other)
			}
		}
	}
	return nil
}

// IsWithin reports whether inner is the directory outer or lies in it, after symbolic links are resolved.
func IsWithin(inner, outer string) bool {
	relative, err := filepath.Rel(resolved(outer), resolved(inner))
	return err == nil && filepath.IsLocal(relative)
}

// CheckMove returns the error that would keep a migration from beginning. The old controllers may
// still run.
func CheckMove(old []string, new string) error {
	m := move{fs: vfs.Default, oldDirs: old, newDir: new}
	_, err := m.check()
	return err
}

// check returns what earlier attempts have left, and an error if the move may not begin anew after them.
func (m move) check() (moveState, error) {
	state, err := m.state()
	if err != nil {
		return state, err
	}
	if state.split {
		return state, nil // withdrawSplit decides whether this attempt can be taken back.
	}

	// A seal may only be lifted if the new directory is known never to have had its name. One that is gone may have been
	// moved elsewhere, and be in use.
	stillUnfinished := state.hasPart && !state.hasNew
	if len(state.sealed) > 0 && !stillUnfinished {
		return state, &MovedError{Dir: state.sealed[0], To: absolute(m.newDir)}
	}
	if state.hasNew {
		return state, fmt.Errorf("%s already exists and is not empty. To replace a controller's data, first archive that "+
			"directory, as docs/recover/disasters.md describes. Otherwise choose another directory, or a new folder in this one", m.newDir)
	}
	return state, nil
}

// begin takes an interrupted attempt back, and records the name of the new directory in the old ones.
func (m move) begin() error {
	state, err := m.check()
	if err != nil {
		return err
	}
	if state.split {
		if err := m.withdrawSplit(); err != nil {
			return err
		}
	}
	if err := m.rollBack(); err != nil {
		return err
	}

	return forEach(m.oldDirs, func(dir string) error { return writeMovedFile(m.fs, dir, m.newDir) })
}

// withdrawSplit gives a split directory its Unfinished name again, unless a controller has started on a part of it.
func (m move) withdrawSplit() error {
	// A directory of YAKt gets its meta.properties last. While that is still to move, no node can have started.
	isYakt, err := store.Exists(m.fs, m.fs.PathJoin(m.wholePath(), store.MetaFile))
	if err != nil {
		return err
	}

	// Apache's controllers have a folder each, so one may have started although the others are missing. The check for
	// that needs all folders in their final place.
	if !isYakt {
		if err := m.moveUp(); err != nil {
			return err
		}
		if err := checkNeverStarted(m.fs, m.newDir); err != nil {
			return err
		}
	}
	return m.withdraw()
}

// rollBack unseals the old directories, and removes the unfinished one. That goes last, because it is the evidence
// from which a repeated command knows that it may lift the seals.
func (m move) rollBack() error {
	if err := forEach(m.oldDirs, func(dir string) error { return unseal(m.fs, dir) }); err != nil {
		return err
	}
	return m.removePart()
}

// write calls f, which writes the new directory at the path part. After an error the disk may be full, so write
// leaves nothing of that directory.
func (m move) write(f func(part string) error) error {
	if err := f(m.partPath()); err != nil {
		return errors.Join(err, m.removePart())
	}
	return nil
}

// finish seals the old directories, and then gives the new one its name.
func (m move) finish() error {
	// All that needs disk space comes before the first seal. So after a full disk, the old side can still start.
	if err := forEach(m.oldDirs, func(dir string) error { return prepareSeal(m.fs, dir) }); err != nil {
		return errors.Join(err, m.removePart())
	}

	if err := m.sealAndPublish(); err != nil {
		return fmt.Errorf("the migration is not complete; repeat the command, or add --undo: %w", err)
	}
	return nil
}

// sealAndPublish is the part of finish after whose failure neither side may be able to start.
func (m move) sealAndPublish() error {
	if err := forEach(m.oldDirs, func(dir string) error { return applySeal(m.fs, dir) }); err != nil {
		return err
	}
	return m.publish()
}

// undo removes the new directory and unseals the old ones, after a finished or an interrupted move. If the new
// directory has its name already, checkUnused must confirm that no controller has run on it.
func (m move) undo(checkUnused func() error) error {
	if err := m.withdrawForUndo(checkUnused); err != nil {
		return err
	}
	return m.rollBack()
}

// withdrawForUndo makes sure that no controller has run on the new directory, and that none can start there any more.
// If it returns nil, the old directories may be unsealed.
func (m move) withdrawForUndo(checkUnused func() error) error {
	state, err := m.state()
	if err != nil {
		return err
	}
	isSealed := len(state.sealed) > 0
	hasBegun := slices.ContainsFunc(m.oldDirs, func(dir string) bool { return triedMove(m.fs, dir, m.newDir) })

	switch {
	case state.split:
		return m.withdrawSplit()

	case isSealed && state.hasNew:
		// The move was finished.
		if err := checkUnused(); err != nil {
			return err
		}
		return m.withdraw()

	case state.hasPart:
		// The directory that this move has written has its Unfinished name, under which no controller starts.
		return nil

	case isSealed:
		// The new directory may be in use in another place.
		return fmt.Errorf("the new directory %s is gone, and may be in use elsewhere; if no controller has ever run on it, "+
			"run `yakt migrate seal DIR --undo` for %s",
			m.newDir, strings.Join(state.sealed, ", "))

	case state.hasNew || !hasBegun:
		// Without a seal, nothing shows that the content of the new directory comes from this move.
		return fmt.Errorf("%s was not migrated to %s, so there is nothing to undo", strings.Join(m.oldDirs, ", "), m.newDir)

	default:
		// The move has failed early, as on a full disk, and has left only the name of the new directory in the old ones.
		return nil
	}
}

// A MovedError means that another directory continues the log of Dir.
type MovedError struct {
	// Dir is the sealed directory.
	Dir string
	// To is the directory that continues its log. It is empty if Dir was sealed without a migration.
	To string
}

func (e *MovedError) Error() string {
	if e.To == "" {
		return fmt.Sprintf("%s is sealed (locked against any start), because another controller's log was chosen for the migration; "+
			"if no migration has taken place, run `yakt migrate seal DIR --undo` for it", e.Dir)
	}
	return fmt.Sprintf("%s was migrated to %s; migrating it again would start another history of the cluster (split brain). "+
		"If %s was never used, repeat the earlier migration command with --undo", e.Dir, e.To, e.To)
}
