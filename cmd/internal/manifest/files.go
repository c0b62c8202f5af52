package manifest

// This file finds the files of an input, and loads their text.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/records/text/printed"
)

const (
	// maxInputBytes limits all files together.
	maxInputBytes = 64 << 20
	// maxFolderEntries ends the search in a folder that was named by mistake, such as the root.
	maxFolderEntries = 250_000
)

// extensions are those of the files that are read in a folder.
var extensions = []string{".yaml", ".yml", ".json"}

type file struct {
	name string
	text string
}

// loader collects the files of an input.
type loader struct {
	files      []file
	unreadable mistakes
	// visited has the real paths of files and folders, so that no link repeats an object or makes a loop.
	visited        map[string]bool
	bytes, entries int
}

// loadFiles returns the files at and below some paths, and those that cannot be read. The error is for an input past a limit.
func loadFiles(paths []string) ([]file, mistakes, error) {
	l := loader{visited: map[string]bool{}}
	for _, path := range paths {
		load := l.loadFile
		if info, err := os.Stat(path); path != cli.StandardInput && err == nil && info.IsDir() {
			load = l.loadFolder
		}
		if err := load(path, realPath(path)); err != nil {
			return nil, nil, err
		}
	}
	return l.files, l.unreadable, nil
}

// realPath returns an absolute path without links. What has none, such as a pipe, keeps its name.
func realPath(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err == nil {
		resolved, err = filepath.Abs(resolved)
	}
	if err != nil {
		return path
	}
	return resolved
}

func (l *loader) loadFile(path, real string) error {
	if l.visited[real] {
		return nil
	}
	l.visited[real] = true

	name := path
	if path == cli.StandardInput {
		name = "standard input"
	}
	text, err := cli.ReadText(path, maxInputBytes-l.bytes)
	switch {
	case errors.Is(err, cli.ErrTooLarge):
		return fmt.Errorf("%s: the input is larger than %s; check the paths, or split it among several owners", name, printed.Bytes(maxInputBytes))
	case err != nil:
		l.unreadable.add(Position{File: name}, "%v", cli.WithoutPath(err))
	default:
		l.bytes += len(text)
		l.files = append(l.files, file{name, text})
	}
	return nil
}

// loadFolder leaves out hidden files and folders, such as .git, and the ..data of a volume in Kubernetes.
func (l *loader) loadFolder(path, real string) error {
	if l.visited[real] {
		return nil
	}
	l.visited[real] = true

	entries, err := os.ReadDir(path)
	if err != nil { // To go on without its files would prune their objects.
		l.unreadable.add(Position{File: path}, "%v", cli.WithoutPath(err))
	}
	l.entries += len(entries)
	if l.entries > maxFolderEntries {
		return fmt.Errorf("%s: the folders have more than %s entries; check the paths", path, printed.GroupDigits(maxFolderEntries))
	}

	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		if err := l.loadEntry(filepath.Join(path, entry.Name()), filepath.Join(real, entry.Name()), entry.Type()); err != nil {
			return err
		}
	}
	return nil
}

// loadEntry loads an entry of a folder, if it is a folder or a file with one of the extensions. It follows links.
func (l *loader) loadEntry(path, real string, mode fs.FileMode) error {
	if mode&fs.ModeSymlink != 0 {
		real = realPath(path)
		mode = 0 // A broken link counts as a file that cannot be read.
		if target, err := os.Stat(path); err == nil {
			mode = target.Mode()
		}
	}

	switch {
	case mode.IsDir():
		return l.loadFolder(path, real)
	case mode.IsRegular() && slices.Contains(extensions, strings.ToLower(filepath.Ext(path))):
		return l.loadFile(path, real)
	}
	return nil
}
