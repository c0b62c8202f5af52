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

This page is generated from the program; 'yakt COMMAND --help' says the same. A command exits with 0
on success, with 2 if a running node uses the directory, with 80 for a mistake in its command line,
and otherwise with 1. Some, such as 'status', have codes of their own, which their sections give.
'yakt help COMMAND' is the same as 'yakt COMMAND --help', and 'yakt version' or 'yakt --version' prints the version.

Commands that talk to a cluster share these flags, and most commands have '--json'. See also
[How a command finds its server](configuration.md#how-a-command-finds-its-server).

| flag | meaning |
| --- | --- |
`

func TestReferencePageIsTheHelp(t *testing.T) {
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(commandsIntro, "'", "`"))
	leaves := newParser().Model.Leaves(true)
	shared := map[string]bool{}
	ofDrain := map[string]bool{} // the page lists these only once
	status := leaves[slices.IndexFunc(leaves, func(c *kong.Node) bool { return c.Path() == "quorum status" })]
	for _, f := range status.Flags {
		harness.WriteRow(&page, "`"+f.String()+"`", f.Help)
		shared[f.Name+f.Help] = true
	}
	for _, c := range leaves {
		fmt.Fprintf(&page, "\n## yakt %s\n\n%s", c.Path(), c.Help)
		if c.Name == "server" {
			page.WriteString(" [Settings](settings.md) lists its flags.\n")
			continue
		}
		if c.Name == "config" {
			page.WriteString(" It takes a properties file, as in `yakt config controller.properties`,\n" +
				"and the server's [flags](settings.md).\n")
			continue
		}
		if c.Name == "probe" {
			page.WriteString(" It takes the node's [settings](settings.md), and `--live` to ask `/livez`.\n")
			continue
		}
		if i := strings.Index(c.Detail, "The exit code"); i >= 0 {
			page.WriteString(" " + c.Detail[i:])
		}
		likeDrain := slices.Contains([]string{"rebalance", "replicas", "demote"}, c.Name)
		if likeDrain {
			page.WriteString(" It also takes the flags of [`yakt drain`](#yakt-drain), apart from `--partial`.")
		}
		var rows strings.Builder
		for _, arg := range c.Positional {
			harness.WriteRow(&rows, "`"+arg.Summary()+"`", arg.Help)
		}
		for _, f := range c.Flags {
			if shared[f.Name+f.Help] || likeDrain && ofDrain[f.Name+f.Help] {
				continue
			}
			harness.WriteRow(&rows, "`"+f.String()+"`", f.Help)
			if c.Name == "drain" {
				ofDrain[f.Name+f.Help] = true
			}
		}
		if page.WriteString("\n"); rows.Len() > 0 {
			page.WriteString("\n| argument or flag | meaning |\n| --- | --- |\n" + rows.String())
		}
	}
	harness.CheckGenerated(t, "../../docs/reference/commands.md", page.String(), *rewrite)
}
