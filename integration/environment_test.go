package integration

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/testenv"
)

const testenvDir = "integration/harness/testenv"

// usesOfEnvironment are texts in code that reads the environment, passes it to a process, or imports a library that reads it.
var usesOfEnvironment = []string{
	"os.Getenv(", "os.LookupEnv(", "os.Environ(", "os.ExpandEnv(", `"os/exec"`,
	`"net/http"`, `"github.com/alecthomas/kong"`, `"pgregory.net/rapid"`,
}

// TestTestsIgnoreTheCallersSettings prevents a test that fails in somebody's shell, or changes the cluster in their YAKT_SERVER.
func TestTestsIgnoreTheCallersSettings(t *testing.T) {
	production, tests := map[string][]source{}, map[string][]source{}
	depends := map[string]bool{}
	for _, s := range sources(t) {
		depends[s.file] = slices.ContainsFunc(usesOfEnvironment, func(use string) bool { return bytes.Contains(s.text, []byte(use)) })
		if s.test {
			tests[s.dir] = append(tests[s.dir], s)
		} else {
			production[s.dir] = append(production[s.dir], s)
		}
	}

	for dir := range tests {
		linked := withImports(slices.Concat(tests[dir], production[dir]), production)
		isIsolated := slices.ContainsFunc(linked, func(s source) bool { return s.dir == testenvDir })
		reader := slices.IndexFunc(linked, func(s source) bool { return depends[s.file] })
		if reader >= 0 && !isIsolated {
			t.Errorf("%s depends on the environment through %s; add this to one of its tests: import _ %q",
				dir, linked[reader].file, module+"/"+testenvDir)
		}
	}
}

// withImports adds the files of this module's packages that some files import, directly or not.
func withImports(files []source, packages map[string][]source) []source {
	added := map[string]bool{}
	for i := 0; i < len(files); i++ {
		for _, dir := range files[i].ownImports() {
			if !added[dir] {
				added[dir] = true
				files = append(files, packages[dir]...)
			}
		}
	}
	return files
}

// variableName matches the ways in which the program names a variable that it reads.
var variableName = regexp.MustCompile(`(?:[eE]nv[(\[:]|Variable(?:\(| += )|environ, )"([A-Z_][A-Z0-9_]+)["=]`)

func TestEachVariableOfTheProgramIsRemovedForTests(t *testing.T) {
	neededByTools := []string{"PATH", "HOME", "USERPROFILE", "USER", "USERNAME", "JAVA_HOME"}
	found := 0
	for _, s := range sources(t) {
		if s.test || strings.HasPrefix(s.dir, "integration") {
			continue
		}
		for _, match := range variableName.FindAllSubmatch(s.text, -1) {
			found++
			if name := string(match[1]); !testenv.Removes(name) && !slices.Contains(neededByTools, name) {
				t.Errorf("%s reads %s; add it to the settings in %s", s.file, name, testenvDir)
			}
		}
	}
	if found < 20 {
		t.Errorf("found only %d variables", found)
	}
}

// variablesOfTests are all that tests may read, apart from the program's own settings. Choose tests by a tier, and their variants by
// -run, instead of adding one.
var variablesOfTests = []string{
	// For people.
	"YAKT_TIER", "YAKT_SEED", "YAKT_BINARY", "YAKT_REQUIRE_APACHE", "YAKT_TEST_RACE",
	// Test data and programs from outside the repository.
	"YAKT_AUTHORIZER_VECTORS", "YAKT_BALANCE_CLUSTERS", "YAKT_KAFKA_CACHE", "YAKT_RELEASE", "YAKT_STRIMZI", "YAKT_STRIMZI_JDK",
	// From a test to the processes that it starts.
	"YAKT_TEST_CHILD", "YAKT_TEST_OVERLAY", "YAKT_MUTANT", "YAKT_MUTANTS_REACHED", "TEST_WALL_CLOCK",
}

func TestTestsReadOnlyTheKnownVariables(t *testing.T) {
	name := regexp.MustCompile(`\b(YAKT|TEST)_[A-Z0-9_]+`)
	for _, s := range sources(t) {
		if component, _ := componentOf(layers, s.dir); !s.test && !slices.Contains(testCode, component) {
			continue
		}
		for _, variable := range name.FindAllString(string(s.text), -1) {
			if !slices.Contains(variablesOfTests, variable) && !testenv.Removes(variable) {
				t.Errorf("%s names %s, which is not among variablesOfTests", s.file, variable)
			}
		}
	}
}
