// Package completion completes command lines in bash, zsh and fish. The scripts only pass the words
// to the program, so that they never fall behind its commands and flags.
package completion

import (
	"context"
	"embed"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
)

// Request is the first argument of the program when a script asks for suggestions.
const Request = "__complete"

// LineVariable is the environment variable in which a script passes all words of the line, each on a line of its own.
const LineVariable = "COMP_YAKT_WORDS"

// scripts has one script for each shell. When the user presses Tab, it runs the program with Request and the words of
// the command line, and the program prints what Suggest returns.
//
//go:embed scripts
var scripts embed.FS

// Command is `yakt completion`, which prints the script for a shell.
type Command struct {
	cli.OwnFormat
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
//
// The words end at the cursor. wholeLine also has those after it, which may say which cluster is meant.
func Suggest(ctx context.Context, root *kong.Node, words, wholeLine []string) []string {
	if len(words) == 0 {
		return nil
	}
	joined := rejoin(words)
	typed := joined[len(joined)-1]
	line := parse(root, joined[:len(joined)-1])
	maps.Copy(line.flags, parse(root, rejoin(wholeLine)).flags)

	var candidates []string
	flagName, value, hasValue := strings.Cut(typed, "=")
	switch {
	case line.pendingFlag != nil:
		candidates = line.flagValues(ctx, line.pendingFlag, typed)
	case hasValue:
		for _, v := range line.flagValues(ctx, findFlag(line.command, flagName), value) {
			candidates = append(candidates, flagName+"="+v)
		}
	case strings.HasPrefix(typed, "-"):
		for _, flag := range visibleFlags(line.command) {
			candidates = append(candidates, "--"+flag.Name)
		}
	default:
		candidates = line.arguments(ctx, typed)
	}

	// The shell replaces only its own last word, and keeps a separator.
	kept := strings.TrimSuffix(typed, strings.Trim(words[len(words)-1], separators))
	var suggestions []string
	for _, candidate := range candidates {
		if strings.HasPrefix(candidate, typed) {
			suggestions = append(suggestions, strings.TrimPrefix(candidate, kept))
		}
	}
	return suggestions
}

// separators are the characters that bash turns into words of their own, as in --server=host:port.
const separators = "=:@"

// rejoin puts together the words that bash has split at separators.
func rejoin(words []string) (joined []string) {
	followsSeparator := false
	for _, word := range words {
		isSeparator := word != "" && strings.Trim(word, separators) == ""
		if len(joined) > 0 && (isSeparator || followsSeparator) {
			joined[len(joined)-1] += word
		} else {
			joined = append(joined, word)
		}
		followsSeparator = isSeparator
	}
	return joined
}

// commandLine is what the complete words of a line say.
type commandLine struct {
	// command is the subcommand that they name.
	command *kong.Node
	// flags has the values of the flags, by their long names.
	flags map[string]string
	// pendingFlag is set if they end with a flag that needs a value. The next word is then that value.
	pendingFlag *kong.Flag
	// numArguments counts the words that are neither commands nor flags.
	numArguments int
}

func parse(root *kong.Node, words []string) commandLine {
	line := commandLine{command: root, flags: map[string]string{}}
	for _, word := range words {
		child := slices.IndexFunc(line.command.Children, func(c *kong.Node) bool { return c.Name == word })
		name, value, hasValue := strings.Cut(word, "=")
		flag := findFlag(line.command, name)

		switch {
		case line.pendingFlag != nil:
			line.flags[line.pendingFlag.Name] = word
			line.pendingFlag = nil
		case child >= 0:
			line.command = line.command.Children[child]
		case flag == nil:
			line.numArguments++
		case hasValue:
			line.flags[flag.Name] = value
		case !flag.IsBool():
			line.pendingFlag = flag
		}
	}
	return line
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
		name, hasDashes := strings.CutPrefix(word, "--")
		isLongForm := hasDashes && (name == flag.Name || slices.Contains(flag.Aliases, name))
		isShortForm := flag.Short != 0 && word == "-"+string(flag.Short)
		if isLongForm || isShortForm {
			return flag
		}
	}
	return nil
}

// choices matches a placeholder that lists all values, such as off|read|full.
var choices = regexp.MustCompile(`^[a-z]+(\|[a-z]+)+$`)

// flagValues returns the values that a flag accepts, if they are names of topics, or its placeholder in the help or its tag
// enum lists them. flag may be nil.
func (l commandLine) flagValues(ctx context.Context, flag *kong.Flag, typed string) []string {
	switch {
	case flag == nil:
		return nil
	case flag.PlaceHolder == topicPlaceholder || flag.Name == "topic":
		return l.topicNames(ctx, typed)
	case choices.MatchString(flag.PlaceHolder):
		return strings.Split(flag.PlaceHolder, "|")
	}
	return enumValues(flag.Value)
}

// enumValues returns the values in the tag enum of a flag or an argument, except for the empty one.
func enumValues(value *kong.Value) []string {
	return slices.DeleteFunc(value.EnumSlice(), func(s string) bool { return s == "" })
}

// arguments returns the subcommands of the command, or the values of its next argument.
func (l commandLine) arguments(ctx context.Context, typed string) []string {
	var words []string
	for _, child := range l.command.Children {
		if !child.Hidden {
			words = append(words, child.Name)
		}
	}

	argument := l.nextArgument()
	switch {
	case argument == nil:
		return words
	case argument.Name == topicPlaceholder && l.command.Name != "create":
		return l.topicNames(ctx, typed)
	case argument.Name == "NAME=VALUE" && l.command.Parent.Name == "policy":
		return policyNames()
	}
	return enumValues(argument)
}

// nextArgument returns the argument that the next word belongs to, or nil if the command takes no more.
func (l commandLine) nextArgument() *kong.Value {
	for i, argument := range l.command.Positional {
		if i == l.numArguments || argument.IsCumulative() {
			return argument
		}
	}
	return nil
}
