// Package logcopy copies the metadata log of a running quorum as a broker does, for migrations and backups. The
// controllers may be Apache's or YAKt's.
//
// wire.Observer sends the requests, and migrate.Copy stores the batches. This package connects the two, reports the
// progress, and decides when the copy is complete.
package logcopy

import (
	"context"
	"errors"
	"io"
	"math"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/samelog"
	"yakt/cmd/internal/observe/progress"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// Fetch copies the log of a running quorum to dir. It returns once the copy has every record
// that was committed when it began. The copy ends at the high watermark, so the quorum cannot lose
// any of its records.
//
// Afterwards, migrate.OpenApache reads dir: it has the cluster's id, the newest checkpoint and the
// batches behind it. dir must be new, or have an earlier copy of the same cluster. Fetch
// continues that one, also after an error, or if the process was killed. If the leader has another log
// by now, the copy begins anew.
//
// After a second, Fetch reports its progress on screen, line by line. It changes nothing in
// the cluster.
func Fetch(ctx context.Context, from *client.Client, dir string, screen io.Writer) error {
	log := New(dir, screen)
	err := from.Follow(ctx, samelog.Verify(log))
	if log.Copy != nil {
		err = errors.Join(err, log.Close())
	}
	return err
}

// New returns a copy in a directory, which reports its progress on screen.
func New(dir string, screen io.Writer) *RunningCopy {
	return &RunningCopy{Dir: dir, firstHighWatermark: -1, Progress: progress.New(screen)}
}

// A RunningCopy is a migrate.Copy that implements samelog.Follower, so that it can follow a running quorum. It is done
// once it has all committed records.
type RunningCopy struct {
	// Copy is nil until Begin has told the cluster's id.
	*migrate.Copy
	Dir      string
	Progress *progress.Reporter

	// firstHighWatermark is the first high watermark that a leader has shown, which the copy must reach. It is negative
	// until then.
	firstHighWatermark int64
}

// Begin implements wire.MetadataLog. It opens the directory, and resumes an earlier copy in it.
func (c *RunningCopy) Begin(clusterID string) (err error) {
	c.Copy, err = migrate.OpenCopy(c.Dir, clusterID)
	return err
}

// Distrust implements samelog.Follower. The copy begins anew.
func (c *RunningCopy) Distrust(samelog.Reason) error { return c.Truncate(0, 0) }

// Leader implements wire.MetadataLog. It does not matter to the copy who leads.
func (c *RunningCopy) Leader(wire.Quorum) error { return nil }

// Replace implements wire.MetadataLog. It reports its progress while the checkpoint arrives.
func (c *RunningCopy) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	showProgress := func(read int64) {
		c.Progress.Show("copied %s of %s of the checkpoint up to offset %d", progress.Size(read), progress.Size(size), offset)
	}
	return c.Copy.Replace(offset, epoch, size, &migrate.Counter{Reader: file, Progress: showProgress})
}

// Committed implements wire.MetadataLog. It is done when the copy ends exactly at a high watermark, and that is at
// least the first one. highWatermark is negative if the leader does not tell it.
func (c *RunningCopy) Committed(highWatermark int64) (done bool, err error) {
	if c.firstHighWatermark < 0 {
		c.firstHighWatermark = highWatermark
	}
	end, _ := c.End()
	c.Progress.Offset("copied", end, highWatermark)

	// A lower high watermark than the first one would leave out records that were committed when the copy began.
	isRecent := highWatermark >= 0 && highWatermark >= c.firstHighWatermark
	if !isRecent || end < highWatermark {
		return false, nil
	}

	// The quorum may still lose the records beyond the high watermark, so the copy drops them.
	if end > highWatermark {
		const anyEpoch = math.MaxInt32
		err = c.Truncate(highWatermark, anyEpoch)
		end, _ = c.End()
	}
	return end == highWatermark, err
}
