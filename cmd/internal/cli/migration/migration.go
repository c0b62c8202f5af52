// Package migration has the commands that migrate a cluster between Apache's controllers and YAKt.
// docs/migration.md leads to the procedures, and package raftlog/migrate does the work on disk.
package migration

import (
	"fmt"
	"io"
	"strings"
)

// Commands groups them below `yakt migrate`.
type Commands struct {
	Check  Check  `cmd:"" help:"Rehearse the migration of a running cluster to YAKt. Nothing changes."`
	Status Status `cmd:"" help:"Show each controller of a migration, the brokers that follow, and the next step."`
	In     In     `cmd:"" help:"Continue the log of a stopped Apache controller."`
	Out    Out    `cmd:"" help:"Hand the cluster back to Apache's controllers."`
	Broker Broker `cmd:"" help:"Let a node that was broker and controller start as a broker only."`
	Seal   Seal   `cmd:"" help:"Prevent an old controller from starting again on its directory."`
}

// comparison is the result of In and Out without --yes.
type comparison struct {
	Logs []logEnd `json:"logs"`

	others string // the kind of nodes to compare with
}

// logEnd decides which of several logs is the newest.
type logEnd struct {
	NodeID  int32  `json:"nodeId"`
	Cluster string `json:"clusterId"`
	Epoch   int32  `json:"epoch"`
	End     int64  `json:"endOffset"`
}

func (l logEnd) String() string {
	return fmt.Sprintf("node %d of cluster %s: epoch %d, end %d", l.NodeID, l.Cluster, l.Epoch, l.End)
}

// Text leaves out the logs, because the command has shown each one when it had read it.
func (c comparison) Text(w io.Writer) {
	fmt.Fprintf(w, `
Nothing has changed. Compare epoch and end with the other %s. Take the one
with the highest epoch, and among equals the highest end. There, add --yes.
`, c.others)
}

// startable is the result of a command after which a node can start on these directories.
type startable struct {
	Dirs []string `json:"dirs"`

	format string // with one verb, for the directories
}

func (s startable) Text(w io.Writer) { fmt.Fprintf(w, s.format+"\n", strings.Join(s.Dirs, ", ")) }
