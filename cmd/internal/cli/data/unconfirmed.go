package data

// This file has the backups that no leader has confirmed. They come from the files of one data directory, or from the
// running controller with the newest copy. Package rescue gets that copy.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/datadir/rescue"
)

// saveDirectory writes a backup of what the directory of --dir has.
func (c *Backup) saveDirectory(copyDir, file string, screen io.Writer) (savedBackup, error) {
	if c.Server != "" {
		return savedBackup{}, errors.New("--dir reads local files, and cannot be combined with --server")
	}

	metadata, err := rescue.FromDirectory(datadir.Inspect(c.Dir).Data)
	if err != nil {
		return savedBackup{}, err
	}
	return saveUnconfirmed(metadata, copyDir, file, screen)
}

// askEachServer returns the newest metadata that one of the servers has by itself.
func askEachServer(ctx context.Context, cluster *client.Client, screen io.Writer) (rescue.Metadata, error) {
	metadata, skipped, err := rescue.FromNodes(ctx, cluster.Caller(), cluster.Servers, max(cluster.Timeout, peers.Timeout))
	for _, reason := range skipped {
		cli.Line(screen, "skipped %v", reason)
	}
	return metadata, err
}

// saveUnconfirmed writes a backup of one controller's metadata. The backup gets the time of its last record, because it
// may lack any later change.
func saveUnconfirmed(metadata rescue.Metadata, copyDir, file string, screen io.Writer) (savedBackup, error) {
	img := metadata.Image
	planned := backupSummary{Cluster: metadata.Cluster, End: img.EndOffset(), Epoch: img.Epoch()}
	if _, err := readManifest(file); err == nil && !planned.supersedes(file) {
		return savedBackup{}, fmt.Errorf("the backup %s may have records that this controller is missing; keep it, and choose another "+
			"file name", file)
	}

	if err := metadata.WriteCopy(copyDir); err != nil {
		return savedBackup{}, err
	}
	summary, err := pack(copyDir, file, time.UnixMilli(img.Timestamp()), screen)
	return savedBackup{File: file, backupSummary: summary, Unconfirmed: metadata.Source}, err
}

// warnIfUnconfirmed says what such a backup is.
func (s savedBackup) warnIfUnconfirmed(w io.Writer) {
	if s.Unconfirmed == "" {
		return
	}
	cli.Line(w, "This backup may be stale, because no active controller provided it. It comes from %s.", s.Unconfirmed)
	fmt.Fprintln(w, "It may be missing changes made after the time above, or end with changes that were never committed.\nBefore you "+
		"restore it, see docs/recover/disasters.md: another controller or a broker may have a newer log.")
}

// failIfUnconfirmed ends a backup to a series or a stream. Those run unattended, where only a failure tells anybody that
// they no longer follow the cluster, and keeps a script from replacing a better backup.
func (c *Backup) failIfUnconfirmed(backup savedBackup) error {
	if backup.Unconfirmed == "" || c.Dir != "" {
		return nil
	}
	return errors.New("the backup was written, but no active controller provided it, so it may be missing the newest changes; " +
		"keep the older backups too")
}
