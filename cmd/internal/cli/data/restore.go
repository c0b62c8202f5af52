package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/raftlog/migrate"
)

// Restore writes a data directory from a backup. Its node leads alone, and other nodes can join
// it. Without --yes the command only reports.
type Restore struct {
	File      string `arg:"" help:"A file that yakt backup has written, or - for standard input."`
	DataDir   string `short:"d" required:"" placeholder:"NEW" help:"The data directory to write: a new or empty one."`
	NodeID    *int32 `short:"i" placeholder:"ID" help:"Id of the new node (default: that of an old controller)."`
	Advertise string `short:"a" placeholder:"HOST:PORT" help:"Address of the new node (default: that of the old one)."`
	Yes       bool   `help:"Write the new directory."`
	cli.Format
}

// Run implements cli.Command.
func (c *Restore) Run(_ context.Context, screen io.Writer) (cli.Result, error) {
	var r restored
	if err := migrate.Reserve(c.DataDir, func() error { return c.restore(&r, screen) }); err != nil {
		return nil, err
	}
	return r, nil
}

func (c *Restore) restore(r *restored, screen io.Writer) (err error) {
	if err := migrate.ClearAbandonedJoin(c.DataDir); err != nil {
		return err
	}
	if err := migrate.CheckMove(nil, c.DataDir); err != nil {
		return err
	}
	steps := progress.New(screen)
	dir := migrate.UnpackDir(c.DataDir)
	remove := cli.RemoveOnExit(func() error { return os.RemoveAll(dir) })
	defer func() { err = errors.Join(err, remove()) }()
	b, err := c.unpack(dir, func(bytes int64) { steps.Show("read %d MiB of the backup", bytes>>20) })
	if err != nil {
		return err
	}
	a, err := datadir.OpenApache(dir, steps)
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	img, err := datadir.CheckLog(a, steps)
	if err != nil {
		return err
	}
	if err := c.fillInIdentity(a, img); err != nil {
		return err
	}
	*r = restored{backupSummary: summaryOf(b, img), DataDir: c.DataDir, NodeID: *c.NodeID, Addr: c.Advertise, Written: c.Yes}
	for broker := range img.Brokers() {
		if !broker.Manual() {
			r.brokers = append(r.brokers, strconv.Itoa(int(broker.ID)))
		}
	}
	if !c.Yes {
		return nil
	}
	return c.write(a, img, steps)
}

func (c *Restore) unpack(dir string, progress func(int64)) (migrate.Backup, error) {
	if c.File != standardStream {
		return migrate.Unpack(c.File, dir, progress)
	}
	if cli.IsDevice(os.Stdin) {
		return migrate.Backup{}, errors.New("standard input has no backup; add < FILE, " +
			"and give kubectl exec or docker exec the flag -i without -t")
	}
	return migrate.UnpackStream(os.Stdin, "the backup on standard input", dir, progress)
}

// fillInIdentity takes the id and the address of an old controller, unless the flags have others.
func (c *Restore) fillInIdentity(a *migrate.Apache, img *image.Image) error {
	if c.NodeID == nil {
		if a.Voters == nil || len(a.Voters.Voters) == 0 {
			return errors.New("the backup does not name the controllers; choose an id for the new one with -i")
		}
		c.NodeID = &a.Voters.Voters[0].ID
	}
	if err := datadir.CheckNoBroker(img, *c.NodeID); err != nil {
		return err
	}
	if c.Advertise == "" {
		c.Advertise, _ = a.Voters.Address(*c.NodeID)
	}
	if c.Advertise == "" {
		return errors.New("the backup has no address of this controller; add it with -a, as brokers know it")
	}
	_, _, err := net.SplitHostPort(c.Advertise)
	return err
}

// write copies the log and ends it with records that protect the data on the brokers.
func (c *Restore) write(a *migrate.Apache, img *image.Image, steps *progress.Reporter) error {
	err := a.Restore(c.DataDir, *c.NodeID, c.Advertise, img.AfterLoss(time.Now()), func(offset int64) {
		steps.Offset("copied", offset, a.End)
	})
	if err != nil {
		return err
	}
	return a.Finish(c.DataDir)
}

type restored struct {
	backupSummary
	DataDir string `json:"dataDir"`
	NodeID  int32  `json:"nodeId"`
	Addr    string `json:"address"`
	Written bool   `json:"written"`

	brokers []string
}

func (r restored) Text(w io.Writer) {
	fmt.Fprintln(w, r.backupSummary)
	if !r.Written {
		r.explain(w)
		return
	}
	fmt.Fprintf(w, `
%s is complete. FILE is the properties file of the controller. Start the node:
  yakt server -i %d -a %s -d %[1]s --config FILE
On each other controller, with an empty directory:
  yakt server -i ID -a HOST:PORT -d EMPTY-DIR -e %[2]d/%[3]s --config FILE
Never start an old controller again. This command names each broker that knows newer records:
  yakt quorum status --server %[3]s
`, query.ShellWord(r.DataDir), r.NodeID, query.ShellWord(r.Addr))
}

func (r restored) explain(w io.Writer) {
	fmt.Fprintf(w, `
Each broker has a copy of this log, which may be newer. Leave the brokers running. Copy meta.properties
and %[5]s from the log directory of one into an empty folder, and look at that first:
  yakt migrate in FOLDER -d %[1]s -i %d -a %s
If it prints an end above %d, add --yes there, and do not use this backup.

The backup lacks all changes since its time:
- Brokers do not serve topics and partitions that are newer. They keep the data in folders named *-stray.
- A partition can lose its newest messages if its in-sync replicas were others then.
- A partition that has been moved since can lose ALL its messages, because its old, empty broker leads again.
- Deleted users and permissions are valid again.

Afterwards, "yakt quorum status" names each broker that knows newer records. That broker waits and keeps
serving clients. Stop all such brokers together, delete %s in their log directories, and
start them again. Do not delete more. Their partitions are unavailable meanwhile.
Brokers in the backup: %s. Later ones may exist too.

Nothing has changed. To write %[1]s, add --yes.
`, query.ShellWord(r.DataDir), r.NodeID, query.ShellWord(r.Addr), r.End, datadir.MetadataDir, cli.List(r.brokers))
}
