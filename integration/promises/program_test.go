package promises

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/integration/harness"
)

// waitTimeout only guards against hangs.
const waitTimeout = 2 * time.Minute

// centuryMs keeps tokens and events from expiring in an archive.
const centuryMs = "3153600000000"

// program is the path of a build of yakt.
type program string

func programOf(t *testing.T, commit string) program { return program(harness.BinaryOf(t, commit)) }

// todaysProgram also lists the folders of the program. Go repeats a cached result unless something has changed that the test
// process itself has read.
func todaysProgram(t *testing.T) program {
	listSource.Do(func() { sourceTree(t, today, "cmd", "controller", "httpapi", "raftlog", "records", "wire") })
	return program(harness.Binary(t))
}

var listSource sync.Once

// try runs a command to its end and returns what it has printed.
func (p program) try(t *testing.T, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.Command(string(p), args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = harness.RunProcess(ctx, cmd)
	return out.String(), errs.String(), err
}

// run is try for a command that must succeed. It returns the standard output.
func (p program) run(t *testing.T, args ...string) string {
	t.Helper()
	stdout, stderr, err := p.try(t, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", filepath.Base(string(p)), strings.Join(args, " "), err, stdout, stderr)
	}
	return stdout
}

// launch starts a server and does not wait for it.
func (p program) launch(t *testing.T, args ...string) *harness.Process {
	cmd := exec.Command(string(p), append([]string{"server"}, args...)...)
	return harness.StartProcess(t, filepath.Base(string(p)), cmd)
}

// serve starts a node on a directory and a free port, and returns when it is ready.
func (p program) serve(t *testing.T, dir string, properties ...string) *harness.Yakt {
	t.Helper()
	return p.serveAt(t, harness.FreeAddr(t), dir, properties...)
}

func (p program) serveAt(t *testing.T, addr, dir string, properties ...string) *harness.Yakt {
	t.Helper()
	file := writeProperties(t, slices.Concat(properties, keepMetadata))
	return harness.Attach(t, p.launch(t, "-a", addr, "-d", dir, "--config", file), addr, dir)
}

// nowhere is the address of a node that nobody can reach. An archive must not lead a controller to a port of this machine, which
// another process may own by then. A name with an empty label fails without a query to a name server.
const nowhere = "node..invalid:9092"

// serveHidden is serve for a node that advertises nowhere, and has stored that. The commands of older releases cannot reach it.
func (p program) serveHidden(t *testing.T, dir string, properties ...string) *harness.Yakt {
	t.Helper()
	addr := harness.FreeAddr(t)
	file := writeProperties(t, slices.Concat(properties, keepMetadata, []string{
		"controller.listener.names=CONTROLLER", "listeners=CONTROLLER://" + addr, "advertised.listeners=CONTROLLER://" + nowhere,
	}))
	y := harness.Attach(t, p.launch(t, "-d", dir, "--config", file), addr, dir)
	harness.Eventually(t, waitTimeout, "the node has stored its address", func() error {
		if _, metadata := call(t, y, "GET", "/get_metadata", ""); strings.Contains(metadata, "127.0.0.1") {
			return errors.New(metadata)
		}
		return nil
	})
	return y
}

// keepMetadata keeps a node from changing its metadata by itself: sessions last long, and leaders stay where they are.
var keepMetadata = []string{"broker.session.timeout.ms=3600000", "auto.leader.rebalance.enable=false"}

func writeProperties(t *testing.T, lines []string) string {
	file := filepath.Join(t.TempDir(), "yakt.properties")
	must(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600))
	return file
}

// newDir returns the path of a directory that does not exist yet.
func newDir(t *testing.T) string { return filepath.Join(harness.TempDir(t), "dir") }

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return string(text)
}

// referencePage returns a page of a release's reference manual.
func referencePage(t *testing.T, commit, name string) string {
	return readFile(t, harness.KeptSourceOf(t, commit), "docs/reference", name)
}

// names is a set of things that users rely on.
type names map[string]bool

// keptIn fails the test for each name that another set lacks.
func (n names) keptIn(t *testing.T, other names, problem string) {
	t.Helper()
	if len(n) == 0 {
		t.Fatalf("found nothing to check for %q", problem)
	}
	for _, name := range slices.Sorted(maps.Keys(n)) {
		if !other[name] {
			t.Errorf("%s: %s", problem, name)
		}
	}
}

// sourceFiles returns the Go files that match a pattern, without tests and without hidden files, such as an editor's locks.
func sourceFiles(t *testing.T, pattern ...string) []string {
	files, err := filepath.Glob(filepath.Join(pattern...))
	must(t, err)
	return slices.DeleteFunc(files, func(file string) bool {
		return strings.HasSuffix(file, "_test.go") || strings.HasPrefix(filepath.Base(file), ".")
	})
}

// sourceTree returns the Go files in some folders of a module and below them, without tests.
func sourceTree(t *testing.T, root string, folders ...string) (files []string) {
	for _, folder := range folders {
		must(t, filepath.WalkDir(filepath.Join(root, folder), func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				files = append(files, sourceFiles(t, path, "*.go")...)
			}
			return err
		}))
	}
	return files
}

// matches returns the first group of each match of an expression in some files.
func matches(t *testing.T, expression string, files []string) names {
	found := names{}
	for _, file := range files {
		for _, match := range regexp.MustCompile(expression).FindAllStringSubmatch(readFile(t, file), -1) {
			found[match[1]] = true
		}
	}
	return found
}
