package integration

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"
)

// checkedByTheNode has the configs for which TestEverySettingHasAnEffect, in cmd/internal/node, looks at the real values.
var checkedByTheNode = []string{"controller", "httpapi", "raftlog", "wire"}

// unsetConfigFields has the fields of the other configs that the program does not set, each with the reason.
var unsetConfigFields = map[string]string{
	"wire/sasl.MaxSession": "MaxSessions has the value for each mechanism",
}

// TestProgramSetsEachFieldOfAConfig follows the settings beyond the node, as from controller.Config to recovery.Config. A
// field that only tests set has no effect in the program.
func TestProgramSetsEachFieldOfAConfig(t *testing.T) {
	program := slices.DeleteFunc(slices.Clone(sources(t)), func(s source) bool {
		return s.test || strings.HasPrefix(s.dir, "integration")
	})

	unset := map[string]bool{}
	for _, s := range program {
		if s.dir == "records" || slices.Contains(checkedByTheNode, s.dir) { // records.Config is a metadata record.
			continue
		}
		for _, field := range exportedFieldsOfConfig(s) {
			unset[s.dir+"."+field] = true
		}
	}
	if len(unset) < 50 {
		t.Fatalf("found only %d fields of configs", len(unset))
	}
	for _, s := range program {
		for _, field := range configFieldsSetIn(s) {
			delete(unset, field)
		}
	}

	for _, field := range slices.Sorted(maps.Keys(unset)) {
		if unsetConfigFields[field] == "" {
			t.Errorf("the program never sets the Config field %s; set it, or give the reason in unsetConfigFields", field)
		}
	}
	for field := range unsetConfigFields {
		if !unset[field] {
			t.Errorf("%s is set or gone; remove it from unsetConfigFields", field)
		}
	}
}

// exportedFieldsOfConfig returns the fields of the struct Config, if a file declares one.
func exportedFieldsOfConfig(s source) (fields []string) {
	for node := range ast.Preorder(s.tree) {
		spec, isType := node.(*ast.TypeSpec)
		if !isType || spec.Name.Name != "Config" {
			continue
		}
		for _, field := range spec.Type.(*ast.StructType).Fields.List {
			for _, name := range field.Names {
				if name.IsExported() {
					fields = append(fields, name.Name)
				}
			}
		}
	}
	return fields
}

// configFieldsSetIn returns, as DIRECTORY.FIELD, the keys of a file's literals of other packages' configs. A file with
// such a literal may also assign a field later.
func configFieldsSetIn(s source) (fields []string) {
	dirOf := map[string]string{}
	for importPath, name := range s.imports() {
		dirOf[name] = strings.TrimPrefix(importPath, module+"/")
	}

	var dirs, assigned []string
	for node := range ast.Preorder(s.tree) {
		switch node := node.(type) {
		case *ast.AssignStmt:
			for _, target := range node.Lhs {
				if selector, isField := target.(*ast.SelectorExpr); isField {
					assigned = append(assigned, selector.Sel.Name)
				}
			}
		case *ast.CompositeLit:
			name, isConfig := strings.CutSuffix(types.ExprString(node.Type), ".Config")
			if !isConfig {
				continue
			}
			dirs = append(dirs, dirOf[name])
			for _, element := range node.Elts {
				if pair, isKeyed := element.(*ast.KeyValueExpr); isKeyed {
					fields = append(fields, dirOf[name]+"."+types.ExprString(pair.Key))
				}
			}
		}
	}

	for _, dir := range dirs {
		for _, field := range assigned {
			fields = append(fields, dir+"."+field)
		}
	}
	return fields
}
