// Package integration checks the source code against the project's rules. The folders below it test
// the built program from outside.
//
//	top-level folders          TestTopLevelHoldsOnlyWhatIsKnown
//	layers and pure functions  layers_test.go
//	no sleep in real time      TestOnlyVirtualTimeIsSlept
//	comments, length of files  TestPackagesAndExportedNamesAreExplained, TestFilesAreReadable
//	numbers of the own RPCs    rpckinds_test.go
//	the tests' variables       environment_test.go
//	links between documents    links_test.go
//	licenses of dependencies   licenses_test.go
//	the time of a build        generics_test.go
//
// These rules apply only to the files that git tracks; see files_test.go.
package integration

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "yakt"

// source is one parsed Go file. dir and file are relative to the module, with slashes.
type source struct {
	dir, file string
	test      bool
	text      []byte
	fset      *token.FileSet
	tree      *ast.File
}

// at returns a position as file:line, for messages.
func (s source) at(pos token.Pos) string {
	return s.file + ":" + strconv.Itoa(s.fset.Position(pos).Line)
}

// imports maps the path of each import to its name in the file.
func (s source) imports() map[string]string {
	all := map[string]string{}
	for _, spec := range s.tree.Imports {
		p, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			panic(err) // impossible after parsing
		}
		name := path.Base(p)
		if strings.HasPrefix(name, "v") && strings.Trim(name[1:], "0123456789") == "" {
			name = path.Base(path.Dir(p))
		}
		if spec.Name != nil {
			name = spec.Name.Name
		}
		all[p] = name
	}
	return all
}

// parsed has the result of parseSources, which takes two seconds, for all tests. They do not run in parallel.
var parsed []source

// sources returns every Go file of the module except test data. The caller must not change them.
func sources(t *testing.T) []source {
	t.Helper()
	if parsed == nil {
		parsed = parseSources(t)
	}
	return parsed
}

func parseSources(t *testing.T) []source {
	t.Helper()
	var all []source
	for _, file := range projectFiles(t) {
		if !strings.HasSuffix(file, ".go") {
			continue
		}
		s := source{file: file, dir: path.Dir(file), text: readProjectFile(t, file), fset: token.NewFileSet()}
		s.test = strings.HasSuffix(file, "_test.go")
		var err error
		if s.tree, err = parser.ParseFile(s.fset, file, s.text, parser.ParseComments); err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	if len(all) < 50 {
		t.Fatalf("found only %d Go files", len(all))
	}
	return all
}

// topLevel lists the files and folders at the top of the module.
var topLevel = []string{
	"cmd", "controller", "docs", "httpapi", "integration", "raftlog", "records", "wire",
	"CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "README.md", "SECURITY.md", "go.mod", "go.sum", ".ci", ".gitignore",
	"Dockerfile", ".dockerignore", "compose.yaml", ".goreleaser.yaml", "Makefile", ".github",
}

func TestTopLevelHoldsOnlyWhatIsKnown(t *testing.T) {
	for _, file := range projectFiles(t) {
		if top, _, _ := strings.Cut(file, "/"); !slices.Contains(topLevel, top) {
			t.Errorf("%s is new at the top level; move %s into a package, or add it to topLevel", top, file)
		}
	}
}

// TestOnlyVirtualTimeIsSlept forbids time.Sleep outside testing/synctest. A test that sleeps in
// real time is slow on one machine and fails on another. Virtual time is exact and costs nothing.
func TestOnlyVirtualTimeIsSlept(t *testing.T) {
	for _, s := range sources(t) {
		imports := s.imports()
		_, virtual := imports["testing/synctest"]
		if virtual && s.test || imports["time"] == "" {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			call, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if x, ok := call.X.(*ast.Ident); ok && x.Name == imports["time"] && call.Sel.Name == "Sleep" {
				t.Errorf("%s sleeps in real time; wait for the event itself", s.at(n.Pos()))
			}
			return true
		})
	}
}

func TestPackagesAndExportedNamesAreExplained(t *testing.T) {
	explained := map[string]bool{}
	for _, s := range sources(t) {
		explained[s.dir] = explained[s.dir] || s.tree.Doc != nil
		if s.test || s.tree.Name.Name == "main" {
			continue
		}
		for _, declaration := range s.tree.Decls {
			switch d := declaration.(type) {
			case *ast.FuncDecl:
				if d.Name.IsExported() && d.Doc == nil && needsComment(d) {
					t.Errorf("%s: %s has no comment", s.at(d.Pos()), d.Name.Name)
				}
			case *ast.GenDecl:
				if d.Doc != nil {
					continue // one comment may describe a group
				}
				for _, spec := range d.Specs {
					if name := unexplained(spec); name != "" {
						t.Errorf("%s: %s has no comment", s.at(spec.Pos()), name)
					}
				}
			}
		}
	}
	for dir, ok := range explained {
		if !ok {
			t.Errorf("the package %s has no comment", dir)
		}
	}
}

// needsComment reports whether a function needs a comment: it is no method, or its type is
// exported. Error, String and Unwrap need none.
func needsComment(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return true
	}
	if slices.Contains([]string{"Error", "String", "Unwrap"}, d.Name.Name) {
		return false
	}
	exported := false
	ast.Inspect(d.Recv.List[0].Type, func(n ast.Node) bool {
		if x, ok := n.(*ast.Ident); ok && !exported {
			exported = x.IsExported()
			return false
		}
		return true
	})
	return exported
}

// unexplained returns the first exported name of a declaration that has no comment.
func unexplained(spec ast.Spec) string {
	switch s := spec.(type) {
	case *ast.TypeSpec:
		if s.Name.IsExported() && s.Doc == nil && s.Comment == nil {
			return s.Name.Name
		}
	case *ast.ValueSpec:
		for _, name := range s.Names {
			if name.IsExported() && s.Doc == nil && s.Comment == nil {
				return name.Name
			}
		}
	}
	return ""
}
