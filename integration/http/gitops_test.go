package http

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// guideStep matches a file whose first line has its name, the expected output of the previous commands, or commands.
var guideStep = regexp.MustCompile("(?ms)^```yaml\n# (\\S+)\n(.*?)^```|^```text\n(.*?)^```|((?:^    [^\n]*\n)+)")

// TestGuideLeadsFromAClusterToAPipeline runs the commands of docs/operate/gitops.md in a shell.
func TestGuideLeadsFromAClusterToAPipeline(t *testing.T) {
	tier.Gate(t)
	page, err := os.ReadFile("../../docs/operate/gitops.md")
	if err != nil {
		t.Fatal(err)
	}
	y := harness.StartYakt(t, "--dummy-brokers", "3", "--dummy-catch-up", "0s", "--override", "super.users=User:ANONYMOUS",
		"--override", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	dir := t.TempDir()
	shell := func(script string) string {
		t.Helper()
		var out strings.Builder
		cmd := exec.Command("sh", "-ec", `yakt() { "$PROGRAM" "$@"; }`+"\n"+script)
		cmd.Env = append(os.Environ(), "PROGRAM="+harness.Binary(t), "YAKT_SERVER="+y.Addr, "REFUNDS_PASSWORD=secret")
		cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &out
		if err := harness.RunProcess(t.Context(), cmd); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, &out)
		}
		return out.String()
	}

	shell(`yakt status --wait
		for topic in shop.orders shop.carts pay.bills; do yakt topics create $topic --replicas 3; done
		echo secret | yakt users create shop --mechanism SCRAM-SHA-512
		yakt acls create --allow-principal shop --producer --topic shop. --pattern-type prefixed --yes
		yakt acls create --allow-principal pay --operation read --topic pay.bills --yes
		yakt backup metadata.backup
		yakt acls delete --principal pay --yes`)

	output := ""
	for _, step := range guideStep.FindAllStringSubmatch(string(page), -1) {
		name, content, expected, commands := step[1], step[2], step[3], step[4]
		if commands != "" {
			output = shell(commands)
		}
		if name != "" {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for line := range strings.Lines(expected) {
			if !strings.Contains(output, line) {
				t.Errorf("the guide shows %q, but its commands print\n%s", line, output)
			}
		}
	}

	end := shell("yakt manifests")
	for text, want := range map[string]bool{"name: shop.orders": true, "name: pay\n": true, "shop.returns": false, "refunds": false} {
		if strings.Contains(end, text) != want {
			t.Errorf("want %q to be there: %v, in\n%s", text, want, end)
		}
	}
}
