package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
)

func TestEachCommandWithYesHasADryRun(t *testing.T) {
	for _, command := range newParser().Model.Leaves(false) {
		has := func(name string) bool {
			return slices.ContainsFunc(command.Flags, func(flag *kong.Flag) bool { return flag.Name == name })
		}
		if has("yes") && !has("dry-run") {
			t.Errorf("%s lacks --dry-run", command.Path())
		}
	}
}

func TestDryRunChangesNothingEvenWithYes(t *testing.T) {
	c := cmdtest.NewCluster(t, 2)
	c.Send("POST", "/v1/topics", `{"name": "orders", "numPartitions": 2, "replicationFactor": 1}`)
	t.Chdir(t.TempDir())
	execute := func(text string) error {
		line, err := parse(newParser(), strings.Fields(text))
		if err != nil {
			t.Fatal(err)
		}
		return cmdtest.Execute(t, line.Selected().Target.Addr().Interface().(cli.Command), io.Discard)
	}
	mustWork := func(text string) {
		if err := execute(text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}

	server := " --server " + c.Flags.Server
	mustWork("drain 101 --yes --wait --dry-run" + server)
	if goals := c.Send("GET", "/v1/goals", ""); !strings.Contains(goals, `"goals":[]`) {
		t.Errorf("want no goals, got %s", goals)
	}
	cmdtest.CheckRefused(t, execute("drain 101 --undo --dry-run"+server), "no preview")

	mustWork("backup saved" + server)
	for _, step := range []struct{ line, writes string }{
		{"restore saved -d restored -a node.example:5010", "restored"},
		{"migrate out restored --to apache -c 7@node.example:5010", "apache"},
		{"migrate in " + filepath.Join("apache", "7") + " -d imported", "imported"},
	} {
		mustWork(step.line + " --yes --dry-run")
		if files, _ := os.ReadDir(step.writes); len(files) > 0 {
			t.Fatalf("%s: the dry run has written %v", step.line, files)
		}
		mustWork(step.line + " --yes")
		if strings.HasPrefix(step.line, "migrate") {
			cmdtest.CheckRefused(t, execute(step.line+" --undo --dry-run"), "no preview")
		}
	}
}
