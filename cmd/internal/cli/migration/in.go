package migration

// This file has `yakt migrate in`, the migration by hand from Apache's controllers to YAKt. The command writes a data
// directory from the newest log of the stopped controllers. It seals their directories, with a marker because of which
// no controller starts on them, so that at most one of the two sides can run. With --server it copies the log ahead of
// time, while the old controllers still run. Package byhand does the work, and this file prints the next steps.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/byhand"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/raftlog/migrate"
	"yakt/records/text/shell"
)

// In writes a data directory that continues the log of an Apache controller. Without
// --yes it only reports.
type In struct {
	Dir    string   `arg:"" optional:"" help:"The log directory of a stopped Apache controller or, as a last resort, of a broker."`
	Others []string `arg:"" optional:"" help:"Log directories of the other controllers. The newest log is imported, and all are sealed (locked against any start)."`

	DataDir    string `short:"d" required:"" placeholder:"NEW" help:"The data directory to write. It must be new or empty."`
	NodeID     *int32 `short:"i" placeholder:"ID" help:"Id of the new node (default: the id in the first directory)."`
	Advertise  string `short:"a" placeholder:"HOST:PORT" help:"Address of the new node (default: the old controller's address)."`
	Yes        bool   `help:"Write the new directory, and seal the old one so that no controller starts on it."`
	Undo       bool   `help:"Undo the import: delete the new directory, and let the old controller start again."`
	AcceptLoss bool   `help:"Continue although acknowledged changes may be missing."`

	client.Flags `set:"server_help=Replicate the log from these running controllers until they stop. Alias: --from."`
	cli.Format
	cli.DryRunFlag
}

// Run implements cli.Command.
func (c *In) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if err := c.CheckUndo(c.Undo); err != nil {
		return nil, err
	}
	c.Yes = c.Confirms(c.Yes)

	cluster, err := c.Client()
	if err != nil {
		return nil, err
	}
	// Running controllers can take the place of a directory, except for an undo.
	needsDir := len(cluster.Servers) == 0 || c.Undo
	if needsDir && c.Dir == "" {
		return nil, errors.New("specify the log directory of the old controller, as in `yakt migrate in DIR -d NEW` for a preview")
	}
	if c.NodeID != nil && *c.NodeID < 0 {
		return nil, errors.New("the id is negative; set -i to 0 or more")
	}

	for _, dir := range c.dirs() {
		if err := datadir.Inspect(dir).CheckApacheDir(); err != nil {
			return nil, err
		}
	}
	c.DataDir = datadir.Inspect(c.DataDir).Data

	job := &byhand.In{
		Dirs:       c.dirs(),
		DataDir:    c.DataDir,
		NodeID:     c.NodeID,
		Advertise:  c.Advertise,
		Yes:        c.Yes,
		AcceptLoss: c.AcceptLoss,
		Cluster:    cluster,
		Screen:     screen,
	}

	// Even a dry run writes with --server: it keeps a copy of the log beside the data directory.
	dryRun := !c.Yes && !c.Undo
	onlyReads := dryRun && c.Server == ""
	if onlyReads {
		return c.migrateOrUndo(ctx, job)
	}

	owner := datadir.OwnerOf(c.DataDir)

	// The reservation keeps a second command from removing or completing the unfinished files of this one.
	var result cli.Result
	err = migrate.Reserve(c.DataDir, func() (err error) {
		result, err = c.migrateOrUndo(ctx, job)
		if err != nil || dryRun {
			return err // The copy stays, and the next run continues it.
		}
		return migrate.RemoveCopy(migrate.CopyBeside(c.DataDir))
	})
	if _, isWritten := result.(continued); isWritten && err == nil {
		err = owner.GiveFiles()
	}
	return result, err
}

// dirs returns all old directories that the arguments name.
func (c *In) dirs() []string {
	if c.Dir == "" {
		return nil
	}
	return append([]string{c.Dir}, c.Others...)
}

// migrateOrUndo does what the flags ask for, and returns the result that fits how far it has come.
func (c *In) migrateOrUndo(ctx context.Context, job *byhand.In) (cli.Result, error) {
	// Undo refuses once a node has started on the new directory, since brokers can then know records that the old
	// ones lack.
	if c.Undo {
		if err := migrate.Undo(job.Dirs, c.DataDir); err != nil {
			return nil, datadir.WithStopAdvice(err)
		}
		return startable{Dirs: job.Dirs, format: "The old controller can start on %s again."}, nil
	}

	outcome, err := job.Run(ctx)
	if err != nil {
		return nil, err
	}
	oldControllersRun := outcome.Copy != ""
	if oldControllersRun {
		return prepared{Copy: outcome.Copy, End: outcome.Committed}, nil
	}
	if !c.Yes {
		return compareLogs(outcome.Logs), nil
	}

	// Run has filled in the id and the address, if the flags had none.
	result := continued{
		DataDir: c.DataDir,
		NodeID:  *job.NodeID,
		Addr:    job.Advertise,
		Lossy:   outcome.Lossy,
		Warning: outcome.Warning,
		logs:    outcome.Logs,
		beside:  outcome.BesideCombined,
	}
	for _, old := range outcome.Logs {
		result.Sealed = append(result.Sealed, old.Dir())
	}
	return result, nil
}

