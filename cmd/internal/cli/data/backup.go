// Package data has the commands for stored metadata: they dump, export or recover the data
// directory of a stopped node, write a backup, restore the metadata, and accept its loss.
package data

// This file has `yakt backup`. It fetches the committed metadata log from the running controllers, as a broker does, into
// a temporary directory in Apache's layout. It replays that copy to check it, and then packs it into one tar archive.
// Both have password hashes. series.go has --keep, and unconfirmed.go the backups without a leader.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/datadir/rescue"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records/text/printed"
)

// Backup saves the metadata of a running quorum in one file. The controllers may be Apache's or
// YAKt's.
type Backup struct {
	File string `arg:"" help:"The file to write, or - for standard output. An older backup is replaced only on success."`
	Keep *int   `placeholder:"N" help:"Treat <file> as a directory, and keep the newest N backups there."`
	Dir  string `placeholder:"DIR" help:"Back up from this controller's data directory or broker's log directory, even if it is damaged."`
	client.Flags
	cli.Format
}

// standardStream is the file name of standard input and output.
const standardStream = "-"

// Run implements cli.Command.
func (c *Backup) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	toStdout := c.File == standardStream
	inSeries := c.Keep != nil
	if inSeries && (*c.Keep < 1 || toStdout) {
		return nil, errors.New("--keep needs a directory and a count of at least 1")
	}
	if toStdout {
		return cli.Stream(func(stdout io.Writer) error { return c.stream(ctx, stdout) }), nil
	}

	file := c.File
	if inSeries {
		file = filepath.Join(c.File, nextInSeries)
	}
	// A mistyped name must not replace a file that is no backup.
	if err := migrate.CheckBackupName(file); err != nil {
		return nil, err
	}

	// The reservation keeps a second command from removing or completing the unfinished files of this one.
	var result cli.Result
	err := migrate.Reserve(file, func() (err error) {
		result, err = c.writeFile(ctx, file, screen)
		return err
	})
	return result, err
}

// writeFile writes the backup to a file that the caller has reserved. If only the steps of --keep fail, the backup is
// complete, and there is a result beside the error.
func (c *Backup) writeFile(ctx context.Context, file string, screen io.Writer) (cli.Result, error) {
	// The copy has a fixed name, so the next backup continues it if this process is killed.
	copyDir := migrate.CopyBeside(file)
	cleanUp := cli.RemoveOnExit(func() error {
		return errors.Join(migrate.RemoveCopy(copyDir), os.RemoveAll(migrate.Unfinished(file)))
	})
	backup, saveErr := c.save(ctx, copyDir, file, screen)
	cleanUpErr := cleanUp()
	if err := errors.Join(saveErr, cleanUpErr); err != nil {
		return nil, err
	}

	if c.Keep == nil {
		return backup, nil
	}
	err := backup.joinSeries(*c.Keep)
	return backup, errors.Join(err, c.failIfUnconfirmed(backup))
}

// stream writes the backup to standard output, and everything else to standard error. It prints nothing of the backup
// before all of it has been checked in a temporary file.
func (c *Backup) stream(ctx context.Context, stdout io.Writer) (err error) {
	if cli.IsDevice(stdout) {
		return errors.New("standard output is a terminal or a device; add > FILE, " +
			"and run kubectl exec or docker exec without -t")
	}
	dir, cleanUp, err := cli.ScratchDir("yakt-backup-")
	if err != nil {
		return err
	}
	defer func() { err = cleanUp(err) }()

	backup, err := c.save(ctx, filepath.Join(dir, "copy"), filepath.Join(dir, "backup"), os.Stderr)
	if err != nil {
		return err
	}

	file, err := os.Open(backup.File)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := io.Copy(stdout, file); err != nil {
		return err
	}

	backup.File = standardStream
	if c.JSON {
		return errors.Join(cli.WriteJSON(os.Stderr, backup, "  "), c.failIfUnconfirmed(backup))
	}
	fmt.Fprintf(os.Stderr, "%v\nThe backup contains password hashes, so protect it.\n", backup.backupSummary)
	backup.warnIfUnconfirmed(os.Stderr)
	return c.failIfUnconfirmed(backup)
}

