package main

// This file builds the test binaries, and runs one test at a time, with or without a mutant.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

type outcome string

const (
	caught    outcome = "caught"
	survived  outcome = "SURVIVED"
	undecided outcome = "undecided" // only with -budget
)

// A test hangs if it takes hangFactor times as long as without the mutant, plus hangMargin.
const hangFactor = 5

var hangMargin = 10 * time.Second

// unmutatedLimit is the timeout of a test without a mutant, as in `go test`.
const unmutatedLimit = 10 * time.Minute

// gateTier makes the tests of the soak skip themselves, whatever the caller has set. A bug that only they catch could be merged.
const gateTier = "YAKT_TIER=gate"

var (
	errHang    = errors.New("the test hangs")
	errSkipped = errors.New("the test is skipped")
)

type runner struct {
	options
	root, scratch string
	out           io.Writer

	mu     sync.Mutex
	suites map[string]func() (*suite, error) // by package; each is prepared when a mutant first needs it
}

// A suite is the test binary of a package, and its tests that pass without a mutant, quickest first.
type suite struct {
	dir, binary string
	tests       []*test
}

// A test is what a run without a mutant has shown.
type test struct {
	Name    string
	Took    time.Duration
	Reaches []int // the mutants that would have made a difference
	Failure string
}

func newRunner(root string, overlay map[string]string, o options, out io.Writer) (*runner, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	scratch, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return nil, err
	}
	r := &runner{options: o, root: root, scratch: scratch, out: out, suites: map[string]func() (*suite, error){}}

	replacements := map[string]string{}
	for file, text := range overlay {
		replacement := r.scratchFile(file)
		replacements[filepath.Join(root, file)] = replacement
		if err := os.WriteFile(replacement, []byte(text), 0o644); err != nil {
			return nil, err
		}
	}
	return r, writeJSON(r.scratchFile("overlay.json"), map[string]any{"Replace": replacements})
}

func (r *runner) scratchFile(name string) string {
	return filepath.Join(r.scratch, strings.ReplaceAll(name, "/", "-"))
}

// try runs the tests that reach a mutant until one fails. The evidence names that test, so that a flaky one can be noticed.
func (r *runner) try(m mutant) (_ outcome, evidence string, _ error) {
	passed, leftOut := 0, 0
	for _, dir := range m.packages {
		s, err := r.suite(dir)
		if err != nil {
			return "", "", err
		}
		var spent time.Duration
		for _, t := range s.tests {
			if !slices.Contains(t.Reaches, m.id) {
				continue
			}
			spent += t.Took
			if r.budget > 0 && spent > r.budget {
				leftOut++
				continue
			}
			var failure *exec.ExitError
			switch err := r.runMutated(s, t, m); {
			case errors.Is(err, errHang):
				return caught, dir + "." + t.Name + " hangs", nil
			case errors.As(err, &failure):
				return caught, dir + "." + t.Name + " fails", nil
			case err != nil && !errors.Is(err, errSkipped):
				return "", "", err
			}
			passed++
		}
	}
	switch {
	case leftOut > 0:
		return undecided, fmt.Sprintf("%d tests pass, %d did not run", passed, leftOut), nil
	case passed == 0:
		return survived, "makes no difference in any test", nil
	}
	return survived, fmt.Sprintf("%d tests pass", passed), nil
}

// runMutated runs a test with a mutant. After a timeout it times the test without the mutant again,
// so that a machine which has become slower does not count as a hang.
func (r *runner) runMutated(s *suite, t *test, m mutant) error {
	unmutated := t.Took
	for {
		_, err := r.runTest(s, t.Name, hangFactor*unmutated+hangMargin, "YAKT_MUTANT="+strconv.Itoa(m.id))
		if !errors.Is(err, errHang) {
			return err
		}
		again, err := r.runTest(s, t.Name, unmutatedLimit)
		if err != nil {
			return nil // a flaky test proves nothing
		}
		if again < 2*unmutated+hangMargin/hangFactor {
			return errHang
		}
		unmutated = again
	}
}

