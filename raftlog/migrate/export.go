package migrate

import (
	"bufio"
	"errors"
	"fmt"
	"io"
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
	return export(vfs.Default, from, from.Batches(), dir, segmentBytes, func(int64) {})
}

func export(
	fs vfs.FS, from *offline.Directory, log iter.Seq2[records.Batch, error], dir string, segmentBytes int64,
	progress func(int64),
) (names []string, err error) {
	if err := store.MakeDir(fs, dir); err != nil {
		return nil, err
	}
	w := &segmentWriter{fs: fs, dir: dir, limit: segmentBytes}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := w.begin(from.StartOffset()); err != nil {
		return nil, err
	}
	for b, err := range log {
		if err == nil {
			err = w.write(b)
		}
		if err != nil {
			return nil, err
		}
		progress(b.EndOffset())
	}
	names = w.names
	for _, id := range from.Snapshots() {
		if err := exportSnapshot(fs, from, id, dir); err != nil {
			return nil, err
		}
		names = append(names, id.FileName())
	}
	return names, nil
}

// segmentWriter writes batches to files of limited size. The name of a file is its first offset.
type segmentWriter struct {
	fs      vfs.FS
	dir     string
	limit   int64
	names   []string
	segment *bufferedFile
	size    int64 // of segment
}

func (w *segmentWriter) begin(offset int64) error {
	if err := w.close(); err != nil {
		return err
	}
	name := fmt.Sprintf("%020d%s", offset, segmentSuffix)
	segment, err := createFile(w.fs, w.fs.PathJoin(w.dir, name))
	if err != nil {
		return err
	}
	w.names = append(w.names, name)
	w.segment = segment
	w.size = 0
	return nil
}

func (w *segmentWriter) write(b records.Batch) error {
	if w.segment == nil || w.size > 0 && w.size+int64(len(b)) > w.limit {
		if err := w.begin(b.BaseOffset()); err != nil {
			return err
		}
	}
	w.size += int64(len(b))
	_, err := w.segment.Write(b)
	return err
}

func (w *segmentWriter) close() error {
	if w.segment == nil {
		return nil
	}
	segment := w.segment
	w.segment = nil
	return segment.close()
}

func exportSnapshot(fs vfs.FS, s *offline.Directory, id records.SnapshotID, dir string) error {
	from, err := s.OpenSnapshot(id)
	if err != nil {
		return err
	}
	defer from.Close()
	return writeFrom(fs, fs.PathJoin(dir, id.FileName()), from)
}

// writeFrom creates a file with the content of a reader. It syncs the file, but not its directory.
func writeFrom(fs vfs.FS, path string, from io.Reader) error {
	to, err := createFile(fs, path)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.close())
}

// bufferedFile is a buffered file that close writes to disk.
type bufferedFile struct {
	*bufio.Writer
	file vfs.File
}

func createFile(fs vfs.FS, path string) (*bufferedFile, error) {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	return &bufferedFile{bufio.NewWriterSize(f, 64<<10), f}, nil
}

func (f *bufferedFile) close() error { return errors.Join(f.Flush(), f.file.Sync(), f.file.Close()) }