// save copies the log of the cluster to copyDir, and writes the file from there.
func (c *Backup) save(ctx context.Context, copyDir, file string, screen io.Writer) (savedBackup, error) {
	if c.Dir != "" {
		return c.saveDirectory(copyDir, file, screen)
	}

	cluster, err := c.ReadOnly().OrLocal().Client()
	if err != nil {
		return savedBackup{}, err
	}
	if err := cluster.RefuseBrokers(ctx); err != nil {
		return savedBackup{}, err
	}
	if fetchErr := logcopy.Fetch(ctx, cluster, copyDir, screen); fetchErr != nil {
		metadata, err := askEachServer(ctx, cluster, screen)
		if errors.Is(err, rescue.ErrNoAnswer) {
			return savedBackup{}, fetchErr
		}
		if err != nil {
			return savedBackup{}, errors.Join(fetchErr, err)
		}
		return saveUnconfirmed(metadata, copyDir, file, screen)
	}

	summary, err := pack(copyDir, file, time.Now(), screen)
	return savedBackup{File: file, backupSummary: summary}, err
}

// pack writes a copy of the log into a file. It first replays the whole log, so that a log that YAKt cannot read is
// noticed now, and not when the backup is needed.
func pack(copyDir, file string, asOf time.Time, screen io.Writer) (_ backupSummary, err error) {
	steps := progress.New(screen)
	log, err := datadir.OpenApache(copyDir, steps)
	if err != nil {
		return backupSummary{}, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()

	img, err := datadir.ReplayApache(log, steps)
	if err != nil {
		return backupSummary{}, err
	}
	// Apache's controllers commit a large change in several batches, as a metadata transaction (KIP-868). A restore would
	// refuse a log that ends inside one.
	if img.InTransaction() {
		return backupSummary{}, errors.New("the cluster is in the middle of a large metadata change; run the command again")
	}

	showProgress := func(bytes int64) { steps.Show("wrote or checked %s", progress.Size(bytes)) }
	manifest, err := log.Pack(file, asOf, showProgress)
	return summaryOf(manifest, img), err
}

// savedBackup is the result of Backup.
type savedBackup struct {
	File string `json:"file"`
	backupSummary
	// Unconfirmed says where the metadata comes from, unless that is a leader.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	// Deleted has the older backups that --keep has deleted.
	Deleted []string `json:"deleted,omitempty"`
	// Spared has the older backups that stay although they exceed --keep, because the new one may not replace them.
	Spared []string `json:"spared,omitempty"`
}

func (s savedBackup) Text(w io.Writer) {
	fmt.Fprintf(w, "%s: %v\nIt contains password hashes, so only you can read it. Keep it on another machine.\n",
		s.File, s.backupSummary)
	s.warnIfUnconfirmed(w)
	for _, file := range s.Deleted {
		fmt.Fprintln(w, "Deleted", file)
	}
	for _, file := range s.Spared {
		fmt.Fprintf(w, "Kept the old backup %s, because it is unreadable, belongs to another cluster, "+
			"or may have metadata that the new backup is missing.\n", file)
	}
}

// backupSummary says what a backup holds. It is a part of the results of Backup and Restore.
type backupSummary struct {
	Cluster string `json:"clusterId"`
	// End is the offset after the last record.
	End int64 `json:"endOffset"`
	// Epoch is the leader epoch of the last batch.
	Epoch int32 `json:"epoch"`
	// Time is when the backup was written, or the time of its last record if no leader has confirmed it.
	Time time.Time `json:"time"`

	Topics     int `json:"topics"`
	Partitions int `json:"partitions"`
	Brokers    int `json:"brokers"`
}

// summaryOf returns the summary of a backup, from its manifest and the image at the end of its log.
func summaryOf(manifest migrate.Backup, img *image.Image) backupSummary {
	return backupSummary{
		Cluster:    manifest.Cluster,
		End:        manifest.End,
		Epoch:      manifest.Epoch,
		Time:       manifest.Time,
		Topics:     img.NumTopics(),
		Partitions: img.NumPartitions(),
		Brokers:    img.NumBrokers(),
	}
}

func (s backupSummary) String() string {
	return fmt.Sprintf("cluster %s, offset %d, epoch %d, %s\n%s, %s, %s",
		s.Cluster, s.End, s.Epoch, s.Time.Format(time.RFC3339),
		printed.Amount(s.Topics, "topic"), printed.Amount(s.Partitions, "partition"), printed.Amount(s.Brokers, "broker"))
}
