package main

// This file reads the tier of each test from the source. See package tier for the markers.

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// tierDir is the package of the markers. It is the only one that may skip a test.
const tierDir = "integration/harness/tier"

// The places of a test, besides the parts of the soak.
const (
	quick = "quick"
	gate  = "gate"
)

// A placedTest is a test function with the place in which it runs: quick, gate, or a part of the soak.
type placedTest struct{ dir, name, place string }

// list prints the tests of one place.
func list(module fs.FS, place string, out io.Writer) error {
	tests, err := readTests(module)
	if err != nil {
		return err
	}
	tests = slices.DeleteFunc(tests, func(t placedTest) bool { return t.place != place })
	if len(tests) == 0 {
		return fmt.Errorf("no test belongs to %s", place)
	}
	for _, t := range tests {
		fmt.Fprintf(out, "%s\t%s\n", t.dir, t.name)
	}
	return nil
}

// readTests returns the tests of `go test ./...`. It fails if a test could drop out of all tiers unnoticed.
func readTests(module fs.FS) ([]placedTest, error) {
	r := testReader{module: module, positions: token.NewFileSet()}
	err := fs.WalkDir(module, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || file == "." {
			return err
		}
		name := entry.Name()
		isIgnoredByGo := name == "testdata" || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_")
		switch {
		case entry.IsDir() && isIgnoredByGo:
			return fs.SkipDir
		case entry.IsDir(), isIgnoredByGo, path.Ext(name) != ".go":
			return nil
		default:
			return r.readFile(file)
		}
	})
	return r.tests, errors.Join(append(r.problems, err)...)
}

// testReader collects tests, and the violations of the rules for them.
type testReader struct {
	module    fs.FS
	positions *token.FileSet
	tests     []placedTest
	problems  []error
}

func (r *testReader) complain(at ast.Node, format string, args ...any) {
	r.problems = append(r.problems, fmt.Errorf("%s: %s", r.positions.Position(at.Pos()), fmt.Sprintf(format, args...)))
}

func (r *testReader) readFile(file string) error {
	text, err := fs.ReadFile(r.module, file)
	if err != nil || !strings.Contains(string(text), `"testing"`) {
		return err
	}
	tree, err := parser.ParseFile(r.positions, file, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}

	var markers []ast.Node // those that stand in the right place
	for _, declaration := range tree.Decls {
		function, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || !isTest(function) {
			continue
		}
		if !r.isBuiltOnLinux(file) {
			r.complain(function, "%s belongs to no tier, because `go test` does not build this file on Linux; "+
				"replace its build constraint with tier.Soak or tier.Lacks", function.Name)
		}
		place, marker := r.placeOf(function)
		markers = append(markers, marker)
		r.tests = append(r.tests, placedTest{path.Dir(file), function.Name.Name, place})
	}
	if path.Dir(file) != tierDir {
		r.checkCalls(tree, markers)
	}
	return nil
}

// isTest reports whether a function has the name and the parameter of a test, or of a fuzzer, whose checked-in inputs are a test.
func isTest(f *ast.FuncDecl) bool {
	name := f.Name.Name
	hasPrefix := strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")
	return hasPrefix && name != "TestMain" && f.Recv == nil && f.Type.Params.NumFields() == 1
}

// isBuiltOnLinux reports whether a file is part of its package's tests on the machines that run the gate and the soak.
func (r *testReader) isBuiltOnLinux(file string) bool {
	linux := build.Default
	linux.GOOS, linux.GOARCH, linux.CgoEnabled = "linux", "amd64", false
	linux.OpenFile = func(name string) (io.ReadCloser, error) { return r.module.Open(name) }
	matches, err := linux.MatchFile(path.Split(file))
	return err == nil && matches && strings.HasSuffix(file, "_test.go")
}

// placeOf returns the place that the first statement of a test names, and that call. A quick test has no marker.
func (r *testReader) placeOf(test *ast.FuncDecl) (place string, marker ast.Node) {
	if len(test.Body.List) == 0 {
		return quick, nil
	}
	statement, isExpression := test.Body.List[0].(*ast.ExprStmt)
	if !isExpression {
		return quick, nil
	}

	switch call, name := asCall(statement.X); name {
	case "tier.Gate":
		return gate, call
	case "tier.Soak":
		part := stringLiteral(call.Args[len(call.Args)-1])
		if part == "" || part == quick || part == gate {
			r.complain(call, "name a part of the soak in a string literal")
		}
		return part, call
	default:
		return quick, nil
	}
}

// checkCalls finds the calls that could keep a test from running in its tier.
func (r *testReader) checkCalls(tree *ast.File, markers []ast.Node) {
	ast.Inspect(tree, func(node ast.Node) bool {
		switch call, name := asCall(node); name {
		case "tier.Gate", "tier.Soak":
			if !slices.Contains(markers, node) {
				r.complain(call, "%s must be the first statement of a test function", name)
			}
		case "t.Skip", "t.Skipf", "t.SkipNow", "tb.Skip", "tb.Skipf", "tb.SkipNow", "f.Skip", "f.Skipf", "f.SkipNow":
			r.complain(call, "%s would let a test drop out unnoticed; use tier.Lacks", name)
		}
		return true
	})
}

// asCall returns a call such as t.Skip() or o.t.Skip(), and the last two names of its function. For another node, the name is empty.
func asCall(node ast.Node) (call *ast.CallExpr, name string) {
	call, isCall := node.(*ast.CallExpr)
	if !isCall {
		return nil, ""
	}
	function, isSelector := call.Fun.(*ast.SelectorExpr)
	if !isSelector {
		return nil, ""
	}
	switch owner := function.X.(type) {
	case *ast.Ident:
		return call, owner.Name + "." + function.Sel.Name
	case *ast.SelectorExpr:
		return call, owner.Sel.Name + "." + function.Sel.Name
	default:
		return nil, ""
	}
}

// stringLiteral returns the value of a string literal, and an empty string for any other expression.
func stringLiteral(expression ast.Expr) string {
	literal, isLiteral := expression.(*ast.BasicLit)
	if !isLiteral {
		return ""
	}
	value, _ := strconv.Unquote(literal.Value) // The value of a number is empty.
	return value
}
