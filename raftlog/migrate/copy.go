package migrate

// This file stores what a command or a waiting node fetches from a running quorum, as a broker would: batches, a
// checkpoint in place of the log, or the order to truncate it. The fetching itself is the caller's job.

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// copyNodeID is the node id in a copy. It tells a copy from the directory of a node.
	copyNodeID = math.MaxInt32
	// copySegmentBytes is the size of the segments of a copy. It is small, because one of them is rewritten to shorten
	// the log.
	copySegmentBytes = 64 << 20
)

// Copy is a copy of the log of a running quorum. Its directory has the layout of a controller of
// Apache Kafka, so that OpenApache reads it after Close.
//
// At any moment, the process can be killed. The directory then has a part of the log without gaps,
// and OpenCopy continues it. A copy serves one goroutine and holds one batch in memory.
type Copy struct {
	fs vfs.FS
	// root is the directory with meta.properties.
	root string
	// logDir is the folder of root that has the log.
	logDir string
	// lock keeps other processes from using root until Close.
	lock io.Closer
	// writer appends the batches. It only writes to segments that it has created itself.
	writer *segmentWriter
	// end is the offset after the last record, or 0 in an empty copy.
	end int64
	// epoch is the leader epoch of the last batch, or of the checkpoint if no batch follows that.
	epoch int32
	// lastBatch is the last batch after the checkpoint, or nil.
	lastBatch records.Batch
	// epochBeforeLast is the leader epoch of the record before lastBatch.
	epochBeforeLast int32
}

// CopyBeside returns the directory for the copy from which a file or a directory is written.
// Commands remove it, so it has a name that no operator would choose.
func CopyBeside(path string) string { return workPath(vfs.Default, path, workCopy) }

// CopyInside is CopyBeside for a data directory that need not exist yet.
func CopyInside(dir string) string { return vfs.Default.PathJoin(dir, workCopy) }

// OpenCopy begins a copy for a cluster, or continues it. It refuses a directory that has anything
// else in it. A damaged copy begins anew.
func OpenCopy(dir, cluster string) (*Copy, error) { return openCopy(vfs.Default, dir, cluster) }

func openCopy(fs vfs.FS, dir, cluster string) (*Copy, error) {
	c := &Copy{fs: fs, root: dir, logDir: fs.PathJoin(dir, store.MetadataDir)}
	if err := c.claimDir(cluster); err != nil {
		return nil, err
	}

	lock, err := store.LockFile(fs, fs.PathJoin(dir, lockFile))
	if errors.As(err, new(*os.PathError)) { // The system has failed, which is no sign of another process.
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: another process is copying to %s: %w", store.ErrInUse, dir, err)
	}
	c.lock = lock

	if err := c.repairAndFindEnd(); err != nil {
		return nil, errors.Join(err, c.lock.Close())
	}
	return c, nil
}

// RemoveCopy removes a directory if it is a copy, and does nothing otherwise. After an interruption, OpenCopy accepts
// the rest.
func RemoveCopy(dir string) error { return removeCopy(vfs.Default, dir) }

