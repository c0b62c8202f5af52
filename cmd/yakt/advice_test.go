package main

// This file parses each command that a message prints, as the program would if an operator pasted it.

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/integration/harness/tier"
)

var (
	// numberPlaceholder matches what an operator or fmt replaces with a number.
	numberPlaceholder = regexp.MustCompile(`\b(ID|N|BROKER|PARTITION|PERCENT)\b|%(\[\d+\])?d`)
	// textPlaceholder matches what fmt replaces with any text.
	textPlaceholder = regexp.MustCompile(`%(\[\d+\])?[.\d]*[svq]`)
	// announcesDryRun matches a sentence from which the reader learns that a command changes nothing yet.
	announcesDryRun = regexp.MustCompile(`(?i)--yes|preview|dry run|to see|see what|inspect`)
)

// commandChecker checks printed commands against the program's definitions.
type commandChecker struct {
	root *kong.Node
	// parsed has the result for each command line so far, because a parser is slow to build and serves only one call.
	parsed map[string]parsedLine
}

type parsedLine struct {
	isDryRun bool
	err      error
}

func newCommandChecker() *commandChecker {
	return &commandChecker{root: newParser().Model.Node, parsed: map[string]parsedLine{}}
}

// check returns an error if the program would refuse a command, or would do less than the message says.
func (c *commandChecker) check(command printedCommand) error {
	if c.isBareName(command.line) && (command.isPartial || !command.isInstruction) {
		return nil
	}

	result := c.parseExample(command.line)
	if result.isDryRun && !announcesDryRun.MatchString(command.sentence) {
		return errors.New("it changes nothing without --yes; add that flag, or call the command a preview")
	}
	return result.err
}

// isBareName reports whether a command line has only the name of a command, or of a group of commands.
func (c *commandChecker) isBareName(line string) bool {
	node := c.root
	for _, word := range strings.Fields(line)[1:] {
		index := slices.IndexFunc(node.Children, func(child *kong.Node) bool { return child.Name == word })
		if index < 0 {
			return false
		}
		node = node.Children[index]
	}
	return true
}

// parseExample fills the placeholders of a command line, and parses it. A text from run time may be a number, a rate or
// some optional flags, so one of those has to fit.
func (c *commandChecker) parseExample(line string) parsedLine {
	line = numberPlaceholder.ReplaceAllString(line, "1")
	line = strings.ReplaceAll(line, "--rate RATE", "--rate 1MiB")

	var results []parsedLine
	for _, text := range []string{"1", "1MiB", ""} {
		example := textPlaceholder.ReplaceAllString(line, text)
		if _, ok := c.parsed[example]; !ok {
			c.parsed[example] = parseLine(example)
		}
		if c.parsed[example].err == nil {
			return c.parsed[example]
		}
		results = append(results, c.parsed[example])
	}
	return results[0]
}

func parseLine(line string) parsedLine {
	parser := newParser()
	parser.Stdout = io.Discard
	parser.Exit = func(int) {} // for --help and --version

	parsed, err := parse(parser, strings.Fields(line)[1:])
	if err != nil {
		return parsedLine{err: err}
	}
	return parsedLine{isDryRun: isDryRun(parsed)}
}

// isDryRun reports whether a command line needs --yes to take effect, and lacks it.
func isDryRun(line *kong.Context) bool {
	isSet := map[string]bool{}
	for _, flag := range line.Flags() {
		isSet[flag.Name] = !flag.Target.IsZero()
	}

	confirmed, hasYesFlag := isSet["yes"]
	isPreferredElection := line.Selected().Name == "elect" && !isSet["unclean"]
	asksOnlyForRisks := strings.HasSuffix(line.Selected().Target.Type().PkgPath(), "/resources")
	needsNoConsent := isPreferredElection || asksOnlyForRisks || isSet["undo"] || isSet["plan"] || isSet["check"]
	return hasYesFlag && !confirmed && !needsNoConsent
}

func TestEachPrintedCommandWorksAsPrinted(t *testing.T) {
	tier.Gate(t)
	checker := newCommandChecker()
	found := commandsInProgram(t)
	for _, position := range slices.Sorted(maps.Keys(found)) {
		for _, command := range found[position] {
			if err := checker.check(command); err != nil {
				t.Errorf("%s: `%s`: %v", position, command.line, err)
			}
		}
	}

	// The search must find the commands of remedies, of the manual's tables, and of shell.Command.
	all := fmt.Sprint(found)
	for _, line := range []string{"yakt goals --pause", "yakt events --broker ID", "yakt quorum recover %s --yes"} {
		if !strings.Contains(all, "{"+line+" ") {
			t.Errorf("no message has `%s`, so the search misses commands", line)
		}
	}
}

func TestWrongCommandInAMessageIsFound(t *testing.T) {
	tier.Gate(t)
	checker := newCommandChecker()
	for message, wantError := range map[string]string{
		"Run `yakt drain %d --yes`.":                             "",
		"Run `yakt drain ID --undo`.":                            "",
		"Run `yakt elect TOPIC`.":                                "",
		"Preview the moves with `yakt drain ID`.":                "",
		"`yakt restore` has not finished.":                       "",
		"`yakt restor` has not finished.":                        "unexpected argument",
		"Run `yakt quorum delete ID`.":                           "unexpected argument",
		"Run {yakt demote ID --force --yes}.":                    "unknown flag",
		"Save it with `yakt backup`.":                            "expected",
		"Run `yakt unregister ID ID`.":                           "unexpected argument",
		"Run `yakt goals --rate`.":                               "--rate",
		"Run `yakt goals --pause --resume`.":                     "together",
		"Start it:\n  yakt server --takeover\n":                  "unknown flag",
		"Run `yakt elect --unclean`.":                            "--yes",
		"Run `yakt drain ID`. Preview the rest.":                 "--yes",
		"Run `yakt drain ID`, and then `yakt demote ID --yes`.":  "--yes",
		"Move the leaders with \"yakt demote %[1]d\", and wait.": "--yes",
	} {
		commands := commandsInMessage(message)
		if len(commands) == 0 {
			t.Errorf("%q: no command was found", message)
			continue
		}
		err := checker.check(commands[0])
		if (err == nil) != (wantError == "") || !strings.Contains(fmt.Sprint(err), wantError) {
			t.Errorf("%q: got the error %v, want %q", message, err, wantError)
		}
	}
}
