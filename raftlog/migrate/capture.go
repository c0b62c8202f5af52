package migrate

// This file makes a private copy of a node's log, from which a restore or a backup can work at leisure. It takes no lock and
// writes nothing in the node's directory, because a broker may be running there. Such a broker appends to its last segment,
// begins new segments and checkpoints, and deletes old ones at any moment.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// maxOpenAttempts limits how often the files of a log are opened. A broker changes their set a few times an hour.
	maxOpenAttempts = 20
	// sectorBytes is the unit in which a disk writes, and so the least that a power failure loses.
	sectorBytes = 512
)

// A Capture is a private copy of the log in a directory of Apache Kafka.
type Capture struct {
	// Log is the copy. It may be empty, and it needs no Close.
	Log *Apache
	// Of is the identity of the original directory, and Sealed says that this has a seal.
	Of     store.Identity
	Sealed bool
	// Damage is nil if the copy is complete. Otherwise the copy ends before the damage.
	Damage error
}

// CaptureApache copies the newest intact checkpoint in dir, and the batches that continue it, to the new directory to.
func CaptureApache(dir, to string) (Capture, error) { return captureApache(vfs.Default, dir, to) }

func captureApache(fs vfs.FS, dir, to string) (_ Capture, err error) {
	var c Capture
	c.Of, c.Sealed, err = readIdentity(fs, dir)
	if err != nil {
		return c, err
	}
	logDir := fs.PathJoin(dir, store.MetadataDir)
	files, err := openLogFiles(fs, logDir)
	if err != nil {
		return c, err
	}
	defer files.close()

	// A killed command may have left a copy of another log.
	if err := removeCopy(fs, to); err != nil {
		return c, err
	}
	copied, err := openCopy(fs, to, c.Of.Cluster)
	if err != nil {
		return c, err
	}
	c.Damage, err = files.copyTo(copied)
	if err := errors.Join(err, copied.Close()); err != nil {
		return c, err
	}

	c.Log = &Apache{fs: fs, root: to, logDir: copied.logDir, leaveUnchanged: true}
	c.Log.Identity = store.Identity{Cluster: c.Of.Cluster, Node: copyNodeID}
	if copied.end > 0 {
		if err := c.Log.scanLog(); err != nil {
			return c, err
		}
	}

	// The state is read last, so that its epoch is the latest. Kafka replaces the file in one step.
	stateErr := c.Log.readQuorumState(logDir)
	if isIOError(stateErr) {
		return c, stateErr
	}
	c.Damage = cmp.Or(c.Damage, stateErr)
	return c, nil
}

// CaptureStopped copies the log of a stopped node of YAKt to the new directory to, which ReadPrivate reads.
func CaptureStopped(from *offline.Directory, to string) error {
	copied, err := OpenCopy(to, from.ClusterID())
	if err != nil {
		return err
	}
	_, err = Export(from, copied.logDir, SegmentBytes)
	return errors.Join(err, copied.Close())
}

// ReadPrivate reads and checks a log in a temporary directory that no other process uses. The result needs no Close, and a
// restore from it seals nothing.
func ReadPrivate(dir string) (*Apache, error) {
	log, err := readApache(vfs.Default, dir)
	if err != nil {
		return nil, err
	}
	log.leaveUnchanged = true
	return log, nil
}

// logFiles has the checkpoints and the segments that a log had at one moment. An open file stays readable when it is deleted.
type logFiles struct {
	// names is sorted, and so in the order of offsets.
	names []string
	open  map[string]vfs.File
}

// openLogFiles opens all files of a log. It begins again if their set changes meanwhile, since a listing is not atomic:
// an old checkpoint without its segments would pass for a log that ends there.
func openLogFiles(fs vfs.FS, logDir string) (*logFiles, error) {
	var openErr error
	for range maxOpenAttempts {
		names, err := listLogFiles(fs, logDir)
		if err != nil {
			return nil, err
		}

		files := &logFiles{names: names, open: map[string]vfs.File{}}
		openErr = forEach(names, func(name string) error { return files.add(fs, logDir, name) })
		namesAfter, err := listLogFiles(fs, logDir)
		if err == nil && openErr == nil && slices.Equal(names, namesAfter) {
			return files, nil
		}
		files.close()
	}
	return nil, cmp.Or(openErr, fmt.Errorf("the files in %s keep changing; repeat the command", logDir))
}