func removeCopy(fs vfs.FS, dir string) error {
	id, _, err := readIdentity(fs, dir)
	isCopy := err == nil && id.Node == copyNodeID
	if !isCopy {
		return nil
	}

	// meta.properties goes last. Without it, nothing would show that the rest belongs to a copy.
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == store.MetaFile {
			continue
		}
		if err := fs.RemoveAll(fs.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	return fs.RemoveAll(dir)
}

// claimDir writes the identity of a new copy, or checks that of an old one, and creates the folder for the log.
// A copy truncates and removes its log freely, so it must never adopt the directory of a node.
func (c *Copy) claimDir(cluster string) error {
	id, err := store.ReadIdentity(c.fs, c.root)
	switch {
	case isMissing(err):
		if err := c.writeNewIdentity(cluster); err != nil {
			return err
		}
	case err != nil:
		return err
	case id.Node != copyNodeID:
		return fmt.Errorf("%s belongs to node %d; choose another directory for the copy of the metadata log", c.root, id.Node)
	case id.Cluster != cluster:
		return fmt.Errorf("%s has a copy of the metadata log of cluster %s, not of %s; choose another directory",
			c.root, id.Cluster, cluster)
	}
	return store.MakeDir(c.fs, c.logDir)
}

// writeNewIdentity marks a new or empty directory as a copy of a cluster's log. It refuses any other directory.
func (c *Copy) writeNewIdentity(cluster string) error {
	names, err := c.fs.List(c.root)
	if err != nil && !isMissing(err) {
		return err
	}
	for _, name := range names {
		// An interrupted call of this function may have left the unfinished identity.
		if name != unfinishedIdentity {
			return fmt.Errorf("%s is not empty; choose another directory for the copy of the metadata log", c.root)
		}
	}

	if err := store.MakeDir(c.fs, c.root); err != nil {
		return err
	}
	id := store.Identity{Cluster: cluster, Node: copyNodeID, Directory: records.RandomUUID(rand.Reader)}
	return id.Write(c.fs, c.root)
}

// repairAndFindEnd finds the end of the log on disk, and removes a damaged end. If the log is empty or
// damaged elsewhere, the copy begins anew.
func (c *Copy) repairAndFindEnd() error {
	c.writer = &segmentWriter{fs: c.fs, dir: c.logDir, limit: copySegmentBytes}

	log, err := c.scanLog()
	if err != nil && !isIOError(err) {
		// A power failure may have torn the batches after the last Sync. With these limits, shorten keeps all that is
		// intact before them.
		err = c.shorten(math.MaxInt64, math.MaxInt32)
		if err == nil {
			log, err = c.scanLog()
		}
	}

	// A failed read is no evidence of damage, and this copy may be the last one of its log.
	if isIOError(err) {
		return err
	}
	if err != nil {
		return c.startOver()
	}

	c.end = log.End
	c.epoch = log.LastEpoch
	c.lastBatch = slices.Clone(log.lastBatch)
	c.epochBeforeLast = log.epochBeforeLast

	// The scan accepts a last batch that is cut short. Its bytes must go, or they would be damage in the middle of the
	// log once another segment follows.
	return c.shorten(log.End, log.LastEpoch)
}

// scanLog reads and checks the whole log on disk.
func (c *Copy) scanLog() (*Apache, error) {
	log := &Apache{fs: c.fs, root: c.root, logDir: c.logDir}
	err := log.scanLog()
	return log, err
}

// Close writes everything to disk and unlocks the directory.
func (c *Copy) Close() error {
	return errors.Join(c.writer.close(), store.SyncDir(c.fs, c.logDir), c.lock.Close())
}

// Sync returns once all batches are on disk.
func (c *Copy) Sync() error {
	current := c.writer.segment
	if current == nil {
		return nil
	}
	return errors.Join(current.Flush(), current.file.Sync(), store.SyncDir(c.fs, c.logDir))
}

// Read returns the log as it is now. The result is valid until the copy changes.
func (c *Copy) Read() (*Apache, error) {
	log, err := readApache(c.fs, c.root)
	if err != nil {
		return log, err
	}

	// A migration from a copy does not seal it. No controller starts on it, and a repeated command must open it.
	log.leaveUnchanged = true
	return log, nil
}

// End returns the offset after the last record, and the epoch of the last batch.
func (c *Copy) End() (offset int64, epoch int32) { return c.end, c.epoch }

// LastBatch returns the last batch, and the epoch of the record before it. The batch is nil if the copy is empty, or has
// only a checkpoint. Before a copy is continued, the leader must show the same bytes, because it may have another log
// with the same cluster id, offsets and epochs.
func (c *Copy) LastBatch() (batch records.Batch, epochBefore int32) {
	if c.lastBatch == nil {
		return nil, 0
	}
	return c.lastBatch, c.epochBeforeLast
}

// Append adds the batches in a response to a Fetch. They must continue the log, and are durable after Sync or Close.
// The last one can be incomplete and is then ignored, unless it is the only one.
func (c *Copy) Append(batches []byte) error {
	// There may be no segment yet that could be flushed.
	if len(batches) == 0 {
		return nil
	}

	rest := batches
	for {
		batch, afterBatch, err := records.ParseBatch(rest)
		hasAppended := len(rest) < len(batches)
		incompleteLast := err == io.ErrUnexpectedEOF && hasAppended
		if err == io.EOF || incompleteLast {
			return c.writer.segment.Flush()
		}
		if err != nil {
			return fmt.Errorf("the batch at offset %d: %w", c.end, err)
		}
		if !continuesLog(batch, c.end, c.epoch) {
			return fmt.Errorf("the fetched log is not continuous: the leader sends offset %d of epoch %d after offset %d of epoch %d",
				batch.BaseOffset(), batch.LeaderEpoch(), c.end, c.epoch)
		}

		if err := c.writer.write(batch); err != nil {
			return err
		}
		c.lastBatch = slices.Clone(batch)
		c.epochBeforeLast = c.epoch
		c.end = batch.EndOffset()
		c.epoch = batch.LeaderEpoch()
		rest = afterBatch
	}
}

// Truncate removes the batches that end after an offset, and those of later epochs, because the leader's log differs
// from there on. If that changes nothing, or is before the checkpoint, the copy begins anew.
func (c *Copy) Truncate(offset int64, epoch int32) error {
	if err := c.writer.close(); err != nil {
		return err
	}

	endBefore := c.end
	if err := c.shorten(offset, epoch); err != nil {
		return err
	}
	if err := c.repairAndFindEnd(); err != nil {
		return err
	}

	// In both cases the copy still differs from the leader's log. A checkpoint cannot be shortened.
	unchanged := c.end == endBefore
	stoppedAtCheckpoint := c.end > offset
	if unchanged || stoppedAtCheckpoint {
		return c.startOver()
	}
	return nil
}

// Replace replaces the log by the checkpoint at an offset and epoch, which has this size. The old log stays until the
// whole checkpoint is on disk, so a lost connection costs nothing.
func (c *Copy) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	name := records.SnapshotID{EndOffset: offset, Epoch: epoch}.FileName()
	partPath := c.fs.PathJoin(c.logDir, name+partSuffix)
	part, err := createFile(c.fs, partPath)
	if err != nil {
		return err
	}

	// All that the check reads is also written to the new file.
	copyErr := checkBatches(io.TeeReader(file, part), size)
	if err := errors.Join(copyErr, part.close()); err != nil {
		return fmt.Errorf("copy the checkpoint %s: %w", name, err)
	}

	if err := errors.Join(c.writer.close(), c.removeLog()); err != nil {
		return err
	}
	if err := c.fs.Rename(partPath, c.fs.PathJoin(c.logDir, name)); err != nil {
		return err
	}
	c.end = offset
	c.epoch = epoch
	c.lastBatch = nil
	return store.SyncDir(c.fs, c.logDir)
}

