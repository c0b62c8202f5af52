// Package logcopy copies the metadata log of a running quorum as a broker does, for migrations and backups.
package logcopy

import (
	"context"
	"errors"
	"io"
	"math"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/progress"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// Fetch copies the log of a running quorum to dir. It returns once the copy has every record
// that was committed when it began. The copy ends at the high watermark, so the quorum cannot lose
// any of its records.
//
// Afterwards, migrate.OpenApache reads dir: it has the cluster's id, the newest checkpoint and the
// batches behind it. dir must be new, or have an earlier copy of the same cluster. Fetch
// continues that one, also after an error, or if the process was killed.
//
// After a second, Fetch reports its progress on screen, line by line. It changes nothing in
// the cluster.
func Fetch(ctx context.Context, from *client.Client, dir string, screen io.Writer) error {
	log := New(dir, screen)
	err := from.Follow(ctx, log)
	if log.Copy != nil {
		err = errors.Join(err, log.Close())
	}
	return err
}

// New returns a copy in a directory, which reports its progress on screen.
func New(dir string, screen io.Writer) *RunningCopy {
	return &RunningCopy{Dir: dir, firstHighWatermark: -1, Progress: progress.New(screen)}
}

// A RunningCopy copies the log of a running quorum. It is done once it has all committed records.
type RunningCopy struct {
	*migrate.Copy      // nil until the cluster's id is known
	Dir                string
	firstHighWatermark int64 // the first high watermark; -1: not known yet
	resumedAt          int64 // the end of an earlier copy
	Progress           *progress.Reporter
}

// Begin implements wire.MetadataLog.
func (c *RunningCopy) Begin(clusterID string) (err error) {
	c.Copy, err = migrate.OpenCopy(c.Dir, clusterID)
	if err == nil {
		c.resumedAt, _ = c.End()
	}
	return err
}

// Leader implements wire.MetadataLog.
func (c *RunningCopy) Leader(wire.Quorum) error { return nil }

// Replace implements wire.MetadataLog.
func (c *RunningCopy) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	return c.Copy.Replace(offset, epoch, size, &migrate.Counter{Reader: file, Progress: func(read int64) {
		c.Progress.Show("copied %d of %d MiB of the checkpoint up to offset %d", read>>20, size>>20, offset)
	}})
}

// Committed implements wire.MetadataLog.
func (c *RunningCopy) Committed(highWatermark int64) (done bool, err error) {
	if c.firstHighWatermark < 0 {
		c.firstHighWatermark = highWatermark
	}
	end, _ := c.End()
	if highWatermark < 0 && end == c.resumedAt && end > 0 {
		// The cluster may have been restored since that copy. Its leader lets such logs wait.
		c.resumedAt = 0
		return false, c.Truncate(0, 0)
	}
	c.Progress.Offset("copied", end, highWatermark)
	if highWatermark < 0 || highWatermark < c.firstHighWatermark || end < highWatermark {
		return false, nil
	}
	if end > highWatermark {
		err = c.Truncate(highWatermark, math.MaxInt32)
		end, _ = c.End()
	}
	return end == highWatermark, err
}
