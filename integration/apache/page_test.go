package apache

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// A pageCommand is a line `MACHINES# COMMAND` in a console block of a document, and the text below
// it. With several machines, as in `c2,c3#`, it runs on one after the other.
type pageCommand struct {
	line     int
	machines []string
	words    []string
	shown    []string
}

// A pageBlock is one console block. wayBack means that it undoes the block before it.
type pageBlock struct {
	commands []pageCommand
	wayBack  bool
	section  string // the heading of the second level above it
}

var prompt = regexp.MustCompile(`^([a-z]+[0-9]+(?:,[a-z]+[0-9]+)*)# (.+)$`)

// readPage returns the console blocks of a document, in order.
func readPage(t *testing.T, file string) (blocks []pageBlock) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	wayBack, inside, section := false, false, ""
	for i, line := range strings.Split(string(text), "\n") {
		switch {
		case line == "```console":
			inside = true
			blocks = append(blocks, pageBlock{wayBack: wayBack, section: section})
		case line == "```":
			inside = false
		case !inside && strings.HasPrefix(line, "#"):
			wayBack = false
			if heading, ok := strings.CutPrefix(line, "## "); ok {
				section = heading
			}
		case !inside && strings.HasPrefix(line, "**To undo this step**"):
			wayBack = true
		case inside:
			b := &blocks[len(blocks)-1]
			if found := prompt.FindStringSubmatch(line); found != nil {
				b.commands = append(b.commands, pageCommand{i + 1, strings.Split(found[1], ","), strings.Fields(found[2]), nil})
			} else if len(b.commands) == 0 {
				t.Fatalf("%s:%d: a console block begins without a command", file, i+1)
			} else {
				c := &b.commands[len(b.commands)-1]
				c.shown = append(c.shown, line)
			}
		}
	}
	return blocks
}

// omission stands for any number of lines.
const omission = "…"

// variable matches the parts of a text that differ in each run: cluster ids and numbers.
var variable = regexp.MustCompile(`cluster [\w-]{22}|\d+`)

// incidental matches log lines, and the progress that commands show on a slow machine.
var incidental = regexp.MustCompile(`^(time=|waiting until |(folder \d+: )?(copied|prepared|rehearsed|checked) )` +
	`|: \d+ s\n`)

// compareText returns an error if a program printed other lines than the document shows. Log lines
// and progress do not count.
func compareText(shown []string, printed string) error {
	plain := func(line string) string {
		return variable.ReplaceAllString(strings.Join(strings.Fields(line), " "), "N") // columns vary in width
	}
	var lines []string
	for line := range strings.Lines(printed) {
		if !incidental.MatchString(line) {
			lines = append(lines, strings.TrimRight(line, "\n"))
		}
	}
	var matches func(shown, lines []string) bool
	matches = func(shown, lines []string) bool {
		switch {
		case len(shown) == 0:
			return len(lines) == 0
		case shown[0] == omission:
			return matches(shown[1:], lines) || len(lines) > 0 && matches(shown, lines[1:])
		default:
			return len(lines) > 0 && plain(shown[0]) == plain(lines[0]) && matches(shown[1:], lines[1:])
		}
	}
	if matches(shown, lines) {
		return nil
	}
	return fmt.Errorf("the page shows:\n%s\nthe program prints:\n%s", strings.Join(shown, "\n"), printed)
}
