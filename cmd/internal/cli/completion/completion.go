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

//go:embed scripts
var scripts embed.FS

// Command is `yakt completion`.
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
	if err == nil {
		_, err = screen.Write(script)
	}
	return nil, err
}

// Suggest returns the commands, flags or values that can replace the last of the words. Without a
// suggestion, the shell completes the name of a file.
func Suggest(root *kong.Node, words []string) []string {
	if len(words) == 0 {
		return nil
	}
	before, typed := words[:len(words)-1], words[len(words)-1]
	node := root
	var pending *kong.Flag // the next word is its value
	for _, word := range before {
		child := slices.IndexFunc(node.Children, func(c *kong.Node) bool { return c.Name == word })
		switch {
		case word == "=": // bash splits --flag=value into three words
		case pending != nil:
			pending = nil
		case child >= 0:
			node = node.Children[child]
		default:
			if f := findFlag(node, word); f != nil && !f.IsBool() {
				pending = f
			}
		}
	}
	var all []string
	name, _, hasValue := strings.Cut(typed, "=")
	switch {
	case pending != nil:
		all, typed = values(pending), strings.TrimPrefix(typed, "=")
	case hasValue:
		if f := findFlag(node, name); f != nil {
			for _, value := range values(f) {
				all = append(all, name+"="+value)
			}
		}
	case strings.HasPrefix(typed, "-"):
		for _, f := range flags(node) {
			all = append(all, "--"+f.Name)
		}
	default:
		all = arguments(node)
	}
	return slices.DeleteFunc(all, func(s string) bool { return !strings.HasPrefix(s, typed) })
}

// flags returns the visible flags of a command, its parents and its default subcommand.
func flags(node *kong.Node) []*kong.Flag {
	if node.DefaultCmd != nil {
		node = node.DefaultCmd
	}
	return slices.Concat(node.AllFlags(true)...)
}

func findFlag(node *kong.Node, word string) *kong.Flag {
	for _, f := range flags(node) {
		if word == "--"+f.Name || f.Short != 0 && word == "-"+string(f.Short) {
			return f
		}
	}
	return nil
}

// choices matches a placeholder that lists all values, such as off|read|full.
var choices = regexp.MustCompile(`^[a-z]+(\|[a-z]+)+$`)

func values(f *kong.Flag) []string {
	if choices.MatchString(f.PlaceHolder) {
		return strings.Split(f.PlaceHolder, "|")
	}
	return enum(f.Value)
}

func enum(v *kong.Value) []string {
	return slices.DeleteFunc(v.EnumSlice(), func(s string) bool { return s == "" })
}

// arguments returns the subcommands of a command, or the values of its first argument.
func arguments(node *kong.Node) (all []string) {
	for _, child := range node.Children {
		if !child.Hidden {
			all = append(all, child.Name)
		}
	}
	if len(node.Positional) > 0 {
		all = append(all, enum(node.Positional[0])...)
	}
	return all
}
