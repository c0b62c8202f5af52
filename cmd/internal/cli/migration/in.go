package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// In writes a data directory that continues the log of an Apache controller. Without
// --yes it only reports.
//
//	choose.go  chooses the log to continue
//	follow.go  with --from, prepares the directory while the old controllers run
//	watch.go   notices when they stop
//	running.go without --from, notices those that still run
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

	cluster *client.Client
	probe   voterProbe // nil: that of the client
}

// Run implements cli.Command.
func (c *In) Run(ctx context.Context, screen io.Writer) (result cli.Result, err error) {
	if c.cluster, err = c.Client(); err != nil {
		return nil, err
	}
	if c.probe == nil {
		c.probe = probeWith(c.cluster)
	}
	if !c.Yes && !c.Undo && c.Server == "" { // it only reads
		return c.move(ctx, screen)
	}
	err = migrate.Reserve(c.DataDir, func() error {
		result, err = c.move(ctx, screen)
		return err
	})
	return result, err
}

func (c *In) move(ctx context.Context, screen io.Writer) (result cli.Result, err error) {
	switch {
	case c.Dir == "" && (c.Server == "" || c.Undo):
		return nil, errors.New("the log directory of the old controller is missing; add it after `migrate in`")
	case c.NodeID != nil && *c.NodeID < 0:
		return nil, errors.New("the id is negative; set -i to 0 or more")
	case c.Undo:
		err = datadir.StopFirst(migrate.Undo(c.dirs(), c.DataDir)) // unless the new side has ever led
		result = startable{c.dirs(), "The old controller can start on %s again."}
	case c.Server != "":
		result, err = c.followAndMove(ctx, screen)
	default:
		err = migrate.CheckMove(c.dirs(), c.DataDir)
		if err == nil || !c.Yes && errors.As(err, new(*migrate.MovedError)) { // the report tells of the seal
			result, err = c.moveStopped(nil, screen)
		}
	}
	if err != nil {
		return nil, err
	}
	if !c.Yes && !c.Undo {
		return result, nil
	}
	return result, migrate.RemoveCopy(migrate.CopyBeside(c.DataDir))
}

func (c *In) dirs() []string {
	if c.Dir == "" {
		return nil
	}
	return append([]string{c.Dir}, c.Others...)
}

// followAndMove reports mistakes while the old controllers still run. Then it waits for their stop.
func (c *In) followAndMove(ctx context.Context, screen io.Writer) (_ cli.Result, err error) {
	p := &preparation{RunningCopy: client.NewCopy(migrate.CopyBeside(c.DataDir), screen), cmd: c, screen: screen}
	var readable []string
	for _, dir := range c.dirs() {
		id, _, err := migrate.ReadIdentity(dir)
		err = cmp.Or(err, migrate.CheckApache(dir))
		if err != nil && !c.AcceptLoss {
			return nil, fmt.Errorf("%w\nif it is lost, acknowledged changes may be missing; then add --accept-loss",
				err)
		}
		if err == nil {
			readable, p.named = append(readable, dir), append(p.named, id.Node)
			p.cluster, c.NodeID = id.Cluster, cmp.Or(c.NodeID, &id.Node)
		}
	}
	if err := migrate.CheckMove(readable, c.DataDir); err != nil {
		return nil, err
	}
	for _, dir := range readable {
		if err := migrate.CheckSeal(dir); err != nil {
			return nil, err
		}
	}
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.follow(ctx); err != nil {
		return nil, err
	}
	if !c.Yes && p.live {
		return prepared{p.Dir, p.known.Committed}, nil
	}
	if err := c.completeFrom(p.known.Quorum); err != nil {
		return nil, err
	}
	return c.moveStopped(p, screen)
}

