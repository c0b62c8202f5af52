package integration

// This file checks the pointers into the manual that operators meet outside it: in the messages of today's program and
// of earlier releases, in alerts, and in the files of a deployment.

import (
	"go/ast"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// pointer matches the path of a page. A quoted title or the code of a check may come before it, and an anchor or a
// quoted title after it. The package installs the manual in /usr/share/doc/yakt/docs.
var pointer = regexp.MustCompile(
	`(?:(?:"([^"]+)"|([A-Z]+_[A-Z_]+)) in )?(?:/usr/share/doc/yakt/)?docs/([\w/-]+\.md)(?:#([\w-]+)|, "([^"]+)")?`)

// releasedPointers has what earlier releases print. They cannot change, so these must keep leading somewhere.
const releasedPointers = `
	docs/install.md docs/kubernetes.md docs/migration.md docs/monitoring.md docs/policies.md docs/strimzi.md
	CONTROLLER_SET_ASIDE in docs/health.md
	LOGS_DIFFER in docs/health.md
	"After a migration from the wrong directory" in docs/migration-by-hand.md
	"When a take-over cannot finish" in docs/migration-by-hand.md
	"Continue from the copy of a broker" in docs/migration-combined.md
	"When directories are lost" in docs/migration-combined.md
	"When the election cannot finish" in docs/migration-combined.md
	"Brokers that know lost records" in docs/operations.md
	"Restore a quorum" in docs/operations.md
	"Start again without controllers" in docs/operations.md
	"A node does not join after a rollback" in docs/recovery.md
	"After a migration from the wrong directory" in docs/recovery.md
	"After volumes have gone back in time" in docs/recovery.md
	"Brokers that know lost metadata" in docs/recovery.md
	"Restore a quorum" in docs/recovery.md
	"Start again without controllers" in docs/recovery.md
	"When a take-over cannot finish" in docs/recovery.md
	"Change the brokers' password" in docs/security.md
	"Sizes for the balancer" in docs/security.md`

// deadPointers returns the pointers in a text whose page, title or anchor does not exist. In place of a section with
// that title, a page may have a link with it.
func deadPointers(text string) []string {
	if !strings.Contains(text, ".md") {
		return nil
	}
	var dead []string
	oneLine := strings.Join(strings.Fields(text), " ")
	for _, match := range pointer.FindAllStringSubmatch(oneLine, -1) {
		title, file, anchor := match[1]+match[2]+match[5], match[3], match[4]
		content, err := os.ReadFile("../docs/" + file)
		page := string(content)
		hasTitle := title == "" || strings.Contains(page, "# "+title+"\n") || strings.Contains(page, "["+title+"](")
		hasAnchor := anchor == "" || document{lines: strings.Split(page, "\n")}.anchors()[anchor]
		if err != nil || !hasTitle || !hasAnchor {
			dead = append(dead, match[0])
		}
	}
	return dead
}

// literalText returns the value of a string literal, or of a sum of them. A space stands for anything else.
func literalText(node ast.Node) string {
	if sum, ok := node.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		return literalText(sum.X) + literalText(sum.Y)
	}
	if literal, ok := node.(*ast.BasicLit); ok {
		if text, err := strconv.Unquote(literal.Value); err == nil {
			return text
		}
	}
	return " "
}

func TestDeadPointersAreFound(t *testing.T) {
	for _, text := range []string{
		`docs/missing.md`,
		`docs/health.md#missing`,
		`NO_SUCH_CHECK in docs/health.md`,
		`"No such section" in docs/recovery.md`,
		`docs/recovery.md, "No such section"`,
		`/usr/share/doc/yakt/docs/missing.md`,
	} {
		if dead := deadPointers("see " + text + "."); !slices.Equal(dead, []string{text}) {
			t.Errorf("found %q, want %q", dead, text)
		}
	}
}

func TestPointersOfReleasesLeadSomewhere(t *testing.T) {
	for _, dead := range deadPointers(releasedPointers) {
		t.Errorf("an earlier release prints %s, which does not exist", dead)
	}
}

func TestPointersInMessagesLeadSomewhere(t *testing.T) {
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		for node := range ast.Preorder(s.tree) {
			for _, dead := range deadPointers(literalText(node)) {
				t.Errorf("%s: %s does not exist", s.at(node.Pos()), dead)
			}
		}
	}
}

func TestPointersInAlertsAndDeploymentsLeadSomewhere(t *testing.T) {
	files := projectFiles(t)
	for _, root := range []string{"docs/monitoring/", "docs/deploy/", "Dockerfile", "compose.yaml"} {
		below := slices.DeleteFunc(slices.Clone(files), func(file string) bool { return !strings.HasPrefix(file, root) })
		if len(below) == 0 {
			t.Errorf("%s does not exist", root)
		}
		for _, file := range below {
			for _, dead := range deadPointers(string(readProjectFile(t, file))) {
				t.Errorf("%s: %s does not exist", file, dead)
			}
		}
	}
}
