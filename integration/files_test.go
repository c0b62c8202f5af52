package integration

// This file finds the files that the project's rules apply to. Anything else in the folder, such as the settings of an
// editor or the data of a node, must not fail a test.

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

// projectFiles returns the files of the module, relative to it and with slashes. It leaves out test data.
func projectFiles(t *testing.T) []string { return projectFilesIn(t, "..") }

// projectFilesIn returns the files that git tracks. A source archive has no record of its files, so there they are all
// files below the known top-level entries, except those that tools leave behind.
func projectFilesIn(t *testing.T, root string) []string {
	t.Helper()
	tracked, isClone := trackedFiles(t, root)

	// Go repeats a cached result unless something has changed that the test itself has read. So a clone is walked too.
	var files []string
	visit := func(file string, entry fs.DirEntry, err error) error {
		isTop := path.Dir(file) == "."
		belongs := tracked[file]
		if !isClone {
			belongs = slices.Contains(topLevel, file) || !isTop && !isLeftByTool(path.Base(file))
		}

		switch {
		case file == ".":
			return err
		case belongs && entry.Name() != "testdata":
			if !entry.IsDir() {
				files = append(files, file)
			}
			return err
		case entry.IsDir():
			return fs.SkipDir
		case isClone && path.Ext(file) == ".go":
			t.Logf("%s is not checked until you add it to git", file)
		}
		return nil
	}
	if err := fs.WalkDir(os.DirFS(root), ".", visit); err != nil {
		t.Fatal(err)
	}
	return files
}

// trackedFiles returns the files that git tracks, and their folders. isClone is false if git cannot tell.
func trackedFiles(t *testing.T, root string) (tracked map[string]bool, isClone bool) {
	// Without this check, git would answer for a repository into which an archive has been unpacked.
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil {
		return nil, false
	}
	_, _ = os.Stat(filepath.Join(root, ".git", "index")) // This makes `git add` end the validity of a cached result.
	out, err := exec.Command("git", "-C", root, "ls-files", "-z").Output()
	if err != nil {
		t.Logf("git cannot list the tracked files: %v", err)
		return nil, false
	}

	tracked = map[string]bool{}
	for file := range strings.SplitSeq(string(out), "\x00") {
		for ; file != "" && file != "."; file = path.Dir(file) {
			tracked[file] = true
		}
	}
	return tracked, true
}

// isLeftByTool reports whether a name is hidden, or is that of a backup from an editor or a merge.
func isLeftByTool(name string) bool {
	isBackup := strings.HasSuffix(name, "~") || slices.Contains([]string{".bak", ".orig", ".rej"}, path.Ext(name))
	return isBackup || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "#")
}

// readProjectFile returns the content of one of the projectFiles.
func readProjectFile(t *testing.T, file string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", file))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestUntrackedFilesAreNoPartOfTheProject(t *testing.T) {
	root := t.TempDir()
	create := func(files ...string) {
		for _, file := range files {
			if err := os.MkdirAll(filepath.Join(root, path.Dir(file)), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(root, file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	expect := func(where string, want ...string) {
		if got := projectFilesIn(t, root); !slices.Equal(got, want) {
			t.Errorf("%s has the files %q, want %q", where, got, want)
		}
	}

	create(".ci/run", "README.md", "wire/a.go", "wire/testdata/b.go")
	create(".idea/c.md", "yakt", "yakt-data/d.go", "notes.md", "wire/a.go~", "wire/.#a.go", "wire/.cache/e.go")
	expect("an archive", ".ci/run", "README.md", "wire/a.go")

	if _, err := exec.LookPath("git"); err != nil {
		tier.Lacks(t, tier.Program, "git")
	}
	create("docs/draft.md", "new/f.go")
	for _, args := range [][]string{{"init"}, {"add", "--force", "README.md", "new", "wire/a.go", "wire/testdata"}} {
		cmd := exec.Command("git", args...)
		cmd.Dir = root
		cmd.Env = []string{} // In a hook, git's variables would name the project's own repository.
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args[0], err, out)
		}
	}
	expect("a clone", "README.md", "new/f.go", "wire/a.go")
}
