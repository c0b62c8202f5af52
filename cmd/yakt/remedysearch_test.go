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

// buildsAdvice matches the signature of a function that contributes to a remedy.
var buildsAdvice = regexp.MustCompile(`\bremedy\b|^howTo|Hint |Commands? `)

// adviceSource has the declarations of package health from which remedies are made.
type adviceSource struct {
	// parts has the constants and functions by name. For an action, it has the row with the action's sentence.
	parts map[string][]ast.Node
	// checks has the statements that raise each check, or its row if it is in a table, by the name of its definition.
	checks map[string][]ast.Node
	// codes has the code of each definition, by its name.
	codes map[string]string
}

// checksWithCommands returns the codes of all checks, each with whether its remedy can print a command.
func checksWithCommands(t *testing.T) map[string]bool {
	files, err := filepath.Glob(healthSource + "/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no source: %v", healthSource, err)
	}

	source := adviceSource{parts: map[string][]ast.Node{}, checks: map[string][]ast.Node{}, codes: map[string]string{}}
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
	for name, code := range source.codes {
		found[code] = source.printsCommand(source.checks[name], map[string]bool{})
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
				if literal, isLiteral := value.(*ast.CompositeLit); isLiteral && types.ExprString(literal.Type) == "definition" {
					s.codes[node.Names[i].Name], _ = textOf(literal.Elts[0].(*ast.KeyValueExpr).Value)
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
			if call, isCall := node.(*ast.CallExpr); isCall && definitionAtStart(call.Args) != "" {
				name := definitionAtStart(call.Args)
				s.checks[name] = append(s.checks[name], statements...)
				statements = nil
			}
		}
	}
}

// addRow adds a row of a table of checks, or of the table of sentences.
func (s adviceSource) addRow(row *ast.CompositeLit) {
	if name := definitionAtStart(row.Elts); name != "" {
		s.checks[name] = append(s.checks[name], row)
	} else if action, isName := row.Elts[0].(*ast.Ident); isName && action.IsExported() {
		s.parts[action.Name] = append(s.parts[action.Name], row.Elts[1])
	}
}

// definitionAtStart returns the name of the check's definition that is the first of several arguments or fields, or "".
func definitionAtStart(list []ast.Expr) string {
	if len(list) < 2 {
		return ""
	}
	name, _, _ := strings.Cut(types.ExprString(list[0]), ".exceptIf(")
	if !strings.HasSuffix(name, "Check") {
		return ""
	}
	return name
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
