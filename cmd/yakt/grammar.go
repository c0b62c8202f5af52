package main

// This file leaves the commands that a command line cannot reach out of its parser. kong builds its model of each flag by
// reflection, and for all commands that takes several times as long as the rest of a typical command.

import (
	"reflect"
	"slices"
	"unicode"

	"yakt/cmd/internal/cli/manpage"
	"yakt/cmd/internal/config"
)

// grammarFor returns a struct for kong to fill. It has the flags of commandLine, and the commands that args need.
func grammarFor(args []string) any {
	all := slices.Collect(reflect.TypeFor[commandLine]().Fields())
	isNeeded := neededCommands(all, helpAndVersionAsFlags(args))
	needed := slices.DeleteFunc(all, func(field reflect.StructField) bool { return isCommand(field) && !isNeeded(field) })

	line := reflect.New(reflect.StructOf(needed))
	for field, command := range line.Elem().Fields() {
		if isCommand(field) {
			addNodeFlags(command)
		}
	}
	return line.Interface()
}

// neededCommands returns a test for the commands that the parser needs for some arguments. Unless they begin with a command,
// it needs all: the help lists them, and a typo gets a suggestion from among them.
func neededCommands(fields []reflect.StructField, args []string) func(reflect.StructField) bool {
	if slices.Equal(args, []string{"--version"}) {
		return func(reflect.StructField) bool { return false }
	}
	for _, named := range fields {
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