// moveStopped continues the newest log of stopped controllers. Without --from, p is nil.
func (c *In) moveStopped(p *preparation, screen io.Writer) (_ cli.Result, err error) {
	logs, err := c.openOld(screen)
	defer func() { err = errors.Join(err, logs.close()) }()
	if err != nil {
		return nil, err
	}
	var old *migrate.Apache
	var lossy bool
	var doubt error
	if p != nil {
		old, lossy, err = p.choose(logs)
	} else {
		old, err = logs.newest(), c.complete(logs[0])
		lossy, doubt = old.Follows() || c.AcceptLoss, logs.doubt()
	}
	if err != nil {
		return nil, err
	}
	if !c.Yes {
		return logs.comparison(), nil
	}
	img, err := p.addRest(old)
	if err != nil {
		return nil, err
	}
	if img == nil {
		if img, err = datadir.CheckLog(old, progress.New(screen)); err != nil {
			return nil, err
		}
	}
	if p == nil {
		if err := c.probe.checkStopped(datadir.VoterAddresses(img, old.VoterIDs()), c.AcceptLoss, screen); err != nil {
			return nil, err
		}
	}
	// A single voter commits each record at once. A broker with more of them shows that the directory
	// is an old copy.
	alone := len(old.VoterIDs()) == 1
	old.Complete = doubt == nil && !lossy && !alone
	old.Replaces(logs)
	if err := c.write(old, img, lossy, progress.New(screen)); err != nil {
		return nil, err
	}
	done := continued{DataDir: c.DataDir, NodeID: *c.NodeID, Addr: c.Advertise, Lossy: lossy, logs: logs}
	for _, old := range logs {
		done.Sealed = append(done.Sealed, old.Dir())
	}
	switch {
	case lossy:
	case doubt != nil:
		done.Warning = fmt.Sprintf(unprovenIn, doubt)
	case alone:
		done.Warning = fmt.Sprintf(
			"If %s is an older copy of the controller's directory, repeat this command with --undo.\n", old.Dir())
	}
	return done, nil
}

const unprovenIn = `
Warning: this log is not proven complete, because %v.
Compare epoch and end there before you start the node. If theirs is newer, repeat this command with --undo.
After the start, brokers that know more keep serving clients, and "yakt quorum status" names them. Then see
"After a migration from the wrong directory" in docs/migration-by-hand.md.
`

// complete takes the id and the address of the old controller, unless the flags have others.
func (c *In) complete(old *migrate.Apache) error {
	if c.NodeID == nil && old.Follows() {
		return fmt.Errorf("node %d is not a controller, so %s is the copy of a broker; "+
			"choose an id for the new controller with -i", old.Node, c.Dir)
	}
	c.NodeID = cmp.Or(c.NodeID, &old.Node)
	addr, _ := old.Voters.Address(old.Node)
	return c.completeAddress(addr)
}

// completeFrom is complete for a running quorum. Without a directory, the node replaces the leader.
func (c *In) completeFrom(q wire.Quorum) error {
	c.NodeID = cmp.Or(c.NodeID, &q.Leader)
	return c.completeAddress(q.Voters[*c.NodeID])
}

func (c *In) completeAddress(old string) error {
	c.Advertise = cmp.Or(c.Advertise, old)
	if c.Advertise == "" {
		return errors.New("the log has no address of this controller; add it with -a, as brokers know it")
	}
	_, _, err := config.SplitAddr(c.Advertise)
	return err
}

// write writes the new directory, and seals the old ones. img is the state at the end of the log.
func (c *In) write(old *migrate.Apache, img *image.Image, lossy bool, steps *progress.Reporter) error {
	if err := datadir.CheckNoBroker(img, *c.NodeID); err != nil {
		return err
	}
	copied := func(offset int64) { steps.Offset("copied", offset, old.End) }
	first := img.AfterMigration(time.Now())
	if lossy {
		first = img.AfterLoss(first.Time)
	}
	if err := old.Restore(c.DataDir, *c.NodeID, c.Advertise, first, copied); err != nil {
		return err
	}
	if err := datadir.NoteMigration(migrate.Unfinished(c.DataDir), img, *c.NodeID); err != nil {
		return err
	}
	return old.Finish(c.DataDir)
}