// compareLogs returns the result of a dry run. The operator is to compare the logs with those of the other controllers,
// or with those of the other brokers if all of them are copies that brokers keep.
func compareLogs(logs []*migrate.Apache) comparison {
	result := comparison{others: "controllers"}
	if areOfBrokers(logs) {
		result.others = "brokers"
	}
	for _, old := range logs {
		result.Logs = append(result.Logs, byhand.EndOf(old))
	}
	return result
}

// areOfBrokers reports whether all logs come from brokers, which only follow the quorum. Their import is a disaster
// recovery, not a migration.
func areOfBrokers(logs []*migrate.Apache) bool {
	isOfController := func(old *migrate.Apache) bool { return !old.Follows() }
	return len(logs) > 0 && !slices.ContainsFunc(logs, isOfController)
}

// prepared is the result of In while the old controllers run, without --yes.
type prepared struct {
	// Copy is the directory that has the copy of their log.
	Copy string `json:"copy"`
	// End is the offset up to which the copy has that log.
	End int64 `json:"endOffset"`
}

func (p prepared) Text(w io.Writer) {
	fmt.Fprintf(w, "%s has a copy of the metadata log up to offset %d. Nothing else has changed.\nWith --yes, "+
		"the command keeps replicating the log, and tells you when to stop the controllers.\n", p.Copy, p.End)
}

// continued is the result of In with --yes.
type continued struct {
	DataDir string `json:"dataDir"`
	NodeID  int32  `json:"nodeId"`
	Addr    string `json:"address"`
	// Sealed has the old directories.
	Sealed []string `json:"sealed"`
	// Lossy says that acknowledged changes may be missing.
	Lossy bool `json:"mayLackChanges"`
	// Warning is a text for the operator, which may be empty.
	Warning string `json:"warning"`

	// logs has the logs in the old directories.
	logs []*migrate.Apache
	// beside says that YAKt's nodes run beside combined nodes. Those are brokers, so nobody may be told to seal them.
	beside bool
}

// endsWithRetirement reports whether a log ends with a take-over from combined nodes that has not finished. Those nodes
// are broker and controller in one process. The retirement is the record that makes a node of YAKt the only voter.
func endsWithRetirement(old *migrate.Apache) bool {
	// The migration has replayed the log without an error, so errors are not expected here.
	var electorate election.Electorate
	for batch, err := range old.Batches() {
		if err == nil {
			_ = electorate.ApplyBatch(batch)
		}
	}
	return electorate.Successor != nil
}

func (c continued) Text(w io.Writer) {
	// The text below ends this sentence.
	fmt.Fprintf(w, "\n%s has the imported log", c.DataDir)
	for _, old := range c.logs {
		fmt.Fprintf(w, ", and %s is sealed", old.Dir())
	}

	if slices.ContainsFunc(c.logs, endsWithRetirement) {
		fmt.Fprintln(w, ".\nThis log ends in an unfinished take-over, which has removed the combined nodes from the voters.\n"+
			"Start YAKt's nodes with the same flags as before, including --take-over. Do not seal any other directory.")
		return
	}

	switch {
	case c.beside:
		fmt.Fprintln(w, ".\nStart YAKt's nodes with the same flags as before: this node on that imported log, "+
			"and the others with empty directories.\nDo not seal any other directory. "+
			"Keep the nodes' old directories until the cluster is healthy.")
	case areOfBrokers(c.logs):
		fmt.Fprintf(w, ".\nStart controller %d with its usual settings, and then the other controllers with empty directories.\n"+
			"Their settings or --peers must list controller %[1]d, or they start new clusters.\n"+
			"Keep their old directories, but never start a controller on them again.\n", c.NodeID)
	default:
		fmt.Fprintf(w, `.
FILE is the properties file of the old controller. Start the node now:
  yakt server -i %d -a %s -d %s --config FILE
On each of the other controllers:
  yakt migrate seal OLD-DIR
  yakt server -i ID -a HOST:PORT -d EMPTY-DIR -e %[1]d/%[2]s --config FILE
`, c.NodeID, shell.Word(c.Addr), shell.Word(c.DataDir))
	}

	// The directory of a broker has been sealed like the others, but the broker has to start on it again.
	for _, old := range c.logs {
		isOfBroker := old.Follows()
		if isOfBroker {
			fmt.Fprintf(w, "If a broker still needs the sealed directory, unseal it once the new controller runs:\n  %s\n",
				shell.Command("migrate seal", []string{old.Dir()}, "--undo"))
		}
	}
	if c.Lossy {
		fmt.Fprintln(w, "`yakt status` then lists each broker whose metadata log is ahead of the quorum's.")
	}
	fmt.Fprint(w, c.Warning)
}
