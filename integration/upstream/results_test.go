package upstream

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// result is what the agent records about one test.
type result struct {
	Name        string // CLASS#METHOD, and #N for the Nth variant
	ID          string // JUnit's
	Skipped     bool
	Seconds     float64
	Controllers int    // how many have started and have seen an active controller
	Uncounted   string // why a pass says nothing about YAKt
	Notes       []string
	Problems    []problem
}

// problem is a failed assertion or an exception.
type problem struct {
	Place string // the lines of the test and of its helpers, such as 120>835; or "-"
	Text  string
}

// loadResults reads FILE.jsonl while JVMs append to it.
func loadResults(file string) (all []result, _ error) {
	text, err := os.ReadFile(file + ".jsonl")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	seen := map[string]bool{} // each JVM reports a disabled class
	for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
		var r result
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, fmt.Errorf("%s.jsonl: %w", file, err)
		}
		if !seen[r.ID] {
			all, seen[r.ID] = append(all, r), true
		}
	}
	return all, nil
}

func readResults(t *testing.T, file string) []result {
	t.Helper()
	all, err := loadResults(file)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func classOf(name string) string {
	class, _, _ := strings.Cut(name, "#")
	return class
}

func classesOf(names []string) (classes []string) {
	for _, name := range names {
		if class := classOf(name); !slices.Contains(classes, class) {
			classes = append(classes, class)
		}
	}
	return classes
}

var variant = regexp.MustCompile(`#\d+$`)

func methodOf(name string) string { return variant.ReplaceAllString(name, "") }

// related reports whether two names are equal, or one is the class or the method of the other.
func related(a, b string) bool {
	return strings.HasPrefix(a+"#", b+"#") || strings.HasPrefix(b+"#", a+"#")
}

// entries returns the lines of a list, without comments.
func entries(text string) (all []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimRight(line, "\n"); line != "" && line[0] != '#' {
			all = append(all, line)
		}
	}
	return all
}

// knownFailures is known.txt, by CLASS#METHOD.
type knownFailures map[string]*knownFailure

// knownFailure has the only problems that a test may have. Their texts are parts of the real ones.
type knownFailure struct {
	cause    string
	problems []problem
}

// notAboutYAKt is the heading in known.txt of tests that pass whatever YAKt does.
const notAboutYAKt = "not about YAKt"

func parseKnown(text string) (knownFailures, error) {
	known, cause := knownFailures{}, ""
	var last *knownFailure
	for _, line := range entries(text) {
		place, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch indented := line[0] == '\t'; {
		case line[0] == '[':
			cause, last = strings.Trim(line, "[]"), nil
		case indented && last != nil && text != "":
			last.problems = append(last.problems, problem{place, text})
		case !indented && cause != "" && text == "" && known[line] == nil:
			last = &knownFailure{cause: cause}
			known[line] = last
		default:
			return nil, fmt.Errorf("known.txt: %q is no [cause], no new test below one, and no place and text below a test", line)
		}
	}
	return known, nil
}

// goingOn returns the tests that continue after a failed assertion. One that needs a JVM in the
// controller would only wait for what cannot happen.
func (k knownFailures) goingOn() (tests []string) {
	for name, known := range k {
		if !strings.HasPrefix(known.cause, "needs the JVM") {
			tests = append(tests, name)
		}
	}
	return tests
}

// unexplained returns the problems of a result that are not known for its test.
func (k knownFailures) unexplained(r result) []problem {
	known := k[methodOf(r.Name)]
	return slices.DeleteFunc(slices.Clone(r.Problems), func(p problem) bool {
		return known != nil && slices.ContainsFunc(known.problems, func(way problem) bool {
			return way.Place == p.Place && strings.Contains(p.Text, way.Text)
		})
	})
}

// Two of the outcomes of a test.
const (
	passed     = "passed"
	unexpected = "FAILED"
)

// judge returns the outcome of a test, by which the summary counts it.
func (k knownFailures) judge(r result) string {
	known := k[methodOf(r.Name)]
	switch {
	case len(k.unexplained(r)) > 0:
		return unexpected
	case len(r.Problems) > 0:
		return "failed in its known way: " + known.cause
	case r.Skipped && slices.ContainsFunc(r.Notes, func(note string) bool { return strings.HasPrefix(note, "combined") }):
		return "skipped: combined nodes"
	case r.Skipped:
		return "skipped"
	case r.Uncounted != "":
		return "not counted: " + r.Uncounted
	case r.Controllers == 0:
		return "not counted: no controller"
	case known != nil && known.cause == notAboutYAKt:
		return "not counted: " + notAboutYAKt
	case slices.Contains(r.Notes, "plug-in replaced"):
		return passed + ", with a plug-in replaced"
	}
	return passed
}

func TestAKnownFailureMayFailOnlyInItsKnownWay(t *testing.T) {
	known, err := parseKnown("[wording]\nT#text\n\t7 but was: <Topic a\n[not about YAKt]\nT#files\n")
	if err != nil {
		t.Fatal(err)
	}
	text := problem{"7", "expected: <x> but was: <Topic a exists.>"}
	for _, test := range []struct {
		want string
		result
	}{
		{"failed in its known way: wording", result{Name: "T#text#2", Problems: []problem{text}}},
		{unexpected, result{Name: "T#other", Problems: []problem{text}}},
		{unexpected, result{Name: "T#text", Problems: []problem{{"8", text.Text}}}},
		{unexpected, result{Name: "T#text", Problems: []problem{{text.Place, "expected: <x> but was: <null>"}}}},
		{unexpected, result{Name: "T#text", Problems: []problem{text, {"9", "expected: <1> but was: <2>"}}}},
		{unexpected, result{Name: "T#files", Problems: []problem{text}}},
		{passed, result{Name: "T#other", Controllers: 1}},
		{"not counted: no controller", result{Name: "T#other"}},
		{"not counted: YAKt did not start", result{Name: "T#other", Controllers: 1, Uncounted: "YAKt did not start"}},
		{"not counted: not about YAKt", result{Name: "T#files", Controllers: 1}},
	} {
		if got := known.judge(test.result); got != test.want {
			t.Errorf("%+v: %s, want %s", test.result, got, test.want)
		}
	}
	for _, wrong := range []string{"T#a\n", "[c]\n\t1 text\n", "[c]\nT#a\n\t1\n", "[c]\nT#a\nT#a\n"} {
		if _, err := parseKnown(wrong); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}
