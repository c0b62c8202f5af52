package integration

import (
	"go/ast"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestTroubleshootingQuotesRealMessages fails when a message is reworded and the page is not.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	page, err := os.ReadFile("../docs/recover/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	var literals strings.Builder
	for _, s := range sources(t) {
		if s.test || strings.HasPrefix(s.file, "integration/") {
			continue
		}
		for node := range ast.Preorder(s.tree) {
			literals.WriteString(literalText(node))
		}
	}
	rows := regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllSubmatch(page, -1)
	if len(rows) == 0 {
		t.Fatal("docs/recover/troubleshooting.md quotes no message")
	}
	for _, row := range rows {
		if !strings.Contains(literals.String(), string(row[1])) {
			t.Errorf("docs/recover/troubleshooting.md quotes %q, but no message contains it", row[1])
		}
	}
}
