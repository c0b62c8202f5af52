package main

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/integration/harness"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/commands.md")

const commandsIntro = `# Commands

This page lists all commands with their arguments and flags, and is generated from the program. 'yakt COMMAND --help' or
'yakt help COMMAND' explains each flag and gives its default. 'yakt version' or 'yakt --version' prints the version.

A command exits with 0 on success, with 2 if a running node uses the directory, with 80 for a mistake in its command line,
and otherwise with 1. 'status', 'why' and 'can-stop' have [their own exit codes](status.md#exit-codes). The help of 'elect',
'goals', 'drain', 'rebalance', 'replicas' and 'demote' says when they exit with 1. 'diff' exits with 3 if there is drift, and
'groups' after a [partial answer](broker-commands.md#partial-answers).

Commands that talk to a cluster share the flags below, and most commands have '--json'. See also
[How a command finds its server](configuration.md#how-a-command-finds-its-server).

| flag | meaning |
| --- | --- |
`

// commandsWithSettings describes the arguments of the commands whose flags are on the page of settings.
var commandsWithSettings = map[string]string{
	"server": "[Settings](settings.md) lists its flags.",
	"config": "It takes a properties file, as in `yakt config controller.properties`,\nand the server's [flags](settings.md).",
	"probe":  "It takes the node's [settings](settings.md), and `--live` to ask `/livez`.",
}

func TestReferencePageIsTheHelp(t *testing.T) {
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(commandsIntro, "'", "`"))

	leaves := newParser().Model.Leaves(true)
	status := leaves[slices.IndexFunc(leaves, func(c *kong.Node) bool { return c.Path() == "quorum status" })]
	shared := map[string]bool{}
	for _, f := range status.Flags {
		harness.WriteRow(&page, "`"+f.String()+"`", f.Help)
		shared[f.Name+f.Help] = true
	}

	heading := ""
	for _, c := range leaves {
		if group := strings.TrimSuffix(c.ClosestGroup().Title, ":"); group != heading {
			heading = group
			fmt.Fprintf(&page, "\n## %s\n", heading)
		}

		if text, found := commandsWithSettings[c.Path()]; found {
			fmt.Fprintf(&page, "\n%s %s\n\n    yakt %s\n", c.Help, text, c.Path())
			continue
		}
		ownFlags := slices.DeleteFunc(slices.Clone(c.Flags), func(f *kong.Flag) bool { return shared[f.Name+f.Help] })
		fmt.Fprintf(&page, "\n%s\n\n%s\n", c.Help, synopsis(c, ownFlags))
	}
	harness.CheckGenerated(t, "../../docs/reference/commands.md", page.String(), *rewrite)
}

// synopsis returns a command with its arguments and the given flags, as an indented code block.
func synopsis(c *kong.Node, flags []*kong.Flag) string {
	var parts []string
	for _, arg := range c.Positional {
		parts = append(parts, arg.Summary())
	}
	for _, f := range flags {
		part := strings.Replace(f.String(), ", --", "|--", 1) // A short form comes first, as in "-n, --limit=N".
		if !f.Required {
			part = "[" + part + "]"
		}
		parts = append(parts, part)
	}

	const width = 100
	var block string
	line := "    yakt " + c.Path()
	for _, part := range parts {
		if len(line)+len(part) >= width {
			block += line + "\n"
			line = "       "
		}
		line += " " + part
	}
	return block + line
}