// checkBatches reads a file to its end. It returns an error unless the file has this size, and consists of batches
// whose checksums are correct.
func checkBatches(file io.Reader, size int64) error {
	reader := records.NewBatchReader(file)
	for {
		_, err := reader.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
	}

	if reader.Position() != size {
		return fmt.Errorf("it has %d bytes instead of %d", reader.Position(), size)
	}
	return nil
}

// startOver empties the copy, so that the next Fetch begins at offset 0.
func (c *Copy) startOver() error {
	c.end = 0
	c.epoch = 0
	c.lastBatch = nil
	return c.removeLog()
}

// removeLog removes the segments from the last to the first, and then the checkpoint. In this order, the rest is a
// valid log whenever the process is killed.
func (c *Copy) removeLog() error {
	names, err := c.fs.List(c.logDir)
	if err != nil {
		return err
	}

	var inOrder []string
	for _, segment := range slices.Backward(segmentsOf(names)) {
		inOrder = append(inOrder, segment.name)
	}
	for _, name := range names {
		if _, ok := records.ParseSnapshotFileName(name); ok {
			inOrder = append(inOrder, name)
		}
	}

	for _, name := range inOrder {
		if err := c.fs.Remove(c.fs.PathJoin(c.logDir, name)); err != nil {
			return err
		}
	}
	return store.SyncDir(c.fs, c.logDir)
}

// shorten removes all bytes after the last batch that is intact, ends at or before an offset, and is not of a
// later epoch. It works from the last segment backwards, so an interruption leaves no gap.
func (c *Copy) shorten(offset int64, epoch int32) error {
	names, err := c.fs.List(c.logDir)
	if err != nil {
		return err
	}

	for _, segment := range slices.Backward(segmentsOf(names)) {
		kept, err := c.shortenSegment(segment.name, offset, epoch)
		if err != nil {
			return err
		}
		if kept > 0 {
			return nil // The log now ends in this segment.
		}
	}
	return nil
}

// shortenSegment is shorten for one file. It returns how many bytes are left, and removes the file if none are.
func (c *Copy) shortenSegment(name string, offset int64, epoch int32) (kept int64, err error) {
	path := c.fs.PathJoin(c.logDir, name)
	kept, isCopied, err := c.copyBeginning(path, offset, epoch)

	// The segment is closed by now. Windows would neither remove nor replace it otherwise.
	switch {
	case err != nil:
		return kept, err
	case kept == 0:
		return 0, c.fs.Remove(path)
	case isCopied:
		return kept, c.fs.Rename(path+partSuffix, path)
	}
	return kept, nil
}

// copyBeginning writes the bytes that a segment keeps to a file with partSuffix, since vfs.FS cannot truncate a file. It writes
// nothing if the segment keeps all or none.
func (c *Copy) copyBeginning(path string, offset int64, epoch int32) (kept int64, isCopied bool, err error) {
	file, err := c.fs.Open(path)
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()

	kept, err = bytesToKeep(file, offset, epoch)
	if err != nil {
		return 0, false, err
	}
	info, err := file.Stat()
	if err != nil || kept == 0 || kept == info.Size() {
		return kept, false, err
	}
	return kept, true, writeFrom(c.fs, path+partSuffix, io.NewSectionReader(file, 0, kept))
}

// bytesToKeep returns the size of a segment up to the first batch that is damaged, ends after an offset, or is of a
// later epoch. A failed read is an error, so that it never shortens the log.
func bytesToKeep(file io.Reader, offset int64, epoch int32) (int64, error) {
	reader := records.NewBatchReader(file)
	kept := int64(0)
	for {
		batch, err := reader.Next()
		if isIOError(err) {
			return 0, err
		}
		if err != nil { // The file ends here, or is damaged.
			return kept, nil
		}
		if batch.EndOffset() > offset || batch.LeaderEpoch() > epoch {
			return kept, nil
		}
		kept = reader.Position()
	}
}
