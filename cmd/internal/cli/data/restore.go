package data

// This file has `yakt restore`. A backup is an archive of the metadata log in Apache's layout. The command unpacks it
// into a temporary directory, checks it, and continues that log in a new data directory, as a migration from Apache's
// controllers does. All changes since the backup are lost, so a dry run first explains what that means.
// With --check it only reads the backup.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/raftlog/migrate"
	"yakt/records/text/shell"
)

// resetBrokersGuide has the steps for the brokers. Messages do not summarize them, because a skipped step can lose messages.
const resetBrokersGuide = `"Reset the brokers" in docs/recover/disasters.md`

// Restore writes a data directory from a backup. Its node leads alone, and other nodes can join
// it. Without --yes the command only reports.
type Restore struct {
	File      string `arg:"" help:"A file written by yakt backup, or - for standard input."`
	DataDir   string `short:"d" placeholder:"NEW" help:"The data directory to write. It must be new or empty."`
	NodeID    *int32 `short:"i" placeholder:"ID" help:"Id of the new node (default: the id of an old controller)."`
	Advertise string `short:"a" placeholder:"HOST:PORT" help:"Address of the new node (default: the old controller's address)."`
	Yes       bool   `help:"Write the new directory."`
	Check     bool   `help:"Only check that the backup is complete and readable. This needs no -d."`
	cli.Format
	cli.DryRunFlag
}

// Run implements cli.Command.
func (c *Restore) Run(_ context.Context, screen io.Writer) (cli.Result, error) {
	c.Yes = c.Confirms(c.Yes)

	if c.Check {
		return c.check(screen)
	}
	if c.DataDir == "" {
		return nil, errors.New("specify the data directory to write with -d, or add --check to only verify the backup")
	}

	layout := datadir.Inspect(c.DataDir)
	c.DataDir = layout.Data
	owner := datadir.OwnerOf(c.DataDir)

	// The reservation keeps a second command from removing or completing the unfinished files of this one.
	var result restored
	err := migrate.Reserve(c.DataDir, func() (err error) {
		result, err = c.restore(screen)
		return err
	})
	if err != nil {
		return nil, err
	}
	result.nested = layout.IsNested()
	result.ownedByRoot = owner.LeavesFilesToRoot()
	if !result.Written {
		return result, nil
	}
	return result, owner.GiveFiles()
}

// check reads the backup as a restore does, in a temporary directory.
func (c *Restore) check(screen io.Writer) (_ cli.Result, err error) {
	// Somebody who gives these flags expects a restore, and must not take the success of a check for one.
	if c.Yes || c.DataDir != "" {
		return nil, errors.New("--check cannot be combined with -d or --yes")
	}

	// The unpacked files have password hashes, so they must not stay behind.
	dir, cleanUp, err := cli.ScratchDir("yakt-check-")
	if err != nil {
		return nil, err
	}
	defer func() { err = cleanUp(err) }()

	backup, err := c.open(filepath.Join(dir, "backup"), progress.New(screen))
	if err != nil {
		return nil, err
	}
	return checkedBackup{backup.summary}, backup.log.Close()
}

// restore checks the backup, and with --yes writes the data directory, which the caller has reserved.
func (c *Restore) restore(screen io.Writer) (_ restored, err error) {
	// The data directory must be new or empty. What a node has left while it only waited to join a quorum does not count.
	if err := migrate.ClearAbandonedJoin(c.DataDir); err != nil {
		return restored{}, err
	}
	if err := migrate.CheckMove(nil, c.DataDir); err != nil {
		return restored{}, err
	}

	// The unpacked files have password hashes, so they must not stay behind.
	steps := progress.New(screen)
	unpackDir := migrate.UnpackDir(c.DataDir)
	cleanUp := cli.RemoveOnExit(func() error { return os.RemoveAll(unpackDir) })
	defer func() { err = errors.Join(err, cleanUp()) }()
	backup, err := c.open(unpackDir, steps)
	if err != nil {
		return restored{}, err
	}
	defer func() { err = errors.Join(err, backup.log.Close()) }()
	if err := c.fillInIdentity(backup.log, backup.img); err != nil {
		return restored{}, err
	}

	result := restored{
		backupSummary: backup.summary,
		DataDir:       c.DataDir,
		NodeID:        *c.NodeID,
		Addr:          c.Advertise,
		Written:       c.Yes,
		brokers:       realBrokers(backup.img),
	}
	if !c.Yes {
		return result, nil
	}
	return result, c.write(backup.log, backup.img, steps)
}

