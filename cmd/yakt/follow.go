package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"

	"yakt/raftlog/migrate"
	"yakt/wire"
)

// followFlags are the flags of the commands that read the log of a running quorum. The controllers
// may be Apache's or YAKt's.
type followFlags struct {
	From    string        `placeholder:"HOST:PORT,…" help:"${follow_from_help}"`
	Timeout time.Duration `default:"30s" help:"Fail after this time without a leader (default: 30s)."`

	clientFlags
}

// copyRunning copies the log of a running quorum to dir. It returns once the copy has every record
// that was committed when it began. The copy ends at the high watermark, so the quorum cannot lose
// any of its records.
//
// Afterwards, migrate.OpenApache reads dir: it has the cluster's id, the newest checkpoint and the
// batches behind it. dir must be new, or have an earlier copy of the same cluster. copyRunning
// continues that one, also after an error, or if the process was killed.
//
// After a second, copyRunning reports its progress on stdout, line by line. It changes nothing in
// the cluster.
func copyRunning(ctx context.Context, from followFlags, dir string, stdout io.Writer) error {
	c := &runningCopy{dir: dir, goal: -1, progress: newProgress(stdout)}
	err := from.follow(ctx, c)
	if c.Copy != nil {
		err = errors.Join(err, c.Close())
	}
	return err
}

// follow passes the log of the quorum to log. See wire.Observer.
func (f followFlags) follow(ctx context.Context, log wire.MetadataLog) error {
	servers := splitList(f.From)
	if len(servers) == 0 {
		return errors.New("--from is empty; set it to the address of a running controller")
	}
	for _, addr := range servers {
		if _, _, err := splitAddr(addr, false); err != nil {
			return fmt.Errorf("--from: %w", err)
		}
	}
	client, err := f.client()
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return client.connect(ctx, addr, "") }
	return f.hint((&wire.Observer{Servers: servers, Dial: dial, Patience: f.Timeout}).Follow(ctx, log))
}

// runningCopy is a copy that is done once it has all committed records.
type runningCopy struct {
	*migrate.Copy // nil until the cluster's id is known
	dir           string
	goal          int64 // the first high watermark; -1: not known yet
	continued     int64 // the end of an earlier copy
	progress      *progress
}

// Begin implements wire.MetadataLog.
func (c *runningCopy) Begin(clusterID string) (err error) {
	c.Copy, err = migrate.OpenCopy(c.dir, clusterID)
	if err == nil {
		c.continued, _ = c.End()
	}
	return err
}

// Leader implements wire.MetadataLog.
func (c *runningCopy) Leader(wire.Quorum) error { return nil }

// Replace implements wire.MetadataLog.
func (c *runningCopy) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	return c.Copy.Replace(offset, epoch, size, &migrate.Counter{Reader: file, Progress: func(read int64) {
		c.progress.show("copied %d of %d MiB of the checkpoint up to offset %d", read>>20, size>>20, offset)
	}})
}

// Committed implements wire.MetadataLog.
func (c *runningCopy) Committed(highWatermark int64) (done bool, err error) {
	if c.goal < 0 {
		c.goal = highWatermark
	}
	end, _ := c.End()
	if highWatermark < 0 && end == c.continued && end > 0 {
		// The cluster may have been restored since that copy. Its leader lets such logs wait.
		c.continued = 0
		return false, c.Truncate(0, 0)
	}
	c.progress.show("copied up to offset %d of %d", end, highWatermark)
	if highWatermark < 0 || highWatermark < c.goal || end < highWatermark {
		return false, nil
	}
	if end > highWatermark {
		err = c.Truncate(highWatermark, math.MaxInt32)
		end, _ = c.End()
	}
	return end == highWatermark, err
}
