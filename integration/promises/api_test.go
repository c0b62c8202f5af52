package promises

import (
	"bytes"
	"encoding/json"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestReleasedGoAPIStillCompiles(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	todaysProgram(t) // Otherwise Go would cache the result.
	eachRelease(t, func(t *testing.T, commit string) {
		old := exportedAPI(t, listerOf(t, commit), "./...")
		want := leastIn(commit, map[string]int{released: 20, withHistory: 22, withDemotions: 24, withSuspensions: 25})
		if len(old.Packages) < want {
			t.Fatalf("found %d importable packages, want at least %d", len(old.Packages), want)
		}
		isRisks := func(p *types.Package) bool { return p.Path() == "yakt/httpapi/risks" }
		if isSince(commit, withSuspensions) && !slices.ContainsFunc(old.Packages, isRisks) {
			t.Errorf("the check leaves out the package httpapi/risks: %v", old.Packages)
		}
		for _, change := range breaks(old, exportedAPI(t, listerIn(today), "./...")) {
			t.Errorf("breaks programs written for commit %s: %s", commit, change)
		}
	})
}

func TestFirstRecordsAPIStillCompiles(t *testing.T) {
	tier.Soak(t, "releases")
	old := exportedAPI(t, listerOf(t, firstReleased), "./records")
	// The later release gave these names another meaning, and that one counts.
	replaced := []string{"./records.(*Voter).Endpoint", "./records.LatestMetadataVersion"}
	for _, change := range breaks(old, exportedAPI(t, listerIn(today), "./records")) {
		if name, _, _ := strings.Cut(change, ":"); !slices.Contains(replaced, name) {
			t.Errorf("breaks programs written for commit %s: %s", firstReleased, change)
		}
	}
}

func TestBreaksOfAnAPIAreFound(t *testing.T) {
	module := func(files map[string]string) *apidiff.Module {
		dir := t.TempDir()
		files["go.mod"] = "module yakt\n\ngo 1.26"
		for name, text := range files {
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
			must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		return exportedAPI(t, listerIn(dir), "./...")
	}
	old := module(map[string]string{
		"a/a.go":            "package a; const C = 1; func F() {}; func G() {}; type I interface{ M() }; type T int",
		"b/b.go":            "package b",
		"a/internal/c/c.go": "package c",
		"integration/d.go":  "package d",
		"cmd/e.go":          "package main; func main() {}",
	})
	changed := module(map[string]string{
		"a/a.go": "package a; const C = 2; func G(int) {}; type I interface{ M(); N() }; type T = U; type U int",
	})
	want := []string{
		"./a.C: value changed from 1 to 2", "./a.F: removed", "./a.G: changed from func() to func(int)",
		"./a.I.N: added", "package yakt/b: removed",
	}
	if found := breaks(old, changed); !slices.Equal(found, want) {
		t.Errorf("found %q\nwant %q", found, want)
	}
}

// breaks returns the changes that can keep an importing program from compiling, sorted.
func breaks(old, changed *apidiff.Module) []string {
	var found []string
	for _, change := range apidiff.ModuleChanges(old, changed).Changes {
		if !change.Compatible && !onlyRenamesInternalTypes(change.Message) {
			found = append(found, change.Message)
		}
	}
	slices.Sort(found)
	return found
}

// renamedInternalTypes has the former and the present name of each internal type that a released signature mentions. No
// other module can write such a name, so a new one breaks no program.
var renamedInternalTypes = strings.NewReplacer(
	"yakt/controller/internal/goals.Partition", "yakt/controller/image.PartitionKey",
	"yakt/controller/internal/bestlog.Contested", "yakt/controller/internal/bestlog.PendingElection",
)

// onlyRenamesInternalTypes reports whether a change of a signature consists of such renames and nothing else.
func onlyRenamesInternalTypes(message string) bool {
	_, signatures, _ := strings.Cut(message, ": changed from ")
	before, after, isChange := strings.Cut(signatures, " to ")
	return isChange && renamedInternalTypes.Replace(before) == after
}

// A lister returns a `go list` command for some source tree.
type lister func(args ...string) *exec.Cmd

func listerIn(dir string) lister {
	return func(args ...string) *exec.Cmd { return harness.Go(dir, append([]string{"list"}, args...)...) }
}

// listerOf compiles a commit as harness.BinaryOf does, so that the two share Go's build cache.
func listerOf(t *testing.T, commit string) lister {
	return func(args ...string) *exec.Cmd { return harness.GoIn(t, commit, "list", args...) }
}

// exportedAPI returns the packages that match a pattern and that other modules may import.
func exportedAPI(t *testing.T, list lister, pattern string) *apidiff.Module {
	t.Helper()
	var paths []string
	for _, p := range goList(t, list("-json=ImportPath,Name", pattern)) {
		path := p.ImportPath + "/"
		onlyForOwnTests := strings.HasPrefix(path, "yakt/integration/") && path != "yakt/integration/yakttest/"
		if p.Name != "main" && !strings.Contains(path, "/internal/") && !onlyForOwnTests {
			paths = append(paths, p.ImportPath)
		}
	}
	args := []string{"-json=ImportPath,Export", "-export", "-deps"}
	compiled := map[string]string{}
	for _, p := range goList(t, list(append(args, paths...)...)) {
		compiled[p.ImportPath] = p.Export
	}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(compiled[path])
	})
	module := &apidiff.Module{Path: "yakt"}
	for _, path := range paths {
		p, err := imports.Import(path)
		must(t, err)
		module.Packages = append(module.Packages, p)
	}
	return module
}

// listed is a package in the output of `go list`. Export is the file with its compiled API.
type listed struct{ ImportPath, Name, Export string }

func goList(t *testing.T, cmd *exec.Cmd) []listed {
	t.Helper()
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	must(t, err)
	var packages []listed
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		must(t, decoder.Decode(&p))
		packages = append(packages, p)
	}
	return packages
}
