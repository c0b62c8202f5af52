package integration

// This file keeps out code that exists only so that old programs compile: deprecated names, and methods that a type may lack.

import (
	"go/ast"
	"path"
	"slices"
	"strings"
	"testing"
)

func TestNoNameIsDeprecated(t *testing.T) {
	for _, s := range sources(t) {
		for _, group := range s.tree.Comments {
			if strings.Contains("\n"+group.Text(), "\nDeprecated:") {
				t.Errorf("%s deprecates a name; Go names are not promised, so delete it", s.at(group.Pos()))
			}
		}
	}
}

// foreignMethods has the optional methods of Go and of libraries, for which the program may test.
var foreignMethods = []string{"Cause", "Equal", "MarshalText", "SetWriteBuffer", "Temporary", "Timeout"}

// TestNoMethodIsOptional looks for each place at which the program tests whether a value implements one of its own interfaces.
// The compiler does not check such a contract, so a renamed method would silently turn off what depends on it.
func TestNoMethodIsOptional(t *testing.T) {
	var program []source
	interfaces := map[string]*ast.InterfaceType{} // by PACKAGE.NAME
	for _, s := range sources(t) {
		if s.test || slices.ContainsFunc(testCode, func(folder string) bool { return isWithin(s.dir, folder) }) {
			continue
		}
		program = append(program, s)
		for node := range ast.Preorder(s.tree) {
			if spec, ok := node.(*ast.TypeSpec); ok {
				interfaces[path.Base(s.dir)+"."+spec.Name.Name], _ = spec.Type.(*ast.InterfaceType)
			}
		}
	}

	for _, s := range program {
		for _, tested := range testedTypes(s.tree) {
			declared, _ := tested.(*ast.InterfaceType)
			switch tested := tested.(type) {
			case *ast.Ident:
				declared = interfaces[path.Base(s.dir)+"."+tested.Name]
			case *ast.SelectorExpr:
				declared = interfaces[tested.X.(*ast.Ident).Name+"."+tested.Sel.Name]
			}
			if declared != nil && slices.ContainsFunc(declared.Methods.List, isOwnMethod) {
				t.Errorf("%s tests for an optional method; require the method, or test for a concrete type", s.at(tested.Pos()))
			}
		}
	}
}

func isOwnMethod(field *ast.Field) bool {
	return len(field.Names) > 0 && !slices.Contains(foreignMethods, field.Names[0].Name)
}

// testedTypes returns the types in the cases of type switches, in assertions with two results, and in errors.As and errors.AsType.
func testedTypes(file *ast.File) (tested []ast.Expr) {
	variables := map[string]ast.Expr{} // the type of the latest var with each name
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.ValueSpec:
			variables[node.Names[0].Name] = node.Type
		case *ast.TypeSwitchStmt:
			for _, clause := range node.Body.List {
				tested = append(tested, clause.(*ast.CaseClause).List...)
			}
		case *ast.AssignStmt:
			if assertion, ok := node.Rhs[0].(*ast.TypeAssertExpr); ok && len(node.Lhs) == 2 {
				tested = append(tested, assertion.Type)
			}
		case *ast.IndexExpr:
			if isSelector(node.X, "errors", "AsType") {
				tested = append(tested, node.Index)
			}
		case *ast.CallExpr:
			if isSelector(node.Fun, "errors", "As") {
				tested = append(tested, pointedTo(node.Args[1], variables))
			}
		}
	}
	return tested
}

// pointedTo returns the type T of the expression new(T), or of &v after var v T. It returns nil for any other expression.
func pointedTo(pointer ast.Expr, variables map[string]ast.Expr) ast.Expr {
	switch pointer := pointer.(type) {
	case *ast.CallExpr:
		return pointer.Args[0]
	case *ast.UnaryExpr:
		if v, ok := pointer.X.(*ast.Ident); ok {
			return variables[v.Name]
		}
	}
	return nil
}

func isSelector(e ast.Expr, pkg, name string) bool {
	selector, ok := e.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	x, ok := selector.X.(*ast.Ident)
	return ok && x.Name == pkg && selector.Sel.Name == name
}
