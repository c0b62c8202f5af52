// Package migration has the commands that migrate a cluster between Apache's controllers and YAKt.
// docs/migrate/online.md leads to the procedures, and the packages in cmd/internal/migration do the work.
package migration

// This file lists the commands below `yakt migrate`, and has the results that several of them share.

import (
	"fmt"
	"io"
	"strings"

	"yakt/cmd/internal/migration/byhand"
)

// Commands groups the commands below `yakt migrate`.
type Commands struct {
	Check    Check    `cmd:"" help:"Dry run: check whether a running cluster can migrate to YAKt."`
	Status   Status   `cmd:"" help:"Show the state of a migration and its next step."`
	TakeOver TakeOver `cmd:"" help:"Take over from running combined nodes (broker and controller in one process)."`
	In       In       `cmd:"" help:"Import the metadata log of a stopped Apache controller."`
	Out      Out      `cmd:"" help:"Roll back to Apache controllers."`
	Broker   Broker   `cmd:"" help:"Prepare a stopped combined node to start as a broker only."`
	Seal     Seal     `cmd:"" help:"Seal (lock) an old controller's directory, so that no controller starts on it."`
}

// comparison is the result of In and Out without --yes. It tells the operator how to find the newest of the stopped
// nodes' logs. Any other one may lack committed changes.
type comparison struct {
	Logs []byhand.LogEnd `json:"logs"`

	// others names the kind of nodes to compare with: "controllers" or "brokers".
	others string
}

// Text leaves out the logs, because the command has shown each one when it had read it.
func (c comparison) Text(w io.Writer) {
	fmt.Fprintf(w, `
Nothing has changed. Compare epoch and end with the other %s. Choose the log
with the highest epoch, then the highest end offset. Repeat the command there with --yes.
`, c.others)
}

// startable is the result of a command after which a node can start on these directories.
type startable struct {
	Dirs []string `json:"dirs"`

	// format is the sentence for people. It has one verb, for the directories.
	format string
}

func (s startable) Text(w io.Writer) { fmt.Fprintf(w, s.format+"\n", strings.Join(s.Dirs, ", ")) }
