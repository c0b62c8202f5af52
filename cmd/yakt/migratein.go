package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// migrateInCmd writes a data directory that continues the log of an Apache controller. Without
// --yes it only reports.
//
//	migratechoose.go  chooses the log to continue
//	migratefollow.go  with --from, prepares the directory while the old controllers run
//	migratewatch.go   notices when they stop
//	migraterunning.go without --from, notices those that still run
type migrateInCmd struct {
	Dir    string   `arg:"" optional:"" help:"${migrate_dir_help}"`
	Others []string `arg:"" optional:"" help:"Those of other controllers. The newest log counts, and all are sealed."`

	DataDir    string `short:"d" required:"" placeholder:"NEW" help:"The data directory to write: a new or empty one."`
	NodeID     *int32 `short:"i" placeholder:"ID" help:"Id of the new node (default: that of the first directory)."`
	Advertise  string `short:"a" placeholder:"HOST:PORT" help:"${migrate_addr_help}"`
	Yes        bool   `help:"Write the new directory and seal the old one."`
	Undo       bool   `help:"Remove the new directory, and let the old controller start again."`
	AcceptLoss bool   `help:"Continue although acknowledged changes may be missing."`

	followFlags
	probe voterProbe
}

// Run implements the command for kong.
func (c *migrateInCmd) Run() error {
	client, err := c.client()
	if err != nil {
		return err
	}
	c.probe = client.probe
	return c.run(os.Stdout)
}

func (c *migrateInCmd) run(stdout io.Writer) error {
	if !c.Yes && !c.Undo && c.From == "" { // it only reads
		return c.move(stdout)
	}
	return migrate.Reserve(c.DataDir, func() error { return c.move(stdout) })
}

func (c *migrateInCmd) move(stdout io.Writer) (err error) {
	switch {
	case c.Dir == "" && (c.From == "" || c.Undo):
		return errors.New("the log directory of the old controller is missing; add it after `migrate in`")
	case c.NodeID != nil && *c.NodeID < 0:
		return errors.New("the id is negative; set -i to 0 or more")
	case c.Undo:
		err = c.undo(stdout)
	case c.From != "":
		err = c.followAndMove(stdout)
	default:
		err = migrate.CheckMove(c.dirs(), c.DataDir)
		if err == nil || !c.Yes && errors.As(err, new(*migrate.MovedError)) { // the report tells of the seal
			err = c.moveStopped(nil, stdout)
		}
	}
	if err != nil || !c.Yes && !c.Undo {
		return err
	}
	return migrate.RemoveCopy(migrate.CopyBeside(c.DataDir))
}

func (c *migrateInCmd) dirs() []string {
	if c.Dir == "" {
		return nil
	}
	return append([]string{c.Dir}, c.Others...)
}

// followAndMove reports mistakes while the old controllers still run. Then it waits for their stop.
func (c *migrateInCmd) followAndMove(stdout io.Writer) (err error) {
	copied := &runningCopy{dir: migrate.CopyBeside(c.DataDir), goal: -1, progress: newProgress(stdout)}
	p := &preparation{runningCopy: copied, cmd: c, stdout: stdout}
	var readable []string
	for _, dir := range c.dirs() {
		id, _, err := migrate.ReadIdentity(dir)
		err = cmp.Or(err, migrate.CheckApache(dir))
		if err != nil && !c.AcceptLoss {
			return fmt.Errorf("%w\nif it is lost, acknowledged changes may be missing; then add --accept-loss", err)
		}
		if err == nil {
			readable, p.named = append(readable, dir), append(p.named, id.Node)
			p.cluster, c.NodeID = id.Cluster, cmp.Or(c.NodeID, &id.Node)
		}
	}
	if err := migrate.CheckMove(readable, c.DataDir); err != nil {
		return err
	}
	for _, dir := range readable {
		if err := migrate.CheckSeal(dir); err != nil {
			return err
		}
	}
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.follow(context.Background()); err != nil {
		return err
	}
	if !c.Yes && p.live {
		_, err := fmt.Fprintf(stdout, "%s has the log up to offset %d. Nothing else has changed.\n"+
			"With --yes, the command keeps following, and tells you when to stop the controllers.\n",
			p.dir, p.known.Committed)
		return err
	}
	if err := c.completeFrom(p.known.Quorum); err != nil {
		return err
	}
	return c.moveStopped(p, stdout)
}

