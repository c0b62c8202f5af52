package main

// This file decides what the repetition of a flag means. A flag for a list collects all its values. Of any other flag
// the last value wins, so that a script can override an earlier one, unless the flag names what the command changes.

import (
	"fmt"
	"slices"

	"github.com/alecthomas/kong"
)

// targetFlags has, for each command, the flags with one value that name what it changes. If the last value won, the
// command would skip the other targets and still report success.
var targetFlags = map[string][]string{
	"acls create":    {"resource-pattern-type"},
	"acls delete":    {"resource-pattern-type"},
	"apply":          {"cluster", "owner", "plan"},
	"drain":          {"dir"},
	"elect":          {"broker"},
	"groups reset":   {"to-time", "to-offset", "shift-by", "from-file"},
	"migrate in":     {"data-dir"},
	"migrate out":    {"to", "controllers"},
	"quotas delete":  {"user", "client-id", "ip"},
	"quotas set":     {"user", "client-id", "ip"},
	"reassign start": {"file"},
	"restore":        {"data-dir", "choose"},
	"users create":   {"mechanism"},
	"users delete":   {"mechanism"},
	"users update":   {"mechanism"},
}

// checkRepeatedFlags refuses a command line that has one of its targetFlags twice, under any of that flag's names.
func checkRepeatedFlags(line *kong.Context) error {
	targets := targetFlags[line.Selected().Path()]
	seen := map[string]bool{}
	for _, step := range line.Path {
		if step.Flag == nil || !slices.Contains(targets, step.Flag.Name) {
			continue
		}
		if seen[step.Flag.Name] {
			return fmt.Errorf("--%s is repeated, but the command can apply only one; give it once", step.Flag.Name)
		}
		seen[step.Flag.Name] = true
	}
	return nil
}
