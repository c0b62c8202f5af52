package main

// This file finds the health checks whose remedies can print a command. It reads their source, so it also finds a check
// that no test raises. It does not follow values at run time, such as the steps that the scan of the partitions collects.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const healthSource = "../../httpapi/health"

var (
	checkCode = regexp.MustCompile(`^[A-Z]+(_[A-Z]+)+$`)
	// buildsAdvice matches the signature of a function that contributes to a remedy.
	buildsAdvice = regexp.MustCompile(`\bremedy\b|^howTo|Hint |Commands? `)
)

// adviceSource has the declarations of package health from which remedies are made.
type adviceSource struct {
	// parts has the constants and functions by name. For an action, it has the row with the action's sentence.
	parts map[string][]ast.Node
	// checks has the statements that raise each code, or its row if it is in a table.
	checks map[string][]ast.Node
}

// checksWithCommands returns the codes of all checks, each with whether its remedy can print a command.
func checksWithCommands(t *testing.T) map[string]bool {
	files, err := filepath.Glob(healthSource + "/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no source: %v", healthSource, err)
	}

	source := adviceSource{parts: map[string][]ast.Node{}, checks: map[string][]ast.Node{}}
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			source.add(declaration)
		}
	}

	found := map[string]bool{}
	for code, nodes := range source.checks {
		if constant := source.parts[code]; constant != nil {
			code, _ = textOf(constant[0].(ast.Expr))
		}
		found[code] = source.printsCommand(nodes, map[string]bool{})
	}
	return found
}

func (s adviceSource) add(declaration ast.Decl) {
	for node := range ast.Preorder(declaration) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			s.addFunction(node)
		case *ast.ValueSpec:
			for i, value := range node.Values {
				if _, isText := textOf(value); isText {
					s.parts[node.Names[i].Name] = append(s.parts[node.Names[i].Name], value)
				}
			}
		case *ast.CompositeLit:
			if node.Type == nil && len(node.Elts) > 1 {
				s.addRow(node)
			}
		}
	}
}

// addFunction adds a function as a part, or as the checks that it raises. A check has the statements since the previous one.
func (s adviceSource) addFunction(function *ast.FuncDecl) {
	signature := function.Name.Name + " " + types.ExprString(function.Type)
	if function.Recv != nil {
		signature += " " + types.ExprString(function.Recv.List[0].Type)
	}
	if buildsAdvice.MatchString(signature) {
		s.parts[function.Name.Name] = append(s.parts[function.Name.Name], function.Body)
	}

	var statements []ast.Node
	for _, statement := range function.Body.List {
		statements = append(statements, statement)
		for node := range ast.Preorder(statement) {
			if call, isCall := node.(*ast.CallExpr); isCall && codeAtStart(call.Args) != "" {
				code := codeAtStart(call.Args)
				s.checks[code] = append(s.checks[code], statements...)
				statements = nil
			}
		}
	}
}

// addRow adds a row of a table of checks, or of the table of sentences.
func (s adviceSource) addRow(row *ast.CompositeLit) {
	if code := codeAtStart(row.Elts); code != "" {
		s.checks[code] = append(s.checks[code], row)
	} else if action, isName := row.Elts[0].(*ast.Ident); isName && action.IsExported() {
		s.parts[action.Name] = append(s.parts[action.Name], row.Elts[1])
	}
}

// codeAtStart returns the code of a check that is the first of several arguments or fields, or the name of its constant,
// or "".
func codeAtStart(list []ast.Expr) string {
	if len(list) < 2 {
		return ""
	}
	first := list[0]
	if field, isNamed := first.(*ast.KeyValueExpr); isNamed {
		first = field.Value
	}
	if name, isName := first.(*ast.Ident); isName && strings.HasSuffix(name.Name, "Code") {
		return name.Name
	}
	if text, _ := textOf(first); checkCode.MatchString(text) {
		return text
	}
	return ""
}

// printsCommand reports whether some nodes have a command, or use a part that has one.
func (s adviceSource) printsCommand(nodes []ast.Node, seen map[string]bool) bool {
	return slices.ContainsFunc(nodes, func(root ast.Node) bool {
		for node := range ast.Preorder(root) {
			expression, _ := node.(ast.Expr)
			text, _ := textOf(expression)
			if _, isBuilt := builtCommand(expression); isBuilt || strings.Contains(text, "`yakt ") {
				return true
			}

			if name, isName := node.(*ast.Ident); isName && !seen[name.Name] {
				seen[name.Name] = true
				if s.printsCommand(s.parts[name.Name], seen) {
					return true
				}
			}
		}
		return false
	})
}