// openBackup is a backup that has been unpacked and checked.
type openBackup struct {
	log *migrate.Apache
	// img is the metadata at the end of the log.
	img     *image.Image
	summary backupSummary
}

// open unpacks the backup into a directory, and replays its log. The caller closes that log.
func (c *Restore) open(dir string, steps *progress.Reporter) (openBackup, error) {
	manifest, err := c.unpack(dir, steps)
	if err != nil {
		return openBackup{}, err
	}
	log, err := datadir.OpenApache(dir, steps)
	if err != nil {
		return openBackup{}, fmt.Errorf("%s: %w", c.File, err)
	}

	img, err := datadir.CheckBackup(log, steps)
	if err != nil {
		return openBackup{}, errors.Join(err, log.Close())
	}
	return openBackup{log: log, img: img, summary: summaryOf(manifest, img)}, nil
}

// unpack checks the backup in the file or on standard input, and writes its files to a directory.
func (c *Restore) unpack(dir string, steps *progress.Reporter) (migrate.Backup, error) {
	showProgress := func(bytes int64) { steps.Show("read %s of the backup", progress.Size(bytes)) }
	if c.File != standardStream {
		return migrate.Unpack(c.File, dir, showProgress)
	}

	if cli.IsDevice(os.Stdin) {
		return migrate.Backup{}, errors.New("standard input has no backup; add < FILE, and run kubectl exec or docker exec with -i and " +
			"without -t")
	}
	return migrate.UnpackStream(os.Stdin, "the backup on standard input", dir, showProgress)
}

// fillInIdentity sets NodeID and Advertise to those of an old controller, unless the flags have others, and checks both.
func (c *Restore) fillInIdentity(log *migrate.Apache, img *image.Image) error {
	if c.NodeID == nil {
		// The log of a static quorum (controller.quorum.voters) does not name its voters.
		if log.Voters == nil || len(log.Voters.Voters) == 0 {
			return errors.New("the backup does not list the controllers; choose an id for the new controller with -i")
		}
		firstVoter := &log.Voters.Voters[0]
		c.NodeID = &firstVoter.ID
	}
	if err := datadir.CheckNoBroker(img, *c.NodeID); err != nil {
		return err
	}

	if c.Advertise == "" {
		c.Advertise, _ = log.Voters.Address(*c.NodeID)
	}
	if c.Advertise == "" {
		return errors.New("the backup has no address for this controller; pass the address that the brokers use with -a")
	}
	_, _, err := net.SplitHostPort(c.Advertise)
	return err
}

// realBrokers returns the ids of the brokers in an image. It leaves out those that a person or a script has registered,
// which have no process.
func realBrokers(img *image.Image) []string {
	var ids []string
	for broker := range img.Brokers() {
		if !broker.Manual() {
			ids = append(ids, strconv.Itoa(int(broker.ID)))
		}
	}
	return ids
}

// write copies the log into the data directory, and ends it with records that protect the data on the brokers.
func (c *Restore) write(log *migrate.Apache, img *image.Image, steps *progress.Reporter) error {
	// Changes after the backup may have replaced any leader, and given out epochs. These records put the partitions in doubt.
	restoration := img.AfterLoss(time.Now())

	showProgress := func(offset int64) { steps.Offset("copied", offset, log.End) }
	if err := log.Restore(c.DataDir, *c.NodeID, c.Advertise, restoration, showProgress); err != nil {
		return err
	}

	// The directory gets its name only now, so no node can start on a part of the log.
	return log.Finish(c.DataDir)
}

// checkedBackup is the result of Restore with --check.
type checkedBackup struct{ backupSummary }

