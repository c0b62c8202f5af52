package upstream

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var (
	out        = flag.String("out", "", "keep the results in this `folder`, and continue the run that it has")
	jvms       = flag.Int("jvms", 4, "run the tests in this many JVMs at once")
	selection  = flag.String("tests", "controller", "the tests of Apache's to run: controller, quick, others, or a list of names")
	withApache = flag.Bool("apache", false, "run all selected tests with Apache's controller instead")
	dry        = flag.Bool("dry", false, "only count the tests")
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func TestSuite(t *testing.T) {
	tier.Soak(t, "upstream")
	if *jvms < 1 || *out != "" && !filepath.IsAbs(*out) {
		t.Fatal("-jvms must be 1 or more, and -out an absolute path")
	}
	folder := *out
	if folder == "" {
		folder = harness.TempDir(t)
	}
	s := newSuite(t, folder, *jvms)
	wanted := s.selected(t, *selection)
	if *dry {
		t.Logf("%d classes have %d tests", len(classesOf(wanted)), len(s.run(t, "dry", apachesController, wanted)))
		return
	}
	if *withApache {
		s.known = nil
		s.summarize(t, s.run(t, "apache", apachesController, wanted))
		return
	}

	results := s.runYAKt(t, harness.Binary(t), wanted)
	s.compareWithApache(t, results)
	s.summarize(t, results)
	quick := entries(read(t, "quick.txt"))
	for _, r := range results {
		outcome := s.known.judge(r)
		isQuick := slices.ContainsFunc(quick, func(name string) bool { return related(r.Name, name) })
		switch {
		case outcome == unexpected:
			s.report(t, r)
		case isQuick && !strings.HasPrefix(outcome, passed) && !r.Skipped:
			t.Errorf("%s is in quick.txt, but is %s", r.Name, outcome)
		case strings.HasPrefix(outcome, passed) && s.known[methodOf(r.Name)] != nil:
			t.Logf("%s has passed, although known.txt lists it", r.Name)
		}
	}
}

// selected returns the names of classes and tests that a value of -tests stands for.
func (s *suite) selected(t *testing.T, selection string) []string {
	listed := entries(read(t, "classes.txt"))
	switch selection {
	case "controller":
		return listed
	case "quick":
		return entries(read(t, "quick.txt"))
	case "others":
		return slices.DeleteFunc(s.clusterClasses(t), func(class string) bool { return slices.Contains(listed, class) })
	}
	return strings.Split(selection, ",")
}

// runYAKt repeats each unexpected failure once, because Apache's tests are flaky with any
// controller. The second result counts.
func (s *suite) runYAKt(t *testing.T, binary string, wanted []string) []result {
	results := s.run(t, "yakt", binary, wanted)
	var failed []string
	for _, r := range results {
		if problems := s.known.unexplained(r); len(problems) > 0 {
			t.Logf("repeating %s once, after %s %.300s", r.Name, problems[0].Place, problems[0].Text)
			failed = append(failed, r.Name)
		}
	}
	for _, again := range s.run(t, "again", binary, failed) {
		// A class that could not start has a result of its own, and its tests have none.
		results = slices.DeleteFunc(results, func(r result) bool {
			return r.ID == again.ID || strings.HasPrefix(again.ID, r.ID+"/")
		})
		results = append(results, again)
	}
	t.Logf("repeated tests: %d", len(failed))
	return results
}

// compareWithApache runs the tests that have failed with Apache's controller.
func (s *suite) compareWithApache(t *testing.T, results []result) {
	var failed []string
	for _, r := range results {
		if len(r.Problems) > 0 {
			failed = append(failed, r.Name)
		}
	}
	plain := *s
	plain.known = nil
	for _, r := range plain.run(t, "apache", apachesController, failed) {
		if len(r.Problems) > 0 {
			t.Logf("%s fails with Apache's controller too: %s %.300s", r.Name, r.Problems[0].Place, r.Problems[0].Text)
		}
	}
}

func (s *suite) summarize(t *testing.T, results []result) {
	counts, seconds := map[string]int{}, 0.0
	for _, r := range results {
		counts[s.known.judge(r)]++
		seconds += r.Seconds
	}
	summary := fmt.Sprintf("%d tests in %.0f s", len(results), seconds)
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		summary += fmt.Sprintf("\n%5d %s", counts[outcome], outcome)
	}
	t.Log(summary)
}

// report fails the test with the lines that known.txt lacks. Without -out it adds the details,
// which are about to be removed.
func (s *suite) report(t *testing.T, r result) {
	message := r.Name + " has failed twice:"
	for _, p := range s.known.unexplained(r) {
		message += fmt.Sprintf("\n\t%s %.1000s", p.Place, p.Text)
	}
	if details, err := os.ReadFile(filepath.Join(s.out, "again", r.Name+".txt")); err == nil && *out == "" {
		message += fmt.Sprintf("\n%.30000s", details)
	}
	t.Error(message)
}

func TestListsAgree(t *testing.T) {
	known, err := parseKnown(read(t, "known.txt"))
	if err != nil {
		t.Fatal(err)
	}
	classes, quick := entries(read(t, "classes.txt")), entries(read(t, "quick.txt"))
	for _, name := range quick {
		if !slices.Contains(classes, classOf(name)) {
			t.Errorf("classes.txt lacks the class of %s", name)
		}
	}
	for name, k := range known {
		if slices.Contains(quick, name) || len(k.problems) == 0 && k.cause != notAboutYAKt {
			t.Errorf("%s is in known.txt, so it needs the places where it fails, and must not be in quick.txt", name)
		}
	}
}
