package data

// This file has `yakt quorum recover`, the last resort after a majority of the voters is lost. It can lose committed
// changes, so most of this file explains the consequences to the operator. Package offline changes the directory.
//
// The command also ends the quarantine of a node. Such a node was excluded from its quorum, for example
// because its log differs from that of the others, and has stored the reason.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/observe/progress"
	"yakt/raftlog/offline"
	"yakt/records/text/shell"
)

// Recover restores a quorum that has lost its majority for good. One remaining node becomes the
// only voter, and its log becomes the committed log. Without --yes, the command only reports the
// consequences.
type Recover struct {
	Dir string `arg:"" help:"The surviving data directory with the highest last epoch, then offset."`
	Yes bool   `help:"Perform the recovery. Otherwise only print the consequences."`
	cli.Format
	cli.DryRunFlag
}

// maxPrintedBatches limits how many uncommitted batches --json prints.
const maxPrintedBatches = 20

// joinUnderScripts says how the other controllers join a recovered or restored one, if they get no flags.
const joinUnderScripts = "If Kafka's scripts start the other controllers, run `kafka-storage.sh format --no-initial-controllers` on " +
	"each. Their properties files must list this node."

// recovery is the result of Recover. It describes the directory as it was before.
type recovery struct {
	storedLog
	// Contents is nil unless a recovery is needed.
	Contents *logContents `json:"contents,omitempty"`
	// Needed is false if the node can serve alone already.
	Needed bool `json:"needed"`
	// SetAside is the reason of the quarantine that the recovery ends. It is empty if the node is not quarantined.
	SetAside string `json:"setAside,omitempty"`
	// Done says that the directory has been changed.
	Done bool `json:"done"`
	// Uncommitted has the first batches that are not known to be committed, and that the recovery commits.
	Uncommitted []json.RawMessage `json:"uncommittedBatches"`

	// layout has the directory that the operator has named.
	layout datadir.Directory
	// addr is the address of the node, at which the other controllers will join it.
	addr string
	// members has a line of text for each member of the old quorum.
	members []string
}

// Run implements cli.Command.
func (c *Recover) Run(_ context.Context, screen io.Writer) (_ cli.Result, err error) {
	c.Yes = c.Confirms(c.Yes)

	layout := datadir.Inspect(c.Dir)
	owner := datadir.OwnerOf(layout.Data)
	defer func() { // This runs after the database is closed, and has written its last file.
		if c.Yes && err == nil {
			err = owner.GiveFiles()
		}
	}()

	stopped, err := datadir.OpenStopped(layout.Data)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stopped.Close()) }()

	result := &recovery{
		storedLog: storedLogOf(stopped),
		SetAside:  stopped.QuarantineReason(),
		layout:    layout,
		addr:      stopped.Self().Addr,
	}
	// Even an only voter does not serve while it is quarantined.
	result.Needed = !stopped.Alone() || result.SetAside != ""
	if !result.Needed {
		return result, nil
	}

	// The recovery commits the whole log. So this release must be able to replay all of it, and support its features.
	img, err := datadir.ReplayLog(stopped, progress.New(screen))
	if err != nil {
		return nil, err
	}
	unsupported := datadir.UnsupportedFeatures(img)
	if len(unsupported) > 0 {
		return nil, fmt.Errorf("this release does not support %s=%d; recover %s with the YAKt release that last ran on it",
			unsupported[0].Name, unsupported[0].Level, c.Dir)
	}

	result.Contents, err = contentsOf(stopped, img)
	if err != nil {
		return nil, err
	}
	result.addMembers(stopped)
	if err := result.addUncommitted(stopped); err != nil {
		return nil, err
	}
	if !c.Yes {
		return result, nil
	}

	// Lost records may have replaced any leader, and given out epochs. The records of AfterLoss put the partitions in doubt.
	if err := stopped.Recover(img.AfterLoss(time.Now())); err != nil {
		return nil, err
	}
	result.Done = true
	return result, nil
}

