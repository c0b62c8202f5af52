package integration

// This file checks the pointers into the manual that operators meet outside it: in the messages of today's program and
// of the previous release, in alerts, and in the files of a deployment.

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
	`(?:(?:"([^"]+)"|([A-Z]+_[A-Z_]+)) in )?(?:/usr/share/doc/yakt/)?docs/([\w/.-]+\.md)(?:#([\w-]+)|, "([^"]+)")?`)

// releasedPointers has what the previous release prints: its messages, its alerts and the files of its packages and
// chart. They cannot change, so each must keep leading somewhere. Where a page has moved, a stub takes its old place.
const releasedPointers = `
	"A broker's metadata log is ahead" in docs/recover/disasters.md
	"A controller has lost files" in docs/recover/disasters.md
	"A node does not join after a rollback" in docs/recover/disasters.md
	"A partition has moved" in docs/recover/disasters.md
	"After a migration from the wrong directory" in docs/recover/disasters.md
	"Change the brokers' password" in docs/operate/security.md
	"Connect the controllers to the brokers" in docs/operate/security.md
	"Continue from the copy of a broker" in docs/migrate/combined-nodes.md
	"Partitions that wait after a restore" in docs/recover/disasters.md
	"Rebuild the quorum from a broker" in docs/recover/disasters.md
	"Recover from quorum loss" in docs/recover/disasters.md
	"Replace a disk or a machine" in docs/operate/quorum.md
	"Reset the brokers" in docs/recover/disasters.md
	"Resolve a split brain" in docs/recover/disasters.md
	"When a take-over cannot finish" in docs/recover/disasters.md
	"When directories are lost" in docs/migrate/combined-nodes.md
	"When the election cannot finish" in docs/migrate/combined-nodes.md
	BROKER_STALLED in docs/health.md
	BROKER_UNRESPONSIVE in docs/health.md
	CONTROLLER_FILES_LOST in docs/health.md
	CONTROLLER_OTHER_DIRECTORY in docs/health.md
	CONTROLLER_SET_ASIDE in docs/health.md
	ELR_OFF in docs/health.md
	INTERNAL_TOPIC_DELETED in docs/health.md
	INTERNAL_TOPIC_EXPANDED in docs/health.md
	LOGS_DIFFER in docs/health.md
	RULES_WITHOUT_EFFECT in docs/health.md
	SETTING_OVERRIDDEN in docs/health.md
	TASK_FAILING in docs/health.md
	TOPICS_OUTSIDE_GUARANTEE in docs/health.md
	docs/health.md
	docs/health.md#broker_disk_filling
	docs/health.md#broker_fenced
	docs/health.md#certificate_expiring
	docs/health.md#controller_cut_off
	docs/health.md#disk_low
	docs/health.md#goals_blocked
	docs/health.md#next_controller_failure
	docs/health.md#no_quorum
	docs/health.md#old_controller
	docs/health.md#partitions_offline
	docs/health.md#policy_held_back
	docs/health.md#records_may_be_lost
	docs/health.md#request_panicked
	docs/install/kubernetes.md
	docs/install/package.md
	docs/install/strimzi.md
	docs/migrate/combined-nodes.md
	docs/migrate/kafka-3.9.md
	docs/migrate/online.md
	docs/migrate/shadow.md
	docs/operate/backup.md
	docs/operate/monitoring.md
	docs/operate/monitoring.md#during-a-migration-or-a-rollback
	docs/operate/monitoring.md#when-a-cluster-disappears
	docs/operate/policies.md
	docs/operate/security.md
	docs/recover/disasters.md
	docs/recover/disasters.md, "A broker's metadata log is ahead"
	docs/reference/http.md
	docs/reference/metrics.md
	docs/reference/metrics.md#alerts
	docs/reference/metrics.md#health`

// stubBeginning is how a stub begins. Its links lead to the page and to the sections that releasedPointers names.
const stubBeginning = "This page has moved to "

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
		`"No such section" in docs/health.md`,
		`docs/health.md, "No such section"`,
		`/usr/share/doc/yakt/docs/missing.md`,
	} {
		if dead := deadPointers("see " + text + "."); !slices.Equal(dead, []string{text}) {
			t.Errorf("found %q, want %q", dead, text)
		}
	}
}

func TestPointersOfThePreviousReleaseLeadSomewhere(t *testing.T) {
	for _, dead := range deadPointers(releasedPointers) {
		t.Errorf("the previous release prints %s, which does not exist", dead)
	}
}

// TestOnlyThePreviousReleaseNeedsTheStubs lets each stub go as soon as no supported release prints its path.
func TestOnlyThePreviousReleaseNeedsTheStubs(t *testing.T) {
	var stubs []string
	for _, d := range documents(t) {
		if strings.HasPrefix(d.lines[0], stubBeginning) {
			stubs = append(stubs, d.file)
		}
	}
	for _, stub := range stubs {
		if !strings.Contains(releasedPointers, stub) {
			t.Errorf("the previous release does not print %s, so delete that stub", stub)
		}
	}

	for _, file := range projectFiles(t) {
		if file == "integration/pointers_test.go" {
			continue
		}
		text := string(readProjectFile(t, file))
		for _, stub := range stubs {
			if strings.Contains(text, stub) {
				t.Errorf("%s names the stub %s instead of the page that it leads to", file, stub)
			}
		}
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
