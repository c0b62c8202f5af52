package data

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
	"yakt/cmd/internal/progress"
	"yakt/controller/query"
	"yakt/raftlog/offline"
)

// Recover restores a quorum that has lost its majority for good. One remaining node becomes the
// only voter, and its log becomes the committed log. Without --yes, the command only reports the
// consequences.
type Recover struct {
	Dir string `arg:"" help:"The data directory with the highest last epoch, then the highest offset."`
	Yes bool   `help:"Change the data directory. Without this flag, the command only prints the consequences."`
	cli.Format
}

// maxPrintedBatches limits how many uncommitted batches are printed.
const maxPrintedBatches = 20

// recovery is the result of Recover. It describes the directory as it was before.
type recovery struct {
	storedLog
	Needed      bool              `json:"needed"`             // It is false if the node can serve alone already.
	SetAside    string            `json:"setAside,omitempty"` // This is the verdict that the recovery ends.
	Done        bool              `json:"done"`
	Uncommitted []json.RawMessage `json:"uncommittedBatches"` // the first ones

	dir, addr   string
	members     []string
	moreBatches int
}

// Run implements cli.Command.
func (c *Recover) Run(_ context.Context, screen io.Writer) (_ cli.Result, err error) {
	s, err := datadir.OpenStopped(c.Dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	r := &recovery{storedLog: storedLogOf(s), SetAside: s.Verdict(), dir: c.Dir, addr: s.Self().Addr}
	r.Needed = !s.Alone() || r.SetAside != ""
	if !r.Needed {
		return r, nil
	}
	img, err := datadir.ReplayLog(s, progress.New(screen))
	if err != nil {
		return nil, err
	}
	if all := datadir.UnsupportedFeatures(img); len(all) > 0 {
		return nil, fmt.Errorf("this release does not support %s=%d; recover %s with the release of YAKt that has "+
			"run on it", all[0].Name, all[0].Level, c.Dir)
	}
	err = r.addDetails(s)
	if err == nil && c.Yes {
		err, r.Done = s.Recover(img.AfterLoss(time.Now())), true
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// addDetails adds the members, and the batches that the recovery commits.
func (r *recovery) addDetails(s *offline.Directory) error {
	for _, m := range s.Members() {
		role := "voter"
		if !m.Voter {
			role = "not a voter yet"
		}
		if m == s.Self() {
			role += ", this node"
		}
		r.members = append(r.members,
			fmt.Sprintf("node %d at %s, directory id %s: %s", m.NodeID, m.Addr, m.DirectoryID, role))
	}
	for b, err := range s.Batches() {
		switch {
		case err != nil:
			return err
		case b.BaseOffset() < r.Committed:
		case len(r.Uncommitted) == maxPrintedBatches:
			r.moreBatches++
		default:
			line, _ := new(Dump).appendBatch(nil, b) // the JSON of an unreadable record has the error
			r.Uncommitted = append(r.Uncommitted, line)
		}
	}
	return nil
}

func (r *recovery) Text(w io.Writer) {
	fmt.Fprintln(w, r.storedLog)
	if !r.Needed {
		fmt.Fprintln(w, "This node is the only voter. There is nothing to recover; start it as usual.")
		return
	}
	fmt.Fprintf(w, "\nMembers of the quorum:\n  %s\n", strings.Join(r.members, "\n  "))
	fmt.Fprintln(w, "\nThe recovery makes this node the only voter, in an epoch that no other one can reach.")
	if r.SetAside != "" {
		fmt.Fprintln(w)
		cli.Line(w, "This directory is set aside, because %s.", r.SetAside)
		fmt.Fprintln(w, "The recovery ends that. Stop all other controllers before you start this node, "+
			"or it may give way to them.")
	}
	fmt.Fprintf(w, "\nIn this log, %s.\n", r.certainty())
	if r.Committed < r.End {
		fmt.Fprintf(w, "The recovery commits these %d records, offsets %d to %d:\n",
			r.End-r.Committed, r.Committed, r.End-1)
	}
	for _, batch := range r.Uncommitted {
		fmt.Fprintf(w, "  %s\n", batch)
	}
	if r.moreBatches > 0 {
		fmt.Fprintf(w, "  and %d more batches; to see them, run: %s\n", r.moreBatches, query.Command("dump", []string{r.dir}))
	}

	lost := fmt.Sprintf("more records, from offset %d on", r.End)
	condition := "If the other controllers are lost for good"
	if r.SetAside != "" {
		lost = "records that this log lacks, at any offset"
		condition = "To continue this log and give up theirs"
	}
	fmt.Fprintf(w, `
The other controllers may have committed %s. These are lost.
A broker that knows any of them waits and keeps serving clients. Once this node runs, it logs each
such broker, with the step that it needs.
`, lost)
	if !r.Done {
		fmt.Fprintf(w, "\nNothing has changed. %s, run:\n  %s\n",
			condition, query.Command("quorum recover", []string{r.dir}, "--yes"))
		return
	}
	fmt.Fprintf(w, "\nNode %d is now the only voter. Start it with its usual command.\n"+
		"Never start another old controller on its old data directory.\n"+
		"Move these directories elsewhere, and start their controllers with empty ones and: -e %[1]d/%s\n", r.NodeID, r.addr)
}
