// Package data has the commands for stored metadata: they dump, export or recover the data
// directory of a stopped node, write a backup, and restore one.
package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
)

// Backup saves the metadata of a running quorum in one file. The controllers may be Apache's or
// YAKt's.
type Backup struct {
	File string `arg:"" help:"The file to write. An older backup of that name is replaced at the end."`
	client.Flags
	cli.Format
}

// Run implements cli.Command.
func (c *Backup) Run(ctx context.Context, screen io.Writer) (result cli.Result, err error) {
	if err := migrate.CheckBackupName(c.File); err != nil {
		return nil, err
	}
	err = migrate.Reserve(c.File, func() error {
		result, err = c.write(ctx, screen)
		return err
	})
	return result, err
}

func (c *Backup) write(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.OrLocal().Client()
	if err != nil {
		return nil, err
	}
	dir := migrate.CopyBeside(c.File) // the next backup continues it if this process is killed
	remove := cli.Temporary(func() error {
		return errors.Join(migrate.RemoveCopy(dir), os.RemoveAll(migrate.Unfinished(c.File)))
	})
	var b migrate.Backup
	var img *image.Image
	if err = cluster.CopyLog(ctx, dir, screen); err == nil {
		b, img, err = c.pack(dir, screen)
	}
	if err := errors.Join(err, remove()); err != nil {
		return nil, err
	}
	return saved{c.File, contentOf(b, img)}, nil
}

type saved struct {
	File string `json:"file"`
	content
}

func (s saved) Text(w io.Writer) {
	fmt.Fprintf(w, "%s: %v\nIt contains password hashes, so only you can read it. Keep it on another machine.\n",
		s.File, s.content)
}

// pack writes the file, after a replay of the whole log.
func (c *Backup) pack(dir string, screen io.Writer) (b migrate.Backup, img *image.Image, err error) {
	steps := progress.New(screen)
	a, err := datadir.OpenApache(dir, steps)
	if err != nil {
		return b, nil, err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	img, err = datadir.ReplayApache(a, steps)
	if err != nil {
		return b, nil, err
	}
	if img.InTransaction() { // a large change of Apache's controllers
		return b, nil, errors.New("the cluster is in the middle of a large change; run the command again")
	}
	b, err = a.Pack(c.File, time.Now(), func(bytes int64) { steps.Show("wrote or checked %d MiB", bytes>>20) })
	return b, img, err
}

// content describes a backup.
type content struct {
	Cluster    string    `json:"clusterId"`
	End        int64     `json:"endOffset"`
	Epoch      int32     `json:"epoch"`
	Time       time.Time `json:"time"`
	Topics     int       `json:"topics"`
	Partitions int       `json:"partitions"`
	Brokers    int       `json:"brokers"`
}

func contentOf(b migrate.Backup, img *image.Image) content {
	return content{b.Cluster, b.End, b.Epoch, b.Time, img.NumTopics(), img.NumPartitions(), img.NumBrokers()}
}

func (c content) String() string {
	return fmt.Sprintf("cluster %s, offset %d, epoch %d, %s\n%d topics, %d partitions, %d brokers",
		c.Cluster, c.End, c.Epoch, c.Time.Format(time.RFC3339), c.Topics, c.Partitions, c.Brokers)
}
