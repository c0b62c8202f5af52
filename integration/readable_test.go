package integration

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
)

// TestFilesAreReadable limits the length of a file, because a file has one job. It also forbids
// paths of a developer's machine.
func TestFilesAreReadable(t *testing.T) {
	const maxLines = 650
	places := []string{"/ro" + "ot/", "/wo" + "rk/", "/home" + "/"}
	for _, s := range sources(t) {
		if lines := bytes.Count(s.text, []byte("\n")); lines > maxLines {
			t.Errorf("%s has %d lines; split it into files of at most %d", s.file, lines, maxLines)
		}
		scanner := bufio.NewScanner(bytes.NewReader(s.text))
		scanner.Buffer(nil, 1<<20)
		for n := 1; scanner.Scan(); n++ {
			for _, place := range places {
				if strings.Contains(scanner.Text(), place) {
					t.Errorf("%s:%d contains %q", s.file, n, place)
				}
			}
		}
		if err := scanner.Err(); err != nil {
			t.Errorf("%s: %v", s.file, err)
		}
	}
}
