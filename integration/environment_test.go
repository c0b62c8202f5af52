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
		for imported := range files[i].imports() {
			if dir, isOwn := strings.CutPrefix(imported, module+"/"); isOwn && !added[dir] {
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
