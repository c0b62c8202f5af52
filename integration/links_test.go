package integration

import (
	"go/ast"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// document is one Markdown file of the repository.
type document struct {
	file  string // relative to the module, with slashes
	lines []string
}

// documents reads every Markdown file except test data.
func documents(t *testing.T) []document {
	t.Helper()
	var all []document
	for _, file := range projectFiles(t) {
		if strings.HasSuffix(file, ".md") {
			all = append(all, document{file, strings.Split(string(readProjectFile(t, file)), "\n")})
		}
	}
	return all
}

var (
	link         = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingPunct = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	// namedAnchor keeps the links to a section working after its heading has changed.
	namedAnchor = regexp.MustCompile(`<a id="([\w-]+)"></a>`)
)

// anchors returns the link targets of the page: its headings, as GitHub names them, and its named anchors.
func (d document) anchors() map[string]bool {
	names := map[string]bool{}
	fenced := false
	for _, line := range d.lines {
		if strings.HasPrefix(line, "```") {
			fenced = !fenced
		}
		if heading := strings.TrimLeft(line, "#"); !fenced && heading != line {
			plain := headingPunct.ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), "")
			names[strings.ReplaceAll(plain, " ", "-")] = true
		}
		for _, match := range namedAnchor.FindAllStringSubmatch(line, -1) {
			names[match[1]] = true
		}
	}
	return names
}

// exists reports whether the repository has a file or folder.
func exists(name string) bool {
	_, err := os.Stat(path.Join("..", name))
	return err == nil
}

func TestLinksBetweenDocumentsWork(t *testing.T) {
	all := documents(t)
	anchors := map[string]map[string]bool{}
	for _, d := range all {
		anchors[d.file] = d.anchors()
	}
	for _, d := range all {
		for i, line := range d.lines {
			for _, match := range link.FindAllStringSubmatch(line, -1) {
				target, anchor, _ := strings.Cut(match[1], "#")
				if strings.Contains(target, "://") {
					continue
				}
				file := d.file
				if target != "" {
					file = path.Join(path.Dir(d.file), target)
				}
				if !exists(file) {
					t.Errorf("%s:%d: %s does not exist", d.file, i+1, file)
				} else if anchor != "" && !anchors[file][anchor] {
					t.Errorf("%s:%d: %s has no heading for #%s", d.file, i+1, file, anchor)
				}
			}
		}
	}
}

var (
	codeInText = regexp.MustCompile("`([^`]+)`")
	sourceFile = regexp.MustCompile(`^\.?[a-z][a-z0-9_./-]*/[a-z0-9_-]+\.(go|md)$`)
	testName   = regexp.MustCompile(`^Test[A-Z]\w*$`)
	docsPath   = regexp.MustCompile(`docs/[\w/.-]*\w(#[\w-]+)?`)
)

// functions returns the names of all functions in the repository.
func functions(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	for _, s := range sources(t) {
		for _, declaration := range s.tree.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok {
				names[f.Name.Name] = true
			}
		}
	}
	return names
}

// TestCINamesExistingTests matters because `go test` accepts unknown names after -run and -skip.
func TestCINamesExistingTests(t *testing.T) {
	script := slices.Concat(readProjectFile(t, ".ci/run"), readProjectFile(t, ".ci/soak"))
	tests := functions(t)
	names := regexp.MustCompile(`\bTest[A-Z]\w*`).FindAllString(string(script), -1)
	if len(names) == 0 {
		t.Error("the scripts name no test")
	}
	for _, name := range names {
		if !tests[name] {
			t.Errorf("a script in .ci names %s, which does not exist", name)
		}
	}
}

// TestDocumentsNameExistingCode checks the files and the tests that documents name in code spans.
func TestDocumentsNameExistingCode(t *testing.T) {
	tests := functions(t)
	for _, d := range documents(t) {
		for i, line := range d.lines {
			for _, match := range codeInText.FindAllStringSubmatch(line, -1) {
				name := match[1]
				if testName.MatchString(name) && !tests[name] {
					t.Errorf("%s:%d: there is no test %s", d.file, i+1, name)
				}
				if sourceFile.MatchString(name) && !exists(name) {
					t.Errorf("%s:%d: there is no file %s", d.file, i+1, name)
				}
			}
		}
	}
}

// TestCommentsNameExistingDocuments checks the references to pages of the manual, and to their sections.
func TestCommentsNameExistingDocuments(t *testing.T) {
	for _, s := range sources(t) {
		for _, group := range s.tree.Comments {
			for _, reference := range docsPath.FindAllString(group.Text(), -1) {
				file, _, _ := strings.Cut(reference, "#")
				if !exists(file) || len(deadPointers(reference)) > 0 {
					t.Errorf("%s: %s does not exist", s.at(group.Pos()), reference)
				}
			}
		}
	}
}
