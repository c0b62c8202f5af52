package health

// This file checks for controllers whose files have vanished while they run. Such a node is quarantined. Do not stop it:
// its memory may hold the only copy of the metadata.

import (
	"fmt"
	"strings"

	"yakt/records/text/shell"
)

// hasLostFiles reports whether the member says that it has lost a file of its data directory.
func (m Member) hasLostFiles() bool { return m.Node != nil && m.Node.LostFile != "" }

// checkFilesLost fails if a controller has lost a file. With a leader the node can join again, and without one its
// metadata has to be saved.
func (c *cluster) checkFilesLost(checks *checkList) {
	var found finding
	var fix remedy
	var running []string
	for _, m := range c.facts.Members {
		if m.hasLostFiles() {
			found.addNode(kindController, m.ID, m.Node.LostFile)
			c.addControllerStep(&fix, m)
		}
		if m.Node != nil {
			running = append(running, m.Address)
		}
	}

	fix.hint = "Find out what removed the file, for example a cleanup job."
	if !c.hasLeader() {
		command := shell.Command("backup", []string{"rescued.backup"}, "--server="+strings.Join(running, ","))
		fix.hint = fmt.Sprintf("The command is `%s`. %s", command, fix.hint)
	}
	summary := found.subjectWith("has lost a data file and takes",
		"have lost data files and take") + " no part in the quorum."
	checks.add("CONTROLLER_FILES_LOST", Failure, found, summary, fix)
}
