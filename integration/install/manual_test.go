package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v2"

	"yakt/integration/harness"
)

// relativeLink matches a Markdown link to another file. Its group is the path.
var relativeLink = regexp.MustCompile(`\]\(([^)#:\s]+)(?:#[^)\s]*)?\)`)

// checkLinks fails if a page below root links to a file that is not below root. Package integration checks the anchors.
func checkLinks(t *testing.T, root string) {
	t.Helper()
	pages := run(t, root, "find", ".", "-name", "*.md")
	mustContain(t, pages, "./README.md", "./docs/README.md")

	for page := range strings.FieldsSeq(pages) {
		text := read(t, filepath.Join(root, page))
		for _, match := range relativeLink.FindAllStringSubmatch(text, -1) {
			target := filepath.Join(filepath.Dir(page), match[1])
			if _, err := os.Stat(filepath.Join(root, target)); err != nil || !filepath.IsLocal(target) {
				t.Errorf("%s links to %s, which .goreleaser.yaml does not ship there", page, match[1])
			}
		}
	}
}

// TestPackagesShipWhatTheManualLinksTo needs no release, so it finds a dead link before the tests of the packages do.
func TestPackagesShipWhatTheManualLinksTo(t *testing.T) {
	var config struct {
		Nfpms []struct{ Contents []struct{ Src, Dst string } }
	}
	if err := yaml.Unmarshal([]byte(read(t, "../../.goreleaser.yaml")), &config); err != nil {
		t.Fatal(err)
	}

	root := harness.TempDir(t)
	for _, file := range config.Nfpms[0].Contents {
		name, inManual := strings.CutPrefix(file.Dst, "/usr/share/doc/yakt/")
		if !inManual || strings.HasPrefix(file.Src, "dist/") {
			continue
		}
		target := filepath.Join(root, name)
		run(t, "", "mkdir", "-p", filepath.Dir(target))
		run(t, "../..", "cp", "-R", file.Src, target)
	}
	checkLinks(t, root)
}
