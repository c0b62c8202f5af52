// Package rescue gets the metadata that a single controller has, for a backup that no leader can deliver.
//
//	rescue.go  from the files of a data directory, which may be damaged
//	rpc.go     from a running node, which may have lost its files or its majority
//
// No majority confirms such a copy, so it may lack the latest changes.
package rescue

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
)

// Metadata is the state that one controller has.
type Metadata struct {
	Cluster string
	Image   *image.Image
	// Source says where it comes from, as in "the memory of controller 1, which knows no leader".
	Source string
}

// FromDirectory returns the newest intact snapshot in a data directory, with all of the log that still continues it. It
// changes nothing.
func FromDirectory(dir string) (Metadata, error) {
	remains, err := store.ReadRemains(dir)
	if err != nil {
		return Metadata{}, err
	}
	base, newestSnapshot, err := newestIntactSnapshot(filepath.Join(dir, store.MetadataDir))
	if err != nil {
		return Metadata{}, err
	}

	img, err := datadir.Replay(base, remains.BatchesAfter(endOf(base)))
	if err != nil {
		return Metadata{}, fmt.Errorf("replay the log in %s: %w", dir, err)
	}
	if img.EndOffset() == 0 {
		return Metadata{}, fmt.Errorf("%s has neither a snapshot nor the beginning of a log; use another controller's directory, a "+
			"broker's metadata log or an earlier backup, as in docs/recover/disasters.md", dir)
	}
	if remains.Cluster == "" {
		return Metadata{}, fmt.Errorf("%s has lost its cluster id; copy a broker's %s into it", dir, store.MetaFile)
	}

	source := "the files in " + dir
	for _, known := range []records.SnapshotID{remains.Furthest(), newestSnapshot} {
		if isNewer(known, endOf(img)) {
			source += fmt.Sprintf(", without their later records up to offset %d, which are incomplete", known.EndOffset)
			break
		}
	}
	return Metadata{Cluster: remains.Cluster, Image: img, Source: source}, nil
}

// newestIntactSnapshot returns the image in the newest complete checkpoint of a folder, or else the empty image. It does
// not ask the database for the snapshots, which may have forgotten the latest ones. newest names the last file, intact or not.
func newestIntactSnapshot(folder string) (_ *image.Image, newest records.SnapshotID, _ error) {
	entries, err := os.ReadDir(folder) // The names sort by offset.
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, newest, err
	}

	for _, entry := range slices.Backward(entries) {
		id, isSnapshot := records.ParseSnapshotFileName(entry.Name())
		if !isSnapshot {
			continue
		}
		newest = cmp.Or(newest, id)
		content, err := os.ReadFile(filepath.Join(folder, entry.Name()))
		if err != nil {
			return nil, newest, err // The file may be intact, so an older one must not take its place.
		}
		if img, err := image.ReadCheckpoint(id, bytes.NewReader(content)); err == nil {
			return img, newest, nil
		}
	}
	return new(image.Image), newest, nil
}

// endOf returns the position in the log at which an image ends.
func endOf(img *image.Image) records.SnapshotID {
	return records.SnapshotID{EndOffset: img.EndOffset(), Epoch: img.Epoch()}
}

// WriteCopy stores the metadata as a migrate.Copy with one checkpoint. It replaces an earlier copy in dir.
func (m Metadata) WriteCopy(dir string) error {
	var checkpoint bytes.Buffer
	if err := m.Image.WriteCheckpoint(&checkpoint, m.Image.Timestamp()); err != nil {
		return err
	}

	log, err := migrate.OpenCopy(dir, m.Cluster)
	if err != nil {
		return err
	}
	err = log.Replace(m.Image.EndOffset(), m.Image.Epoch(), int64(checkpoint.Len()), &checkpoint)
	return errors.Join(err, log.Close())
}
