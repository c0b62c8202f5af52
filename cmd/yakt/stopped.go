package main

import (
	"bufio"
	"errors"
	"fmt"
	"iter"

	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/offline"
	"yakt/records"
)

// metadataDir is Kafka's name for the directory of the metadata log.
const metadataDir = image.MetadataTopic + "-0"

// openStopped opens the data directory of a stopped node.
func openStopped(dir string) (*offline.Directory, error) {
	s, err := offline.Open(dir)
	return s, stopFirst(err)
}

// stopFirst adds the remedy to the error of a directory that is in use.
func stopFirst(err error) error {
	if errors.Is(err, raftlog.ErrInUse) {
		return fmt.Errorf("stop the node first: %w", err)
	}
	return err
}

// describeLog returns the owner of a data directory and the range of its log.
func describeLog(s *offline.Directory) string {
	self := s.Self()
	return fmt.Sprintf("node %d, cluster %s, directory id %s, offsets %d to %d, last epoch %d",
		self.NodeID, s.ClusterID(), self.DirectoryID, s.StartOffset(), s.EndOffset(), s.Epoch())
}

// describeCommitted returns which part of the log is known to be committed. raft does not store the
// commit index.
func describeCommitted(s *offline.Directory) string {
	if s.Committed() == s.EndOffset() {
		return "all records are committed"
	}
	if s.Committed() == 0 {
		return "no record is known to be committed; the quorum may have lost all of them"
	}
	return fmt.Sprintf("records below offset %d are committed; the quorum may have lost later ones", s.Committed())
}

// replayLog returns the image at the end of a stopped node's log. With a nil progress it prints
// nothing.
func replayLog(s *offline.Directory, progress *progress) (*image.Image, error) {
	base, err := newestSnapshot(s)
	if err != nil {
		return nil, err
	}
	return replayAfter(base, s, progress)
}

// newestSnapshot returns an empty image if there is no snapshot.
func newestSnapshot(s *offline.Directory) (*image.Image, error) {
	snapshots := s.Snapshots()
	if len(snapshots) == 0 {
		return new(image.Image), nil
	}
	return readSnapshot(s, snapshots[len(snapshots)-1])
}

// replayAfter is replayLog for a snapshot that is already an image.
func replayAfter(base *image.Image, s *offline.Directory, progress *progress) (*image.Image, error) {
	return replay(base, func(yield func(records.Batch, error) bool) {
		for b, err := range s.Batches() {
			if progress != nil && err == nil {
				progress.show("checked up to offset %d of %d", b.EndOffset(), s.EndOffset())
			}
			if !yield(b, err) {
				return
			}
		}
	})
}

// replay returns the image after the batches that follow base. Earlier batches may precede them.
func replay(base *image.Image, batches iter.Seq2[records.Batch, error]) (img *image.Image, err error) {
	defer func() {
		switch failed := recover().(type) {
		case nil:
		case *image.ReplayError:
			img = nil
			err = failed
		default:
			panic(failed)
		}
	}()
	edit := base.Edit()
	for b, err := range batches {
		if err != nil {
			return nil, err
		}
		if b.BaseOffset() >= edit.View().EndOffset() {
			edit.ReplayBatch(b)
		}
	}
	return edit.Image(), nil
}

func readSnapshot(s *offline.Directory, id records.SnapshotID) (*image.Image, error) {
	file, err := s.OpenSnapshot(id)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return image.ReadCheckpoint(id, bufio.NewReaderSize(file, 64<<10))
}

// openApache opens the log directory of a stopped Apache process, or a copy in that layout.
func openApache(dir string, progress *progress) (*migrate.Apache, error) {
	defer progress.during("reading " + dir)()
	a, err := migrate.OpenApache(dir)
	return a, stopFirst(err)
}

// replayApache returns the image at the end of a log in Apache's layout.
func replayApache(a *migrate.Apache, progress *progress) (*image.Image, error) {
	defer progress.during("checking the records")()
	base := new(image.Image)
	if a.Checkpoint != nil {
		file, err := a.OpenCheckpoint()
		if err != nil {
			return nil, err
		}
		defer file.Close()
		if base, err = image.ReadCheckpoint(*a.Checkpoint, bufio.NewReaderSize(file, 64<<10)); err != nil {
			return nil, err
		}
	}
	img, err := replay(base, a.Batches())
	if err != nil {
		return nil, fmt.Errorf("YAKt cannot read this log: %w", err)
	}
	return img, nil
}
