package metrics

// This file generates the tables of docs/reference/metrics.md:
//
//	go test ./cmd/internal/observe/metrics -run ReferencePage -rewrite

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v2"

	"yakt/integration/harness"
)

var rewrite = flag.Bool("rewrite", false, "write the tables of docs/reference/metrics.md")

const (
	referencePage = "../../../../docs/reference/metrics.md"
	rulesFile     = "../../../../docs/monitoring/alerts.yml"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestReferencePageHasAllAlertsAndMetrics(t *testing.T) {
	stored, err := os.ReadFile(referencePage)
	must(t, err)

	page := string(stored)
	for name, table := range map[string]string{"alerts": alertTable(t), "metrics": metricTable(t)} {
		begin, end := "<!-- generated: "+name+" -->\n", "<!-- end -->\n"
		before, rest, _ := strings.Cut(page, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			t.Fatalf("%s has no markers for the table of %s", referencePage, name)
		}
		page = before + begin + "\n" + table + "\n" + end + after
	}
	harness.CheckGenerated(t, referencePage, page, *rewrite)
}

// placeholder matches a label or the value in the template of an annotation.
var placeholder = regexp.MustCompile(`\{\{ \$(?:labels\.)?(\w+) \}\}`)

func alertTable(t *testing.T) string {
	var file struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, For          string
				Labels, Annotations map[string]string
			}
		}
	}
	text, err := os.ReadFile(rulesFile)
	must(t, err)
	must(t, yaml.Unmarshal(text, &file))

	var table strings.Builder
	harness.WriteRow(&table, "alert", "group", "severity", "for", "meaning")
	harness.WriteRow(&table, "---", "---", "---", "---", "---")
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if rule.Alert == "" {
				continue // This is a recording rule.
			}
			notes := rule.Annotations
			if notes["summary"] == "" || notes["description"] == "" || notes["runbook"] == "" {
				t.Errorf("%s needs a summary, a description and a runbook", rule.Alert)
			}
			meaning := placeholder.ReplaceAllString(notes["summary"]+". "+advice(notes), "*$1*")
			harness.WriteRow(&table, "`"+rule.Alert+"`", group.Name, rule.Labels["severity"], rule.For, meaning)
		}
	}
	return table.String()
}

// advice returns a link to an alert's runbook, or the alert's description if its runbook is this table.
func advice(annotations map[string]string) string {
	runbook := annotations["runbook"]
	if strings.HasPrefix(runbook, "docs/reference/metrics.md") {
		return annotations["description"]
	}
	if strings.Contains(runbook, "{{") { // The anchor depends on a label.
		runbook, _, _ = strings.Cut(runbook, "#")
	}
	return "[Runbook](../" + strings.TrimPrefix(runbook, "docs/") + ")"
}

// metricTable reads the source code, because no single node exports all metrics.
func metricTable(t *testing.T) string {
	own, _ := filepath.Glob("*.go") // Glob only fails for a bad pattern.
	ofShadow, _ := filepath.Glob("../../shadow/*.go")

	rows := map[string][]string{}
	for _, file := range slices.Concat(own, ofShadow) {
		if !strings.HasSuffix(file, "_test.go") {
			addMetricRows(t, file, rows)
		}
	}

	var table strings.Builder
	harness.WriteRow(&table, "metric", "type", "labels", "meaning")
	harness.WriteRow(&table, "---", "---", "---", "---")
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		harness.WriteRow(&table, rows[name]...)
	}
	return table.String()
}

// addMetricRows adds a row for each call whose arguments begin with the name of one of YAKt's metrics and its help.
func addMetricRows(t *testing.T, file string, rows map[string][]string) {
	tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	must(t, err)

	defined := definitions{}
	for node := range ast.Preorder(tree) {
		defined.note(node)
		call, isCall := node.(*ast.CallExpr)
		if !isCall || len(call.Args) < 3 || !strings.HasPrefix(defined.text(call.Args[0]), "yakt_") {
			continue
		}

		name, help := defined.text(call.Args[0]), defined.text(call.Args[1])
		if help == "" {
			t.Errorf("%s: the help of %s is not a constant", file, name)
		}
		function := call.Fun.(*ast.SelectorExpr).Sel.Name
		kind := "gauge"
		if function == "histogram" {
			kind = "histogram"
		} else if strings.HasSuffix(name, "_total") {
			kind = "counter"
		}

		var labels []string
		if function == "NewDesc" {
			labels = defined.texts(call.Args[2:3])
		} else {
			for nameAndValue := range slices.Chunk(defined.texts(call.Args[3:]), 2) {
				labels = append(labels, nameAndValue[0])
			}
		}
		rows[name] = []string{fmt.Sprintf("`%s`", name), kind, strings.Join(labels, ", "), help}
	}
}

// definitions has the latest value of each constant and variable in a file.
type definitions map[string]ast.Expr

func (d definitions) note(node ast.Node) {
	switch n := node.(type) {
	case *ast.ValueSpec:
		if len(n.Values) == 1 {
			d[n.Names[0].Name] = n.Values[0]
		}
	case *ast.AssignStmt:
		if n.Tok == token.DEFINE {
			d[fmt.Sprint(n.Lhs[0])] = n.Rhs[0]
		}
	}
}

// text returns the value of a constant string, or "" for anything else.
func (d definitions) text(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.BinaryExpr:
		return d.text(e.X) + d.text(e.Y)
	case *ast.Ident:
		if literal, ok := d[e.Name].(*ast.BasicLit); ok {
			return d.text(literal)
		}
	}
	return ""
}

// texts returns the text of each argument. It expands slices, and leaves out nil.
func (d definitions) texts(args []ast.Expr) []string {
	var all []string
	for _, arg := range args {
		name := fmt.Sprint(arg)
		if value := d[name]; value != nil {
			arg = value
		}
		if list, ok := arg.(*ast.CompositeLit); ok {
			all = append(all, d.texts(list.Elts)...)
		} else if name != "nil" {
			all = append(all, d.text(arg))
		}
	}
	return all
}
