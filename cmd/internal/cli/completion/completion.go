// Package completion completes command lines in bash, zsh and fish. The scripts only pass the words
// to the program, so that they never fall behind its commands and flags.
package completion

import (
	"context"
	"embed"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
)

// Request is the first argument of the program when a script asks for suggestions.
const Request = "__complete"

// scripts has one script for each shell. When the user presses Tab, it runs the program with Request and the words of
// the command line, and the program prints what Suggest returns.
//
//go:embed scripts
var scripts embed.FS

// Command is `yakt completion`, which prints the script for a shell.
type Command struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help implements kong.HelpProvider.
func (*Command) Help() string {
	return `The deb and rpm packages install these scripts. Otherwise add a line to the startup file of your shell:

    eval "$(yakt completion bash)"
    eval "$(yakt completion zsh)"
    yakt completion fish | source`
}

// Run implements cli.Command.
func (c *Command) Run(_ context.Context, screen io.Writer) (cli.Result, error) {
	script, err := scripts.ReadFile("scripts/yakt." + c.Shell)
	if err != nil {
		return nil, err
	}
	_, err = screen.Write(script)
	return nil, err
}

// Suggest returns the commands, flags or values that can replace the last of the words. root is kong's tree of all
// commands. Without a suggestion, the shell completes the name of a file.
func Suggest(root *kong.Node, words []string) []string {
	if len(words) == 0 {
		return nil
	}
	typed := words[len(words)-1]
	command, pendingFlag := parse(root, words[:len(words)-1])

	var candidates []string
	flagName, _, hasValue := strings.Cut(typed, "=")
	switch {
	case pendingFlag != nil:
		candidates = flagValues(pendingFlag)
		typed = strings.TrimPrefix(typed, "=") // In bash, the last word of "--flag=" is the "=".
	case hasValue:
		candidates = flagWithEachValue(command, flagName)
	case strings.HasPrefix(typed, "-"):
		for _, flag := range visibleFlags(command) {
			candidates = append(candidates, "--"+flag.Name)
		}
	default:
		candidates = arguments(command)
	}

	return slices.DeleteFunc(candidates, func(candidate string) bool { return !strings.HasPrefix(candidate, typed) })
}

// parse reads the words that are complete, and returns the subcommand that they name. If they end with a flag that
// needs a value, pendingFlag is that flag, and the next word is its value.
func parse(root *kong.Node, words []string) (command *kong.Node, pendingFlag *kong.Flag) {
	command = root
	for _, word := range words {
		if word == "=" {
			continue // bash splits --flag=value into three words.
		}
		if pendingFlag != nil {
			pendingFlag = nil // This word is its value.
			continue
		}

		child := slices.IndexFunc(command.Children, func(c *kong.Node) bool { return c.Name == word })
		if child >= 0 {
			command = command.Children[child]
			continue
		}

		flag := findFlag(command, word)
		if flag != nil && !flag.IsBool() {
			pendingFlag = flag
		}
	}
	return command, pendingFlag
}

// visibleFlags returns the flags of a command, its parents and its default subcommand, except for hidden ones.
func visibleFlags(command *kong.Node) []*kong.Flag {
	if command.DefaultCmd != nil {
		command = command.DefaultCmd
	}
	const skipHidden = true
	return slices.Concat(command.AllFlags(skipHidden)...)
}

// findFlag returns the flag that a word names in its long or its short form, or nil.
func findFlag(command *kong.Node, word string) *kong.Flag {
	for _, flag := range visibleFlags(command) {
		isLongForm := word == "--"+flag.Name
		isShortForm := flag.Short != 0 && word == "-"+string(flag.Short)
		if isLongForm || isShortForm {
			return flag
		}
	}
	return nil
}

// flagWithEachValue returns a word of the form --flag=value for each known value of a flag. name has the dashes.
func flagWithEachValue(command *kong.Node, name string) []string {
	flag := findFlag(command, name)
	if flag == nil {
		return nil
	}

	var words []string
	for _, value := range flagValues(flag) {
		words = append(words, name+"="+value)
	}
	return words
}

// choices matches a placeholder that lists all values, such as off|read|full.
var choices = regexp.MustCompile(`^[a-z]+(\|[a-z]+)+$`)

// flagValues returns the values that a flag accepts, if its placeholder in the help or its tag enum lists them.
func flagValues(flag *kong.Flag) []string {
	if choices.MatchString(flag.PlaceHolder) {
		return strings.Split(flag.PlaceHolder, "|")
	}
	return enumValues(flag.Value)
}

// enumValues returns the values in the tag enum of a flag or an argument, except for the empty one.
func enumValues(value *kong.Value) []string {
	return slices.DeleteFunc(value.EnumSlice(), func(s string) bool { return s == "" })
}

// arguments returns the subcommands of a command, or the values of its first argument.
func arguments(command *kong.Node) []string {
	var words []string
	for _, child := range command.Children {
		if !child.Hidden {
			words = append(words, child.Name)
		}
	}
	if len(command.Positional) > 0 {
		words = append(words, enumValues(command.Positional[0])...)
	}
	return words
}
