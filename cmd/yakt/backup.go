package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"yakt/controller/image"
	"yakt/raftlog/migrate"
)

// backupCmd saves the metadata of a running quorum in one file. The controllers may be Apache's or
// YAKt's.
type backupCmd struct {
	File    string        `arg:"" help:"The file to write. An older backup of that name is replaced at the end."`
	Server  string        `default:"127.0.0.1:5010" placeholder:"HOST:PORT,…" help:"${quorum_server_help}"`
	Timeout time.Duration `default:"30s" help:"Fail after this time without a leader (default: 30s)."`

	clientFlags
}

// Run implements the command for kong.
func (c *backupCmd) Run() error { return c.run(context.Background(), os.Stdout) }

func (c *backupCmd) run(ctx context.Context, stdout io.Writer) error {
	if err := migrate.CheckBackupName(c.File); err != nil {
		return err
	}
	return migrate.Reserve(c.File, func() error { return c.write(ctx, stdout) })
}

func (c *backupCmd) write(ctx context.Context, stdout io.Writer) error {
	dir := migrate.CopyBeside(c.File) // the next backup continues it if this process is killed
	remove := temporary(func() error {
		return errors.Join(migrate.RemoveCopy(dir), os.RemoveAll(migrate.Unfinished(c.File)))
	})
	var b migrate.Backup
	var img *image.Image
	err := copyRunning(ctx, followFlags{c.Server, c.Timeout, c.clientFlags}, dir, stdout)
	if err == nil {
		b, img, err = c.pack(dir, stdout)
	}
	if err := errors.Join(err, remove()); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "%s: %s\nIt contains password hashes, so only you can read it. Keep it on another machine.\n",
		c.File, describeBackup(b, img))
	return nil
}

// pack writes the file, after a replay of the whole log.
func (c *backupCmd) pack(dir string, stdout io.Writer) (b migrate.Backup, img *image.Image, err error) {
	progress := newProgress(stdout)
	a, err := openApache(dir, progress)
	if err != nil {
		return b, nil, err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	img, err = replayApache(a, progress)
	if err != nil {
		return b, nil, err
	}
	if img.InTransaction() { // a large change of Apache's controllers
		return b, nil, errors.New("the cluster is in the middle of a large change; run the command again")
	}
	b, err = a.Pack(c.File, time.Now(), func(bytes int64) { progress.show("wrote or checked %d MiB", bytes>>20) })
	return b, img, err
}

func describeBackup(b migrate.Backup, img *image.Image) string {
	return fmt.Sprintf("cluster %s, offset %d, epoch %d, %s\n%d topics, %d partitions, %d brokers", b.Cluster, b.End,
		b.Epoch, b.Time.Format(time.RFC3339), img.NumTopics(), img.NumPartitions(), img.NumBrokers())
}
