package risks

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestManualListsExactlyTheCodes(t *testing.T) {
	read := func(path string) string {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	find := func(pattern, text string) (codes []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			codes = append(codes, match[1])
		}
		slices.Sort(codes)
		return codes
	}

	var sources strings.Builder
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		sources.WriteString(read(file))
	}
	_, table, _ := strings.Cut(read("../../docs/reference/previews.md"), "\n## Risk codes\n")

	declared := find(` Code = "([A-Z_]+)"`, sources.String())
	listed := find("`([A-Z_]+)`", table)
	if len(declared) == 0 || !slices.Equal(listed, declared) {
		t.Errorf("the manual lists %v, expected %v", listed, declared)
	}
}