// runTest runs a test in an empty directory with the package's testdata, because a mutant may write or remove the wrong files.
func (r *runner) runTest(s *suite, name string, limit time.Duration, env ...string) (time.Duration, error) {
	dir, err := os.MkdirTemp(r.scratch, "")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if err := os.Symlink(filepath.Join(r.root, s.dir, "testdata"), filepath.Join(dir, "testdata")); err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	// Its own timeout ends a test that hangs after this program was killed.
	cmd := exec.CommandContext(ctx, s.binary, "-test.v", "-test.failfast", "-test.run=^"+name+"$", "-test.timeout="+(2*limit).String())
	cmd.Dir = dir
	cmd.Env = slices.Concat(os.Environ(), env, []string{"TMPDIR=" + dir, gateTier})
	output, err := os.Create(dir + ".out") // With a pipe, Run would also wait for the children of a killed test.
	if err != nil {
		return 0, err
	}
	defer os.Remove(output.Name())
	defer output.Close()
	cmd.Stdout = output

	start := time.Now()
	err = cmd.Run()
	took := time.Since(start)
	switch {
	case err != nil && ctx.Err() != nil:
		return took, errHang
	case err != nil:
		return took, err
	}

	text, err := os.ReadFile(output.Name())
	if bytes.Contains(text, []byte("--- SKIP: "+name+" ")) {
		return took, errSkipped
	}
	return took, err
}

func (r *runner) suite(dir string) (*suite, error) {
	r.mu.Lock()
	if r.suites[dir] == nil {
		r.suites[dir] = sync.OnceValues(func() (*suite, error) { return r.prepare(dir) })
	}
	prepared := r.suites[dir]
	r.mu.Unlock()
	return prepared()
}

// prepare builds a package's tests, and runs each without a mutant.
func (r *runner) prepare(dir string) (*suite, error) {
	s := &suite{dir: dir, binary: r.scratchFile(dir + ".test")}
	build := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", r.scratchFile("overlay.json"), "-o", s.binary, "./"+dir)
	build.Dir = r.root
	if output, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building the tests of %s: %w\n%s", dir, err, output)
	}
	names, err := exec.Command(s.binary, "-test.list=^(Test|Fuzz|Example)").Output()
	if err != nil {
		return nil, fmt.Errorf("listing the tests of %s: %w", dir, err)
	}
	binary, err := os.ReadFile(s.binary)
	if err != nil {
		return nil, err
	}
	version := sha256.Sum256(binary)

	for name := range strings.FieldsSeq(string(names)) {
		if r.run.MatchString(name) {
			s.tests = append(s.tests, &test{Name: name})
		}
	}
	err = inParallel(r.parallel, s.tests, func(t *test) error {
		if r.cache == "" {
			return r.runUnmutated(s, t)
		}
		file := filepath.Join(r.cache, fmt.Sprintf("%x-%s.json", version[:8], t.Name))
		if text, err := os.ReadFile(file); err == nil {
			return json.Unmarshal(text, t)
		}
		if err := r.runUnmutated(s, t); err != nil {
			return err
		}
		return writeJSON(file, t)
	})
	for _, t := range s.tests {
		if t.Failure != "" {
			fmt.Fprintf(r.out, "%s.%s is left out, because it fails without a mutant: %s\n", dir, t.Name, t.Failure)
		}
	}
	slices.SortFunc(s.tests, func(a, b *test) int { return cmp.Compare(a.Took, b.Took) })
	return s, err
}

// runUnmutated fills in a test. One that fails reaches no mutant, because it would seem to catch them all.
// Neither does one that is skipped.
func (r *runner) runUnmutated(s *suite, t *test) error {
	file := r.scratchFile(s.dir + "." + t.Name)
	err := os.WriteFile(file, nil, 0o644)
	if err != nil {
		return err
	}
	t.Took, err = r.runTest(s, t.Name, unmutatedLimit, "YAKT_MUTANTS_REACHED="+file)
	if errors.Is(err, errSkipped) {
		return nil
	}
	if err != nil {
		t.Failure = err.Error()
		return nil
	}
	reached, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	for field := range strings.FieldsSeq(string(reached)) {
		id, err := strconv.Atoi(field)
		if err != nil {
			return err
		}
		t.Reaches = append(t.Reaches, id)
	}
	return nil
}

func writeJSON(file string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}
