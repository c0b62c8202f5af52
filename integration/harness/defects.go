package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Defect is a deliberate mistake in one source file of the module. A test that must notice mistakes
// proves it by building with a defect and expecting a failure. The sources themselves stay correct.
type Defect struct {
	Name string
	File string // relative to the module, with slashes
	Old  string // occurs exactly once in File
	New  string
}

// PublishBeforeCommit makes the active controller publish each image when it proposes the batch.
var PublishBeforeCommit = Defect{
	Name: "publish-before-commit",
	File: "controller/internal/writer/commit.go",
	Old:  "c.proposals = append(c.proposals, p)\n",
	New:  "c.proposals = append(c.proposals, p)\nc.published.Store(p.result)\n",
}

// Overlay writes the changed source file into dir. It returns the path of a description that
// `go build -overlay` and `go test -overlay` read. It fails if Old does not occur exactly once, so
// that a defect cannot disappear when the source changes.
func (d Defect) Overlay(dir string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	original := filepath.Join(root, filepath.FromSlash(d.File))
	text, err := os.ReadFile(original)
	if err != nil {
		return "", err
	}
	if n := strings.Count(string(text), d.Old); n != 1 {
		return "", fmt.Errorf("defect %s: %s contains %q %d times, not once; adapt the defect to the source",
			d.Name, d.File, d.Old, n)
	}
	changed := filepath.Join(dir, d.Name+".go")
	if err := os.WriteFile(changed, []byte(strings.Replace(string(text), d.Old, d.New, 1)), 0o600); err != nil {
		return "", err
	}
	description, err := json.Marshal(map[string]map[string]string{"Replace": {original: changed}})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, d.Name+".json")
	return overlay, os.WriteFile(overlay, description, 0o600)
}

// Breaks builds the seeded model in the test's package with the defect. One of its seeds must break the property.
func (d Defect) Breaks(t *testing.T, property, test string, seeds int) {
	t.Helper()
	files, _ := filepath.Glob("[^.]*.go")                                                         // An editor's lock is a hidden file with such a name.
	files = slices.DeleteFunc(files, func(name string) bool { return name == "defects_test.go" }) // its imports are large
	overlay, err := d.Overlay(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	out, _ := exec.Command("go", slices.Concat([]string{"test", "-vet=off", "-overlay", overlay, "-run", "^" + test + "$"},
		files, []string{"-seeds", fmt.Sprint(seeds), "-find", property})...).CombinedOutput()
	found := regexp.MustCompile(`seed \d+: ` + property + ` is broken.*`).Find(out)
	if found == nil {
		t.Fatalf("no seed breaks %s:\n%s", property, out)
	}
	t.Logf("%s", found)
}