func (b checkedBackup) Text(w io.Writer) {
	fmt.Fprintf(w, "%v\nThe backup is complete and readable.\n", b.backupSummary)
}

// restored is the result of Restore.
type restored struct {
	backupSummary
	DataDir string `json:"dataDir"`
	NodeID  int32  `json:"nodeId"`
	Addr    string `json:"address"`
	// Written is false after a dry run.
	Written bool `json:"written"`

	// brokers has the ids of the brokers in the backup. Each has a copy of the log, which may be newer.
	brokers []string
	// nested says that DataDir is a folder in a directory that Kafka's scripts have formatted.
	nested bool
	// ownedByRoot says that only root can read the new files.
	ownedByRoot bool
}

func (r restored) Text(w io.Writer) {
	fmt.Fprintln(w, r.backupSummary)
	if !r.Written {
		r.explain(w)
		return
	}

	dir, addr := shell.Word(r.DataDir), shell.Word(r.Addr)
	fmt.Fprintf(w, "\nThe backup is restored into %s.\n", dir)
	if r.ownedByRoot {
		fmt.Fprintf(w, "The files belong to root. If the controller runs as another user, first run `chown -R USER %s`.\n", dir)
	}

	// The rehearsal comes first, because the steps of a real restore would connect it to the real controllers.
	// Without a properties file there is no security, so only loopback qualifies.
	if host, _, _ := net.SplitHostPort(r.Addr); query.IsLoopback(host) && !r.nested {
		fmt.Fprintf(w, "\nFor a rehearsal, leave the real controllers running, and start this one without their properties file:\n"+
			"  yakt server -i %d -a %s -d %s --allow-less-security\n", r.NodeID, addr, dir)
	}

	fmt.Fprintf(w, `
To bring the cluster back:
1. If you have not done so yet, stop the other controllers, and replace their data directories with empty
   ones. Keep the old directories, but never start a controller on them again.
2. Start this controller as usual, for example with systemctl. It must use the restored directory,
   node id %d and the address %s.
3. Start the other controllers. They join if their properties files list that address, or with -e %[1]d/%[2]s.
`, r.NodeID, addr)
	if r.nested {
		fmt.Fprintf(w, "   %s\n", joinUnderScripts)
	}
	fmt.Fprintln(w, "4. Run `yakt status`. If it lists brokers whose metadata log is ahead of the backup, or brokers that have")
	fmt.Fprintf(w, "   run since the backup are down, follow %s.\n", resetBrokersGuide)
	fmt.Fprintln(w, `5. Finish with "Verify the recovery" on that page.`)
}

// explain ends a dry run. It names a way that may lose less than the backup, and says what the backup loses.
func (r restored) explain(w io.Writer) {
	if !r.nested {
		fmt.Fprintln(w, "\nIf kafka-server-start.sh starts this controller, run `kafka-storage.sh format` before you add --yes.")
	}
	fmt.Fprintf(w, `
Each broker has its own metadata log, which may be newer. Leave the brokers running. Copy meta.properties
and %[5]s from one broker's log directory into an empty folder, and inspect that first:
  yakt migrate in FOLDER -d %[1]s -i %d -a %s
If it prints an end offset above %d, use that log instead of this backup, unless you want to discard the
later changes; see "Rebuild the quorum from a broker" in docs/recover/disasters.md.

Restoring loses all changes made after the backup:
- Brokers do not serve topics and partitions that are newer. They keep the data in folders named *-stray.
- Partitions return to the brokers of the backup. If one has moved since, you have to copy its folder back.
- Deleted users and permissions are valid again.

Afterwards, "yakt status" lists each broker whose metadata log is ahead of the backup. Such a broker serves clients, but
gets no metadata updates until it discards that log. This needs an outage of all these brokers,
so follow %[6]s. Each partition then waits for the logs of all its replicas, and the best one leads.
Brokers in the backup: %[7]s. More may have been added since.

Nothing has changed. To write %[1]s, add --yes.
`, shell.Word(r.DataDir), r.NodeID, shell.Word(r.Addr), r.End, datadir.MetadataDir, resetBrokersGuide, cli.List(r.brokers))
}
