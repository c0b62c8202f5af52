package migrate

// This file writes the log of a stopped YAKt node as the files of Apache Kafka's folder __cluster_metadata-0:
// segments with the batches, and checkpoints. Nothing is converted, because YAKt stores both as Kafka does.

import (
	"errors"
	"iter"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// SegmentBytes is Kafka's default of metadata.log.segment.bytes. Kafka's tools read files of up to
// 2 GiB.
const SegmentBytes = 1 << 30

// Export writes the log and the snapshots of a stopped node as files that Apache Kafka opens, and
// returns their names.
func Export(from *offline.Directory, dir string, segmentBytes int64) (names []string, err error) {
	return export(vfs.Default, from, from.Batches(), dir, segmentBytes, ignoreProgress)
}

// ignoreProgress is the progress function of a caller that shows none.
func ignoreProgress(int64) {}

// export is Export with the batches given separately, so that a migration can add a last one to those of the node.
// progress gets the offset after each batch. Each file is synced, but the directory is not.
func export(
	fs vfs.FS, from *offline.Directory, batches iter.Seq2[records.Batch, error], dir string, segmentBytes int64,
	progress func(int64),
) (names []string, err error) {
	if err := store.MakeDir(fs, dir); err != nil {
		return nil, err
	}
	writer := &segmentWriter{fs: fs, dir: dir, limit: segmentBytes}
	defer func() { err = errors.Join(err, writer.close()) }()

	// The first segment is created here, so that a log without batches gets one too.
	if err := writer.begin(from.StartOffset()); err != nil {
		return nil, err
	}
	for batch, err := range batches {
		if err != nil {
			return nil, err
		}
		if err := writer.write(batch); err != nil {
			return nil, err
		}
		progress(batch.EndOffset())
	}
	names = writer.names

	for _, id := range from.Snapshots() {
		if err := exportSnapshot(fs, from, id, dir); err != nil {
			return nil, err
		}
		names = append(names, id.FileName())
	}
	return names, nil
}

// exportSnapshot copies one checkpoint of a stopped node into dir.
func exportSnapshot(fs vfs.FS, from *offline.Directory, id records.SnapshotID, dir string) error {
	checkpoint, err := from.OpenSnapshot(id)
	if err != nil {
		return err
	}
	defer checkpoint.Close()
	return writeFrom(fs, fs.PathJoin(dir, id.FileName()), checkpoint)
}