// addMembers adds a line for each member that the node's log lists.
func (r *recovery) addMembers(stopped *offline.Directory) {
	for _, m := range stopped.Members() {
		role := "voter"
		if !m.Voter {
			role = "not a voter yet"
		}
		if m == stopped.Self() {
			role += ", this node"
		}
		r.members = append(r.members,
			fmt.Sprintf("node %d at %s, directory id %s: %s", m.NodeID, m.Addr, m.DirectoryID, role))
	}
}

// addUncommitted adds the first batches that the recovery commits.
func (r *recovery) addUncommitted(stopped *offline.Directory) error {
	var dump Dump // Without flags, it hides secrets.
	for batch, err := range stopped.Batches() {
		if err != nil {
			return err
		}
		if batch.BaseOffset() < r.Committed {
			continue
		}
		if len(r.Uncommitted) == maxPrintedBatches {
			break
		}

		line, _ := dump.appendBatch(nil, batch) // The JSON of an unreadable record has the error.
		r.Uncommitted = append(r.Uncommitted, line)
	}
	return nil
}

func (r *recovery) Text(w io.Writer) {
	fmt.Fprintln(w, r.storedLog)
	if !r.Needed {
		fmt.Fprintln(w, "This node is the only voter. There is nothing to recover; start it as usual.")
		return
	}

	r.Contents.print(w)
	r.printQuorum(w)
	r.printUncommitted(w)
	r.printLoss(w)
	r.printNextStep(w)
}

// printQuorum prints the old members, and the role that this node has after the recovery.
func (r *recovery) printQuorum(w io.Writer) {
	fmt.Fprintf(w, "\nMembers of the quorum:\n  %s\n", strings.Join(r.members, "\n  "))
	fmt.Fprintln(w, "\nThe recovery makes this node the only voter, in a new epoch higher than that of any other controller.")
	if r.SetAside != "" {
		fmt.Fprintln(w)
		cli.Line(w, "This node is quarantined (excluded from the quorum), because %s.", r.SetAside)
		fmt.Fprintln(w, "The recovery lifts the quarantine. Stop all other controllers before you start this node, or it may be "+
			"quarantined again.")
	}
}

// printUncommitted says how many records the recovery commits, although the old quorum may not have.
func (r *recovery) printUncommitted(w io.Writer) {
	fmt.Fprintf(w, "\nIn this log, %s.\n", r.certainty())
	if r.Committed < r.End {
		fmt.Fprintf(w, "The recovery commits these %d records, offsets %d to %d. To see them, run: %s\n",
			r.End-r.Committed, r.Committed, r.End-1, shell.Command("dump", []string{r.layout.Dir}))
	}
}

// printLoss prints what the recovery may lose. Usually that is only what follows this log. But the log of a node that is
// quarantined may differ from that of the others before its end too.
func (r *recovery) printLoss(w io.Writer) {
	lost := fmt.Sprintf("more records, from offset %d on", r.End)
	if r.SetAside != "" {
		lost = "records at any offset that are missing from this log"
	}
	fmt.Fprintf(w, `
The other controllers may have committed %s. These records will be lost.
A broker that already has any of them keeps serving clients, but gets no metadata updates. Once this node
runs, it logs the id of each affected broker and what to do about it. Partitions whose leaders may have changed
then wait for the logs of all their replicas.
`, lost)
}

// printNextStep prints how to start the recovered quorum, or after a dry run how to carry the recovery out.
func (r *recovery) printNextStep(w io.Writer) {
	if r.Done {
		fmt.Fprintf(w, "\nNode %d is now the only voter. Start it with its usual command.\n"+
			"Never start another old controller on its old data directory.\n"+
			"On each other controller, move the data directory elsewhere and keep it.\n"+
			"Then start that controller with an empty directory and -e %[1]d/%s\n", r.NodeID, r.addr)
		if r.layout.IsNested() {
			fmt.Fprintln(w, joinUnderScripts)
		}
		return
	}

	condition := "If the other controllers are permanently lost"
	if r.SetAside != "" {
		condition = "To keep this log and discard the other controllers' logs"
	}
	fmt.Fprintf(w, "\nNothing has changed. %s, run:\n  %s\n",
		condition, shell.Command("quorum recover", []string{r.layout.Dir}, "--yes"))
}
