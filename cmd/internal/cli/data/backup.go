// Package data has the commands for stored metadata: they dump, export or recover the data
// directory of a stopped node, write a backup, and restore one.
package data

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
)

// Backup saves the metadata of a running quorum in one file. The controllers may be Apache's or
// YAKt's.
type Backup struct {
	File string `arg:"" help:"The file to write, or - for standard output. It replaces an older backup at the end."`
	Keep *int   `placeholder:"N" help:"Add the backup to the directory <file>, and keep the newest N there."`
	client.Flags
	cli.Format
}

// standardStream is the file name of standard input and output.
const standardStream = "-"

// Run implements cli.Command.
func (c *Backup) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	file := c.File
	switch {
	case c.Keep != nil && (*c.Keep < 1 || file == standardStream):
		return nil, errors.New("--keep needs a directory, and a number from 1")
	case c.Keep != nil:
		file = filepath.Join(file, nextInSeries)
	case file == standardStream:
		return cli.Stream(func(stdout io.Writer) error { return c.stream(ctx, stdout) }), nil
	}
	if err := migrate.CheckBackupName(file); err != nil {
		return nil, err
	}
	var result cli.Result
	err := migrate.Reserve(file, func() error {
		dir := migrate.CopyBeside(file) // the next backup continues it if this process is killed
		remove := cli.RemoveOnExit(func() error {
			return errors.Join(migrate.RemoveCopy(dir), os.RemoveAll(migrate.Unfinished(file)))
		})
		s, err := c.save(ctx, dir, file, screen)
		if err := errors.Join(err, remove()); err != nil {
			return err
		}
		if c.Keep != nil {
			err = s.joinSeries(*c.Keep)
		}
		result = s
		return err
	})
	return result, err
}

// stream prints nothing before the whole backup has been checked in a temporary file.
func (c *Backup) stream(ctx context.Context, stdout io.Writer) (err error) {
	if cli.IsDevice(stdout) {
		return errors.New("standard output is a terminal or a device; add > FILE, " +
			"and run kubectl exec or docker exec without -t")
	}
	dir, remove, err := cli.TemporaryDir(os.TempDir(), "yakt-backup-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	s, err := c.save(ctx, filepath.Join(dir, "copy"), filepath.Join(dir, "backup"), os.Stderr)
	if err != nil {
		return err
	}
	file, err := os.Open(s.File)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := io.Copy(stdout, file); err != nil {
		return err
	}
	s.File = standardStream
	if c.JSON {
		return cli.WriteJSON(os.Stderr, s, "  ")
	}
	fmt.Fprintf(os.Stderr, "%v\nThe backup contains password hashes, so protect it.\n", s.backupSummary)
	return nil
}

// save copies the log to dir, and writes the file from there.
func (c *Backup) save(ctx context.Context, dir, file string, screen io.Writer) (savedBackup, error) {
	cluster, err := c.OrLocal().Client()
	if err != nil {
		return savedBackup{}, err
	}
	if err := logcopy.Fetch(ctx, cluster, dir, screen); err != nil {
		return savedBackup{}, err
	}
	packed, err := pack(dir, file, screen)
	return savedBackup{File: file, backupSummary: packed}, err
}

type savedBackup struct {
	File string `json:"file"`
	backupSummary
	Deleted []string `json:"deleted,omitempty"`
	Spared  []string `json:"spared,omitempty"` // beyond --keep
}

func (s savedBackup) Text(w io.Writer) {
	fmt.Fprintf(w, "%s: %v\nIt contains password hashes, so only you can read it. Keep it on another machine.\n",
		s.File, s.backupSummary)
	for _, file := range s.Deleted {
		fmt.Fprintln(w, "Deleted", file)
	}
	for _, file := range s.Spared {
		fmt.Fprintf(w, "Kept %s, because it is unreadable or may have records that the cluster lacks.\n", file)
	}
}

// pack writes the file, after a replay of the whole log.
func pack(dir, file string, screen io.Writer) (_ backupSummary, err error) {
	steps := progress.New(screen)
	a, err := datadir.OpenApache(dir, steps)
	if err != nil {
		return backupSummary{}, err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	img, err := datadir.ReplayApache(a, steps)
	if err != nil {
		return backupSummary{}, err
	}
	if img.InTransaction() { // a large change of Apache's controllers
		return backupSummary{}, errors.New("the cluster is in the middle of a large change; run the command again")
	}
	b, err := a.Pack(file, time.Now(), func(bytes int64) { steps.Show("wrote or checked %d MiB", bytes>>20) })
	return summaryOf(b, img), err
}

// backupSummary describes a backup.
type backupSummary struct {
	Cluster    string    `json:"clusterId"`
	End        int64     `json:"endOffset"`
	Epoch      int32     `json:"epoch"`
	Time       time.Time `json:"time"`
	Topics     int       `json:"topics"`
	Partitions int       `json:"partitions"`
	Brokers    int       `json:"brokers"`
}

func summaryOf(b migrate.Backup, img *image.Image) backupSummary {
	return backupSummary{b.Cluster, b.End, b.Epoch, b.Time, img.NumTopics(), img.NumPartitions(), img.NumBrokers()}
}

func (c backupSummary) String() string {
	return fmt.Sprintf("cluster %s, offset %d, epoch %d, %s\n%s, %s, %s",
		c.Cluster, c.End, c.Epoch, c.Time.Format(time.RFC3339),
		cli.Amount(c.Topics, "topic"), cli.Amount(c.Partitions, "partition"), cli.Amount(c.Brokers, "broker"))
}

// The names in the directory of `yakt backup --keep`. Each run begins under the same name, so it
// holds the same lock and removes what a killed one has left.
const (
	nextInSeries = "next.backup"
	seriesLayout = "yakt-20060102T150405.000Z.backup"
)

// joinSeries names a complete backup after its time, and then deletes the oldest ones beside it.
//
// Controllers that lose all their volumes start an empty cluster, whose backups succeed. So a backup
// only goes if the new one is of the same cluster, and its log is at least as far.
func (s *savedBackup) joinSeries(keep int) error {
	dir, name := filepath.Dir(s.File), s.Time.Format(seriesLayout)
	if err := os.Rename(s.File, filepath.Join(dir, name)); err != nil {
		return err
	}
	s.File = filepath.Join(dir, name)
	entries, err := os.ReadDir(dir) // the oldest first
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		_, err := time.Parse(seriesLayout, e.Name())
		return err != nil || e.Name() == name
	})
	for _, e := range others[:max(0, len(others)+1-keep)] {
		file := filepath.Join(dir, e.Name())
		if old, err := readManifest(file); err != nil || old.Cluster != s.Cluster || old.Epoch > s.Epoch || old.End > s.End {
			s.Spared = append(s.Spared, file)
			continue
		}
		if err := os.Remove(file); err != nil {
			return err
		}
		s.Deleted = append(s.Deleted, file)
	}
	return nil
}

// readManifest reads the first file in a backup.
func readManifest(path string) (b migrate.Backup, _ error) {
	file, err := os.Open(path)
	if err != nil {
		return b, err
	}
	defer file.Close()
	archive := tar.NewReader(file)
	if _, err = archive.Next(); err == nil {
		err = json.NewDecoder(archive).Decode(&b)
	}
	return b, err
}