// listLogFiles returns the sorted names of the checkpoints and the segments in a folder.
func listLogFiles(fs vfs.FS, logDir string) ([]string, error) {
	names, err := fs.List(logDir)
	names = slices.DeleteFunc(names, func(name string) bool { return !isLogFileName(store.MetadataDir + "/" + name) })
	slices.Sort(names)
	return names, err
}

func (f *logFiles) add(fs vfs.FS, logDir, name string) error {
	file, err := fs.Open(fs.PathJoin(logDir, name))
	if err == nil {
		f.open[name] = file
	}
	return err
}

func (f *logFiles) close() {
	for _, file := range f.open {
		_ = file.Close() // Nothing was written.
	}
}

// content returns a file as far as it is written now.
func (f *logFiles) content(name string) (*io.SectionReader, error) {
	info, err := f.open[name].Stat()
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(f.open[name], 0, info.Size()), nil
}

// copyTo fills an empty copy, and returns the first damage that it has met. A failed read is an error and no damage,
// because the bytes may be intact.
func (f *logFiles) copyTo(copied *Copy) (damage, err error) {
	checkpointDamage, err := f.copyCheckpoint(copied)
	if err != nil {
		return nil, err
	}

	start := copied.end
	segments := segmentsOf(f.names)
	for i, current := range segments {
		isLast := i == len(segments)-1
		if !isLast && segments[i+1].base <= start {
			continue
		}
		damage, err = f.copySegment(current, isLast, start, copied)
		if damage != nil || err != nil {
			break
		}
	}
	return cmp.Or(checkpointDamage, damage), err
}

// copyCheckpoint copies the newest intact checkpoint, if there is one.
func (f *logFiles) copyCheckpoint(copied *Copy) (damage, err error) {
	for _, name := range slices.Backward(f.names) {
		id, isCheckpoint := records.ParseSnapshotFileName(name)
		if !isCheckpoint {
			continue
		}
		content, err := f.content(name)
		if err != nil {
			return nil, err
		}

		_, err = checkCheckpoint(io.NewSectionReader(content, 0, content.Size()))
		if err == nil {
			return damage, copied.Replace(id.EndOffset, id.Epoch, content.Size(), content)
		}
		if isIOError(err) {
			return nil, err
		}
		damage = cmp.Or(damage, fmt.Errorf("%s: %w", name, err))
	}
	return damage, nil
}

// copySegment appends the batches of a segment that come after the offset start.
func (f *logFiles) copySegment(s segment, isLast bool, start int64, copied *Copy) (damage, err error) {
	// Even an empty segment shows that the log has reached its offset.
	if s.base > copied.end {
		return fmt.Errorf("the records from offset %d up to %s are missing", copied.end, s.name), nil
	}
	content, err := f.content(s.name)
	if err != nil {
		return nil, err
	}

	reader := records.NewBatchReader(content)
	for {
		batch, err := reader.Next()
		switch {
		case err == io.EOF:
			return nil, nil
		case isIOError(err):
			return nil, err
		case err != nil && isLast && isHalfWritten(content, reader.Position()):
			return nil, nil
		case err != nil:
			return fmt.Errorf("%s: %w", s.name, err), nil
		case batch.EndOffset() <= start:
			continue
		case !continuesLog(batch, copied.end, copied.epoch):
			return fmt.Errorf("%s: offset %d of epoch %d follows offset %d of epoch %d",
				s.name, batch.BaseOffset(), batch.LeaderEpoch(), copied.end, copied.epoch), nil
		}

		if err := copied.writer.write(batch); err != nil {
			return nil, err
		}
		copied.end = batch.EndOffset()
		copied.epoch = batch.LeaderEpoch()
	}
}

// isHalfWritten reports whether the rest of a segment, from a position on, is at most the beginning of one batch. Zeros may
// follow that, as after a power failure.
func isHalfWritten(segment io.ReaderAt, position int64) bool {
	rest, err := io.ReadAll(io.NewSectionReader(segment, position, maxSegmentBytes))
	if err != nil {
		return false
	}
	written := bytes.TrimRight(rest, "\x00")

	// Most batches end in a few zeros. Those are only a lost write if they fill the last sector.
	lastSector := (position + int64(len(rest)) - 1) / sectorBytes * sectorBytes
	if len(written) > 0 && position+int64(len(written)) > lastSector {
		written = rest
	}

	_, _, err = records.ParseBatch(written)
	endsEarly := err == io.EOF || err == io.ErrUnexpectedEOF
	return endsEarly && isCutShort(segment, position)
}
