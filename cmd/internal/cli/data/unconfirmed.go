package data

// This file has the backups that no leader has confirmed. They come from the files of a controller or a broker, or from the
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
	"yakt/cmd/internal/datadir/sources"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
)

// saveDirectory writes a backup of what the directory of --dir has.
func (c *Backup) saveDirectory(copyDir, file string, screen io.Writer) (savedBackup, error) {
	if c.Server != "" {
		return savedBackup{}, errors.New("--dir reads local files, and cannot be combined with --server")
	}

	dir := datadir.InspectLayout(c.Dir)
	if dir.HasKafkaLayout() {
		return saveKafkaDirectory(c.Dir, copyDir, file, screen)
	}
	metadata, err := rescue.FromDirectory(dir.Data)
	if err != nil {
		return savedBackup{}, err
	}
	return saveUnconfirmed(metadata, copyDir, file, screen)
}

// saveKafkaDirectory writes a backup of the log of a broker, or of Apache's controller. The process may be running.
func saveKafkaDirectory(dir, copyDir, file string, screen io.Writer) (savedBackup, error) {
	steps := progress.New(screen)
	source, err := sources.Read(dir, copyDir, steps)
	if err != nil {
		return savedBackup{}, err
	}
	if source.Log.End == 0 {
		return savedBackup{}, errors.Join(fmt.Errorf("the metadata log in %s has no readable record", dir), source.Damage)
	}
	if err := checkMayReplace(file, source.Log.Cluster, source.Image); err != nil {
		return savedBackup{}, err
	}

	origin := fmt.Sprintf("the files of %s %d in %s", source.Kind, *source.Node, dir)
	if source.Damage != nil {
		origin += fmt.Sprintf(", as far as they are readable (%v)", source.Damage)
	}
	manifest, err := source.Pack(file, func(bytes int64) { steps.Show("wrote or checked %s", progress.Size(bytes)) })
	return savedBackup{File: file, backupSummary: summaryOf(manifest, source.Image), Unconfirmed: origin}, err
}

// checkMayReplace keeps an unconfirmed backup from replacing a better one.
func checkMayReplace(file, cluster string, img *image.Image) error {
	planned := backupSummary{Cluster: cluster, End: img.EndOffset(), Epoch: img.Epoch()}
	if _, err := readManifest(file); err == nil && !planned.supersedes(file) {
		return fmt.Errorf("the backup %s may have records that this node is missing; keep it, and choose another file name", file)
	}
	return nil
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
	if err := checkMayReplace(file, metadata.Cluster, img); err != nil {
		return savedBackup{}, err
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
	fmt.Fprintln(w, "It may be missing changes made after the time above, or end with changes that were never committed.\nAnother "+
		"controller or a broker may have a newer log, so give `yakt restore` all copies that you have;\nsee "+restoreGuide+".")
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
