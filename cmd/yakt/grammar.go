package main

// This file leaves the commands that a command line cannot reach out of its parser. kong builds its model of each flag by
// reflection, and for all commands that takes several times as long as the rest of a typical command.

import (
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli/manpage"
	"yakt/cmd/internal/config"
)

// grammarFor returns the fields for kong to fill, and the option with which it skips the commands that args do not need.
func grammarFor(args []string) (*commandLine, kong.Option) {
	line := new(commandLine)
	isNeeded := neededCommands(helpAndVersionAsFlags(args))

	var skipped []string
	for field, command := range reflect.ValueOf(line).Elem().Fields() {
		switch {
		case !isCommand(field):
		case isNeeded(field):
			addNodeFlags(command)
		default:
			skipped = append(skipped, field.Name)
		}
	}
	return line, kong.IgnoreFields(`^commandLine\.(` + strings.Join(skipped, "|") + `)$`)
}

// neededCommands returns a test for the fields of commandLine that the parser needs for some arguments. Unless they begin
// with a command, it needs all: the help lists them, and a typo gets a suggestion from among them.
func neededCommands(args []string) func(reflect.StructField) bool {
	if slices.Equal(args, []string{"--version"}) {
		return func(reflect.StructField) bool { return false }
	}
	for named := range reflect.TypeFor[commandLine]().Fields() {
		isNamed := len(args) > 0 && isCommand(named) && commandWord(named) == args[0]
		printsAll := named.Type == reflect.TypeFor[manpage.Command]()
		if isNamed && !printsAll {
			return func(field reflect.StructField) bool { return field.Name == named.Name }
		}
	}
	return func(reflect.StructField) bool { return true }
}

func isCommand(field reflect.StructField) bool {
	_, hasTag := field.Tag.Lookup("cmd")
	return hasTag
}

// commandWord returns the word that selects a field of commandLine, such as can-stop for CanStop.
func commandWord(field reflect.StructField) string {
	if name := field.Tag.Get("name"); name != "" {
		return name
	}

	var word []rune
	for i, letter := range field.Name {
		if i > 0 && unicode.IsUpper(letter) {
			word = append(word, '-')
		}
		word = append(word, unicode.ToLower(letter))
	}
	return string(word)
}

// addNodeFlags gives a command that embeds config.Flags the flags of a node's settings.
func addNodeFlags(command reflect.Value) {
	if embedded := command.FieldByName("Flags"); embedded.IsValid() && embedded.Type() == reflect.TypeFor[config.Flags]() {
		embedded.Set(reflect.ValueOf(config.NewFlags()))
	}
}