// moveStopped continues the newest log of stopped controllers. Without --from, p is nil.
func (c *migrateInCmd) moveStopped(p *preparation, stdout io.Writer) (err error) {
	logs, err := c.openOld(stdout)
	defer func() { err = errors.Join(err, logs.close()) }()
	if err != nil {
		return err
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
		return err
	}
	if !c.Yes {
		advice := chooseNewest
		if old.Follows() {
			advice = strings.Replace(advice, "other controllers", "other brokers", 1)
		}
		_, err := io.WriteString(stdout, advice)
		return err
	}
	img, err := p.addRest(old)
	if err != nil {
		return err
	}
	if img == nil {
		if img, err = replayApache(old, newProgress(stdout)); err != nil {
			return err
		}
	}
	if p == nil {
		if err := c.probe.checkStopped(voterAddresses(img, old.VoterIDs()), c.AcceptLoss, stdout); err != nil {
			return err
		}
	}
	// A single voter commits each record at once. A broker with more of them shows that the directory
	// is an old copy.
	alone := len(old.VoterIDs()) == 1
	old.Complete = doubt == nil && !lossy && !alone
	old.Replaces(logs)
	if err := c.write(old, img, lossy, newProgress(stdout)); err != nil {
		return err
	}
	c.printSteps(logs, lossy, stdout)
	switch {
	case lossy:
	case doubt != nil:
		fmt.Fprintf(stdout, unprovenIn, doubt)
	case alone:
		fmt.Fprintf(stdout, "If %s is an older copy of the controller's directory, repeat this command with --undo.\n",
			old.Dir())
	}
	return nil
}

const unprovenIn = `
Warning: this log is not proven complete, because %v.
Compare epoch and end there before you start the node. If theirs is newer, repeat this command with --undo.
After the start, brokers that know more keep serving clients, and "yakt quorum status" names them. Then see
"After a migration from the wrong directory" in docs/migration.md.
`

// complete takes the id and the address of the old controller, unless the flags have others.
func (c *migrateInCmd) complete(old *migrate.Apache) error {
	if c.NodeID == nil && old.Follows() {
		return fmt.Errorf("node %d is no controller, so %s is the copy of a broker; "+
			"choose an id for the new controller with -i", old.Node, c.Dir)
	}
	c.NodeID = cmp.Or(c.NodeID, &old.Node)
	addr, _ := old.Voters.Address(old.Node)
	return c.completeAddress(addr)
}

// completeFrom is complete for a running quorum. Without a directory, the node replaces the leader.
func (c *migrateInCmd) completeFrom(q wire.Quorum) error {
	c.NodeID = cmp.Or(c.NodeID, &q.Leader)
	return c.completeAddress(q.Voters[*c.NodeID])
}

func (c *migrateInCmd) completeAddress(old string) error {
	c.Advertise = cmp.Or(c.Advertise, old)
	if c.Advertise == "" {
		return errors.New("the log has no address of this controller; add it with -a, as brokers know it")
	}
	_, _, err := splitAddr(c.Advertise, false)
	return err
}

// write writes the new directory, and seals the old ones. img is the state at the end of the log.
func (c *migrateInCmd) write(old *migrate.Apache, img *image.Image, lossy bool, progress *progress) error {
	if err := checkNoBroker(img, *c.NodeID); err != nil {
		return err
	}
	copied := func(offset int64) { progress.show("copied up to offset %d of %d", offset, old.End) }
	first := img.AfterMigration(time.Now())
	if lossy {
		first = img.AfterLoss(first.Time)
	}
	if err := old.Restore(c.DataDir, *c.NodeID, c.Advertise, first, copied); err != nil {
		return err
	}
	if err := noteOldControllers(migrate.Unfinished(c.DataDir), img); err != nil {
		return err
	}
	// Without the note, the first start would have to replay the log once more.
	if err := protectionOf(img, *c.NodeID).write(migrate.Unfinished(c.DataDir)); err != nil {
		return err
	}
	return old.Finish(c.DataDir)
}

// checkNoBroker refuses the id of a broker for a new controller.
func checkNoBroker(img *image.Image, id int32) error {
	if _, isBroker := img.Broker(id); isBroker {
		return fmt.Errorf("a broker has the id %d; choose another one with -i", id)
	}
	return nil
}

func (c *migrateInCmd) printSteps(sealed oldLogs, lossy bool, stdout io.Writer) {
	fmt.Fprintf(stdout, "\n%s continues the log", c.DataDir)
	for _, old := range sealed {
		fmt.Fprintf(stdout, ", and %s is sealed", old.Dir())
	}
	fmt.Fprintf(stdout, `.
FILE is the properties file of the old controller. Start the node now:
  yakt server -i %d -a %s -d %s --config FILE
On each of the other controllers:
  yakt migrate seal OLD-DIR
  yakt server -i ID -a HOST:PORT -d EMPTY-DIR -e %[1]d/%[2]s --config FILE
`, *c.NodeID, c.Advertise, c.DataDir)
	for _, old := range sealed {
		if old.Follows() {
			fmt.Fprintf(stdout, "Once the node runs, let the broker start again:\n  yakt migrate seal %s --undo\n",
				old.Dir())
		}
	}
	if lossy {
		fmt.Fprintln(stdout, "`yakt quorum status` then names each broker that knows newer records.")
	}
}

// undo gives the old side back, unless the new one has ever led.
func (c *migrateInCmd) undo(stdout io.Writer) error {
	if err := migrate.Undo(c.dirs(), c.DataDir); err != nil {
		return stopFirst(err)
	}
	_, err := fmt.Fprintf(stdout, "The old controller can start on %s again.\n", strings.Join(c.dirs(), ", "))
	return err
}
