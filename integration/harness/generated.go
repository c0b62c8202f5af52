package harness

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
)

// CheckGenerated fails a test unless a file has the given text. With rewrite it writes the file.
func CheckGenerated(t *testing.T, file, text string, rewrite bool) {
	t.Helper()
	if rewrite {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile(file); err != nil || string(stored) != text {
		t.Errorf("%s is out of date (%v); run this test with -rewrite", file, err)
	}
}

// WriteRow writes a row of a Markdown table.
func WriteRow(w io.Writer, cells ...string) {
	for _, cell := range cells {
		fmt.Fprint(w, strings.TrimRight("| "+strings.ReplaceAll(cell, "|", `\|`), " "), " ")
	}
	fmt.Fprintln(w, "|")
}
