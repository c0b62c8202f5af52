// Package manpage prints the help of all commands as one man page. A release runs it, so the page of a package always
// matches its program.
package manpage

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/version"
)

// Command is `yakt man`.
type Command struct {
	cli.OwnFormat
	program *kong.Node
}

// Help implements kong.HelpProvider.
func (*Command) Help() string {
	return `The deb and rpm packages install this page. To read it without them:

    yakt man | man -l -`
}

// AfterApply is the hook by which kong passes the definitions of all commands.
func (c *Command) AfterApply(line *kong.Context) error {
	c.program = line.Model.Node
	return nil
}

// Run implements cli.Command.
func (c *Command) Run(_ context.Context, screen io.Writer) (cli.Result, error) {
	_, err := io.WriteString(screen, render(c.program))
	return nil, err
}

// page collects text in roff, with the macros of man(7).
type page struct{ strings.Builder }

// macro writes a line that is roff already.
func (p *page) macro(line string) { p.WriteString(line + "\n") }

// text writes a line of plain text.
func (p *page) text(line string) { p.macro(escape(line)) }

// render returns the page. Its date is that of the commit, so that each build of a commit gives the same file.
func render(program *kong.Node) string {
	var p page
	date, _, _ := strings.Cut(version.Current().Time, "T")
	p.macro(`.TH YAKT 1 "` + date + `" YAKt "User Commands"`)
	p.macro(".nh") // A hyphen at the end of a line would look like a part of a flag or a config.
	p.macro(".ad l")
	p.macro(".SH NAME")
	p.macro(`yakt \- controller for Apache Kafka brokers`)
	p.macro(".SH SYNOPSIS")
	p.macro(`\fByakt\fR [\fICOMMAND\fR] [\fIFLAGS\fR]`)
	p.macro(".SH DESCRIPTION")
	p.paragraphs(program.Help)
	p.macro(".SH OPTIONS")
	p.flags(program.Flags)

	commands := program.Leaves(true)
	common := commonFlags(commands)
	p.macro(".PP")
	p.text("Most commands that talk to a cluster also have these flags:")
	p.flags(common)

	p.macro(".SH COMMANDS")
	for _, command := range commands {
		p.command(command, common)
	}

	p.macro(`.SH "SEE ALSO"`)
	p.text("The manual is in /usr/share/doc/yakt/docs, or in the folder docs of an archive.")
	return p.String()
}

// commonFlags returns the flags that more than half of the commands have, so that the page explains them only once.
func commonFlags(commands []*kong.Node) []*kong.Flag {
	var common []*kong.Flag
	count := map[string]int{}
	for _, command := range commands {
		for _, flag := range command.Flags {
			count[flag.Name+flag.Help]++
			if count[flag.Name+flag.Help] == len(commands)/2+1 {
				common = append(common, flag)
			}
		}
	}
	return common
}

// command writes the section of one command. Its synopsis names the common flags, and a list explains the others.
func (p *page) command(command *kong.Node, common []*kong.Flag) {
	synopsis := "yakt " + command.Path()
	p.macro(`.SS "` + escape(synopsis) + `"`)

	var own []*kong.Flag
	for _, argument := range command.Positional {
		synopsis += " " + argument.Summary()
	}
	for _, flag := range command.Flags {
		if slices.ContainsFunc(common, func(c *kong.Flag) bool { return c.Name == flag.Name && c.Help == flag.Help }) {
			synopsis += " [" + flag.String() + "]"
		} else {
			own = append(own, flag)
		}
	}
	if len(own) > 0 {
		synopsis += " [FLAGS]"
	}
	p.macro(`\fB` + escape(synopsis) + `\fR`)

	p.paragraphs(command.Help)
	p.paragraphs(command.Detail)
	for _, argument := range command.Positional {
		p.item(argument.Summary(), argument.Help)
	}
	p.flags(own)
}

// paragraphs writes a help text. An indented paragraph is an example, whose lines stay as they are.
func (p *page) paragraphs(help string) {
	if help == "" {
		return
	}
	for paragraph := range strings.SplitSeq(help, "\n\n") {
		isExample := strings.HasPrefix(paragraph, " ")
		p.macro(".PP")
		if isExample {
			p.macro(".nf")
		}
		for line := range strings.SplitSeq(paragraph, "\n") {
			p.text(line)
		}
		if isExample {
			p.macro(".fi")
		}
	}
}

func (p *page) flags(flags []*kong.Flag) {
	for _, flag := range flags {
		if !flag.Hidden {
			p.item(flag.String(), kong.DefaultHelpValueFormatter(flag.Value)) // That adds its environment variable.
		}
	}
}

// item writes an entry of a list of flags or arguments.
func (p *page) item(name, help string) {
	p.macro(".TP")
	p.macro(`\fB` + escape(name) + `\fR`)
	p.text(help)
}

// literals has the characters that roff would interpret, or replace by typographic ones that a shell does not accept.
var literals = map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '"': `\(dq`, '~': `\(ti`, '^': `\(ha`}

// escape returns the roff for a line of plain text.
func escape(line string) string {
	var roff strings.Builder
	if strings.HasPrefix(line, ".") { // That would begin a macro.
		roff.WriteString(`\&`)
	}
	for _, r := range line {
		switch {
		case literals[r] != "":
			roff.WriteString(literals[r])
		case r > unicode.MaxASCII:
			fmt.Fprintf(&roff, `\[u%04X]`, r)
		default:
			roff.WriteRune(r)
		}
	}
	return roff.String()
}
