package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli/manpage"
	"yakt/integration/harness/tier"
)

func TestParserHasOnlyTheNamedCommand(t *testing.T) {
	for _, command := range newParser().Model.Children {
		if _, isMan := command.Target.Interface().(manpage.Command); isMan {
			continue
		}
		if built := newParser(command.Name, "--json").Model.Children; len(built) != 1 || built[0].Name != command.Name {
			t.Errorf("the parser of yakt %s has %d commands", command.Name, len(built))
		}
	}
	if built := newParser("--version").Model.Children; len(built) > 0 {
		t.Errorf("the parser of yakt --version has %d commands", len(built))
	}
}

func TestParserHasAllCommandsForHelpTyposAndTheManPage(t *testing.T) {
	want := len(newParser().Model.Children)
	for _, line := range []string{"help", "man", "topic list", "--server a:1 status"} {
		if got := len(newParser(strings.Fields(line)...).Model.Children); got != want {
			t.Errorf("the parser of yakt %s has %d commands, want %d", line, got, want)
		}
	}
}

func TestSkippedCommandsChangeNoHelpAndNoError(t *testing.T) {
	tier.Gate(t)
	output := func(parser *kong.Kong, args []string) string {
		var out strings.Builder
		parser.Stdout, parser.Stderr, parser.Exit = &out, &out, func(code int) { panic(code) }
		func() {
			defer func() { fmt.Fprintln(&out, "exit code", recover()) }()
			_, err := parseAndCheck(parser, args)
			parser.FatalIfErrorf(err)
		}()
		return out.String()
	}

	lines := []string{"--version", "version", "help topics list", "topics craete t"}
	for _, command := range newParser().Model.Children {
		lines = append(lines, command.Name+" --help", command.Name+" --confg a")
	}
	for _, line := range lines {
		args := strings.Fields(line)
		if got, want := output(newParser(args...), args), output(newParser(), args); got != want {
			t.Errorf("yakt %s prints:\n%s\nwant:\n%s", line, got, want)
		}
	}
}
