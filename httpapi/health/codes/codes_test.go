package codes

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/plan"
	"yakt/httpapi/health"
	"yakt/integration/harness"
)

var rewrite = flag.Bool("rewrite", false, "write docs/health.md")

const pageIntro = `# Health checks

	[{yakt status}](operate/operations.md#check-the-health) and {yakt can-stop} print a code for each problem, such as {BROKER_FENCED}.
	Start with the remedy in their output, which lists the affected nodes. Most partition checks clear automatically once the
	nodes are back. This page is generated from {httpapi/health/codes}.

	- A *failure* means that some requests fail. With the [alert rules](operate/monitoring.md), it pages someone after two minutes.
	- A *warning* means that someone should act.
	- A *note* may be intended, and leaves the verdict *ok*.`

func TestReferencePageIsTheTable(t *testing.T) {
	var contents, body []string
	for _, section := range codeTable {
		contents = append(contents, fmt.Sprintf("[%s](#%s)", section.title, strings.ReplaceAll(strings.ToLower(section.title), " ", "-")))
		body = append(body, "## "+section.title)
		if section.intro != "" {
			body = append(body, section.intro)
		}
		for _, entry := range section.codes {
			body = append(body, "### "+entry.code, severityLabel(section, entry)+" "+entry.meaning, entry.action)
		}
	}
	page := pageIntro + "\n\n" + strings.Join(contents, " ·\n") + "\n\n" + strings.Join(body, "\n\n") + "\n"
	harness.CheckGenerated(t, "../../../docs/health.md", asMarkdown(page), *rewrite)
}

// againstStop has the names of the severities among the reasons against a stop.
var againstStop = map[health.Severity]string{
	health.Failure: string(health.No), health.Warning: string(health.Unknown), health.Note: string(health.Note),
}

// severityLabel returns the words with which an entry begins, such as "*Note*, or *warning* if the user was deleted."
func severityLabel(section codeSection, entry codeEntry) string {
	name := func(severity health.Severity) string {
		if section.againstStop {
			return againstStop[severity]
		}
		return string(severity)
	}
	usual := name(entry.severity)
	usual = strings.ToUpper(usual[:1]) + usual[1:]
	if entry.except == (exception{}) {
		return "*" + usual + ".*"
	}
	return fmt.Sprintf("*%s*, or *%s* %s.", usual, name(entry.except.severity), entry.except.when)
}

// asMarkdown removes the indentation of the table's texts, and turns their braces into code spans and links.
func asMarkdown(text string) string {
	entries := entriesByCode()
	return regexp.MustCompile(`\{[^{}]+\}`).ReplaceAllStringFunc(strings.ReplaceAll(text, "\t", ""), func(braced string) string {
		name := strings.Trim(braced, "{}")
		if _, isCode := entries[name]; isCode {
			return fmt.Sprintf("[`%s`](#%s)", name, strings.ToLower(name))
		}
		return "`" + name + "`"
	})
}

func entriesByCode() map[string]codeEntry {
	entries := map[string]codeEntry{}
	for _, section := range codeTable {
		for _, entry := range section.codes {
			entries[entry.code] = entry
		}
	}
	return entries
}

func TestTableHasExactlyTheCodesOfTheChecks(t *testing.T) {
	unlisted := map[string]bool{}
	for _, node := range nodesOfChecks(t) {
		if code := codeIn(node); code != "" {
			unlisted[code] = true
		}
	}
	for _, section := range codeTable {
		for _, entry := range section.codes {
			if !unlisted[entry.code] {
				t.Errorf("%s is listed twice, or no check raises it", entry.code)
			}
			if entry.severity == "" || entry.meaning == "" || entry.action == "" {
				t.Errorf("%s needs a severity, a meaning and an action", entry.code)
			}
			delete(unlisted, entry.code)
		}
	}
	for code := range unlisted {
		t.Errorf("%s has no entry in codeTable", code)
	}
}

// TestTableHasTheSeveritiesOfTheChecks covers the calls of checkList.add that have a fixed code and a fixed severity.
func TestTableHasTheSeveritiesOfTheChecks(t *testing.T) {
	entries := entriesByCode()
	constants := map[string]health.Severity{"Note": health.Note, "Warning": health.Warning, "Failure": health.Failure}
	for _, node := range nodesOfChecks(t) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall || len(call.Args) < 2 {
			continue
		}
		entry, listed := entries[codeIn(call.Args[0])]
		raised, fixed := constants[fmt.Sprint(call.Args[1])]
		if listed && fixed && raised != entry.severity && raised != entry.except.severity {
			t.Errorf("%s is raised as a %s, but listed as a %s", entry.code, raised, entry.severity)
		}
	}
}

// nodesOfChecks returns the syntax of package health, without its tests.
func nodesOfChecks(t *testing.T) []ast.Node {
	t.Helper()
	files, err := filepath.Glob("../*.go")
	if err != nil {
		t.Fatal(err)
	}
	var nodes []ast.Node
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(tree) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

var quotedCode = regexp.MustCompile(`^"[A-Z]+(_[A-Z]+)+"$`)

// codeIn returns the value of a string literal that looks like a code and is no protocol or error of Kafka, or else "".
func codeIn(node ast.Node) string {
	literal, isLiteral := node.(*ast.BasicLit)
	if !isLiteral || !quotedCode.MatchString(literal.Value) {
		return ""
	}
	code := strings.Trim(literal.Value, `"`)
	if slices.Contains(plan.SecurityProtocols[:], code) {
		return ""
	}
	const beyondKafkasErrors = 200
	for number := int16(1); number < beyondKafkasErrors; number++ {
		if kerr.TypedErrorForCode(number).Message == code {
			return ""
		}
	}
	return code
}
