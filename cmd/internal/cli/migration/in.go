package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/byhand"
	"yakt/cmd/internal/migration/election"
	"yakt/controller/query"
	"yakt/raftlog/migrate"
)

// In writes a data directory that continues the log of an Apache controller. Without
// --yes it only reports.
type In struct {
	Dir    string   `arg:"" optional:"" help:"The log directory of a stopped Apache controller, or else of a broker."`
	Others []string `arg:"" optional:"" help:"Those of other controllers. The newest log counts, and all are sealed."`

	DataDir    string `short:"d" required:"" placeholder:"NEW" help:"The data directory to write: a new or empty one."`
	NodeID     *int32 `short:"i" placeholder:"ID" help:"Id of the new node (default: that of the first directory)."`
	Advertise  string `short:"a" placeholder:"HOST:PORT" help:"Address of the new node (default: that of the old one)."`
	Yes        bool   `help:"Write the new directory and seal the old one."`
	Undo       bool   `help:"Remove the new directory, and let the old controller start again."`
	AcceptLoss bool   `help:"Continue although acknowledged changes may be missing."`

	client.Flags `set:"server_help=Follow these running controllers until they stop. Also --from."`
	cli.Format
}

// Run implements cli.Command.
func (c *In) Run(ctx context.Context, screen io.Writer) (result cli.Result, err error) {
	cluster, err := c.Client()
	switch {
	case err != nil:
		return nil, err
	case c.Dir == "" && (len(cluster.Servers) == 0 || c.Undo):
		return nil, errors.New("the log directory of the old controller is missing; add it after `migrate in`")
	case c.NodeID != nil && *c.NodeID < 0:
		return nil, errors.New("the id is negative; set -i to 0 or more")
	}
	in := &byhand.In{
		Dirs: c.dirs(), DataDir: c.DataDir, NodeID: c.NodeID, Advertise: c.Advertise,
		Yes: c.Yes, AcceptLoss: c.AcceptLoss, Cluster: cluster, Screen: screen,
	}
	if !c.Yes && !c.Undo && c.Server == "" { // it only reads
		return c.migrateOrUndo(ctx, in)
	}
	err = migrate.Reserve(c.DataDir, func() (err error) {
		if result, err = c.migrateOrUndo(ctx, in); err != nil || !c.Yes && !c.Undo {
			return err
		}
		return migrate.RemoveCopy(migrate.CopyBeside(c.DataDir))
	})
	return result, err
}

func (c *In) dirs() []string {
	if c.Dir == "" {
		return nil
	}
	return append([]string{c.Dir}, c.Others...)
}

func (c *In) migrateOrUndo(ctx context.Context, in *byhand.In) (cli.Result, error) {
	if c.Undo { // unless the new side has ever led
		if err := migrate.Undo(in.Dirs, c.DataDir); err != nil {
			return nil, datadir.WithStopAdvice(err)
		}
		return startable{in.Dirs, "The old controller can start on %s again."}, nil
	}
	o, err := in.Run(ctx)
	if err != nil {
		return nil, err
	}
	if o.Copy != "" {
		return prepared{o.Copy, o.Committed}, nil
	}
	done := continued{c.DataDir, *in.NodeID, in.Advertise, nil, o.Lossy, o.Warning, o.Logs}
	compared := comparison{others: "brokers"}
	for _, old := range o.Logs {
		done.Sealed, compared.Logs = append(done.Sealed, old.Dir()), append(compared.Logs, byhand.EndOf(old))
		if !old.Follows() {
			compared.others = "controllers"
		}
	}
	if !c.Yes {
		return compared, nil
	}
	return done, nil
}

// prepared is the result of In while the old controllers run, without --yes.
type prepared struct {
	Copy string `json:"copy"`
	End  int64  `json:"endOffset"`
}

func (p prepared) Text(w io.Writer) {
	fmt.Fprintf(w, "%s has the log up to offset %d. Nothing else has changed.\n"+
		"With --yes, the command keeps following, and tells you when to stop the controllers.\n", p.Copy, p.End)
}

// continued is the result of In with --yes.
type continued struct {
	DataDir string   `json:"dataDir"`
	NodeID  int32    `json:"nodeId"`
	Addr    string   `json:"address"`
	Sealed  []string `json:"sealed"`
	Lossy   bool     `json:"mayLackChanges"`
	Warning string   `json:"warning"`

	logs []*migrate.Apache
}

// endsWithRetirement reports whether a log ends with a take-over from combined nodes that has not finished.
func endsWithRetirement(old *migrate.Apache) bool {
	var e election.Electorate
	for b, err := range old.Batches() {
		if err == nil {
			_ = e.ApplyBatch(b) // the log has been replayed
		}
	}
	return e.Successor != nil
}

func (c continued) Text(w io.Writer) {
	fmt.Fprintf(w, "\n%s continues the log", c.DataDir)
	for _, old := range c.logs {
		fmt.Fprintf(w, ", and %s is sealed", old.Dir())
	}
	if slices.ContainsFunc(c.logs, endsWithRetirement) {
		fmt.Fprintln(w, ".\nThis log has retired combined nodes. Start YAKt's nodes as before, with --take-over, and seal nothing else.")
		return
	}
	fmt.Fprintf(w, `.
FILE is the properties file of the old controller. Start the node now:
  yakt server -i %d -a %s -d %s --config FILE
On each of the other controllers:
  yakt migrate seal OLD-DIR
  yakt server -i ID -a HOST:PORT -d EMPTY-DIR -e %[1]d/%[2]s --config FILE
`, c.NodeID, query.ShellWord(c.Addr), query.ShellWord(c.DataDir))
	for _, old := range c.logs {
		if old.Follows() {
			fmt.Fprintf(w, "Once the node runs, let the broker start again:\n  %s\n",
				query.Command("migrate seal", []string{old.Dir()}, "--undo"))
		}
	}
	if c.Lossy {
		fmt.Fprintln(w, "`yakt quorum status` then names each broker that knows newer records.")
	}
	fmt.Fprint(w, c.Warning)
}
