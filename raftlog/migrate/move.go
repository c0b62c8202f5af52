package migrate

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

// A move is the part of a migration that switches directories. It replaces the directories old of
// one side by the directory new of the other side:
//
//  1. begin removes the rest of an interrupted attempt, and notes the name of new in old.
//  2. The caller writes new under its Unfinished name.
//  3. finish seals old, and then gives new its name (place.go).
//
// So at most one side can start. If the process ends within step 3, neither can. The next attempt
// then gives old back and begins anew, because it may have other settings.
//
// The caller has locked old.
type move struct {
	fs      vfs.FS
	oldDirs []string
	newDir  string
}

// forEach calls f for one directory after the other, until it fails.
func forEach(dirs []string, f func(dir string) error) error {
	for _, dir := range dirs {
		if err := f(dir); err != nil {
			return err
		}
	}
	return nil
}

// moveState is the result of earlier attempts.
type moveState struct {
	sealed          []string // the old directories that are sealed for the new one
	hasNew, hasPart bool
	split           bool // a command ended while it moved the entries of the new one
}

// state returns a MovedError if an old directory is sealed for another move.
func (m move) state() (s moveState, err error) {
	if err := m.checkNames(); err != nil {
		return s, err
	}
	for _, old := range m.oldDirs {
		to, isSealed, err := sealedFor(m.fs, old)
		switch {
		case err != nil:
			return s, err
		case isSealed && to != absolute(m.newDir):
			return s, &MovedError{old, to}
		case isSealed:
			s.sealed = append(s.sealed, old)
		}
	}
	names, err := listContent(m.fs, m.newDir)
	if err != nil {
		return s, err
	}
	rest, err := listContent(m.fs, m.wholePath())
	if err != nil {
		return s, err
	}
	s.hasNew, s.split = len(names) > 0, len(rest) > 0
	s.hasPart, err = store.Exists(m.fs, m.partPath())
	return s, err
}

// checkNames refuses directories that overlap, because the move removes and renames some.
func (m move) checkNames() error {
	if name := filepath.Base(m.newDir); name == "." || name == ".." {
		return fmt.Errorf("%q is not a valid directory name; choose another one", m.newDir)
	}
	if _, err := os.Readlink(absolute(m.newDir)); err == nil {
		return fmt.Errorf("%s is a symbolic link; name the directory itself", m.newDir)
	}
	within := func(inner, outer string) bool {
		path, err := filepath.Rel(resolved(outer), resolved(inner))
		return err == nil && filepath.IsLocal(path)
	}
	for i, old := range m.oldDirs {
		if isWorkName(filepath.Base(old)) { // an unpacked backup
			continue
		}
		for _, other := range append([]string{m.newDir, m.partPath()}, m.oldDirs[:i]...) {
			if within(old, other) || within(other, old) {
				return fmt.Errorf("%s and %s overlap; name separate directories", old, other)
			}
		}
	}
	return nil
}

// CheckMove returns the error that would keep a migration from beginning. The old controllers may
// still run.
func CheckMove(old []string, new string) error {
	_, err := move{vfs.Default, old, new}.check()
	return err
}

func (m move) check() (moveState, error) {
	s, err := m.state()
	switch {
	case err != nil:
		return s, err
	case s.split:
	case len(s.sealed) > 0 && (s.hasNew || !s.hasPart):
		return s, &MovedError{s.sealed[0], absolute(m.newDir)}
	case s.hasNew:
		return s, fmt.Errorf("%s already exists and is not empty; choose another directory, or a new folder in it",
			m.newDir)
	}
	return s, nil
}

func (m move) begin() error {
	s, err := m.check()
	if err == nil && s.split {
		err = m.withdrawSplit()
	}
	if err != nil {
		return err
	}
	if err := m.rollBack(); err != nil {
		return err
	}
	return forEach(m.oldDirs, func(old string) error { return writeMovedFile(m.fs, old, m.newDir) })
}

// withdrawSplit is withdraw after an interruption. Apache's controllers have a folder each, so one
// may have started although the others are missing.
func (m move) withdrawSplit() error {
	isYakt, err := store.Exists(m.fs, m.fs.PathJoin(m.wholePath(), store.MetaFile))
	if err == nil && !isYakt {
		if err = m.moveUp(); err == nil {
			err = checkNeverStarted(m.fs, m.newDir)
		}
	}
	if err != nil {
		return err
	}
	return m.withdraw()
}

// rollBack lets the old side start again, and removes the unfinished directory.
func (m move) rollBack() error {
	if err := forEach(m.oldDirs, func(old string) error { return unseal(m.fs, old) }); err != nil {
		return err
	}
	return m.removePart()
}

// write calls f, which writes the new directory. After an error the disk may be full, so write
// leaves no part of that directory.
func (m move) write(f func(part string) error) error {
	if err := f(m.partPath()); err != nil {
		return errors.Join(err, m.removePart())
	}
	return nil
}

func (m move) finish() error {
	if err := forEach(m.oldDirs, func(old string) error { return prepareSeal(m.fs, old) }); err != nil {
		return errors.Join(err, m.removePart())
	}
	err := forEach(m.oldDirs, func(old string) error { return applySeal(m.fs, old) })
	if err == nil {
		err = m.publish()
	}
	if err != nil {
		return fmt.Errorf("the migration is not complete; repeat the command, or add --undo: %w", err)
	}
	return nil
}

// undo gives old back and removes new, if checkUnused returns nil.
func (m move) undo(checkUnused func() error) error {
	s, err := m.state()
	if err != nil {
		return err
	}
	tried := slices.ContainsFunc(m.oldDirs, func(old string) bool { return triedMove(m.fs, old, m.newDir) })
	switch {
	case s.split:
		err = m.withdrawSplit()
	case len(s.sealed) > 0 && s.hasNew:
		if err = checkUnused(); err == nil {
			err = m.withdraw()
		}
	case s.hasPart:
	case len(s.sealed) > 0:
		err = fmt.Errorf("%s is gone; if no controller has ever run on it, run `yakt migrate seal DIR --undo` for %s",
			m.newDir, strings.Join(s.sealed, ", "))
	case s.hasNew || !tried:
		err = fmt.Errorf("%s was not migrated to %s, so there is nothing to undo", strings.Join(m.oldDirs, ", "), m.newDir)
	}
	if err != nil {
		return err
	}
	return m.rollBack()
}

// A MovedError means that another directory continues the log of Dir.
type MovedError struct {
	Dir string
	To  string // empty: not known, because the directory was sealed without a migration
}

func (e *MovedError) Error() string {
	if e.To == "" {
		return fmt.Sprintf("%s is sealed, because the directory of another controller continues its log; "+
			"if none does, run `yakt migrate seal DIR --undo` for it", e.Dir)
	}
	return fmt.Sprintf("%s was migrated to %s; a second copy would start another history of the cluster. "+
		"If %s was never used, repeat that command with --undo", e.Dir, e.To, e.To)
}

// absolute returns the name that a sealed directory has for a new one.
func absolute(dir string) string {
	path, err := filepath.Abs(dir)
	if err != nil { // the working directory is gone
		return dir
	}
	return path
}

// resolved returns an absolute path without symbolic links. Its last parts need not exist.
func resolved(path string) string {
	path = absolute(path)
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if filepath.Dir(path) == path {
		return path
	}
	return filepath.Join(resolved(filepath.Dir(path)), filepath.Base(path))
}
