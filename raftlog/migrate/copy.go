package migrate

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// copyNodeID is the node id in a copy. It tells a copy from the directory of a node.
	copyNodeID = math.MaxInt32
	// copySegmentBytes is the size of the files of a copy. To shorten the log, one of them is rewritten.
	copySegmentBytes = 64 << 20
	// partSuffix marks files that are not complete. Neither side reads them.
	partSuffix = ".part"
)

// Copy is a copy of the log of a running quorum. Its directory has the layout of a controller of
// Apache Kafka, so that OpenApache reads it after Close.
//
// At any moment, the process can be killed. The directory then has a part of the log without gaps,
// and OpenCopy continues it. A copy serves one goroutine and holds one batch in memory.
type Copy struct {
	fs     vfs.FS
	root   string
	logDir string // the part of root with the log
	lock   io.Closer
	writer *segmentWriter
	end    int64
	epoch  int32 // of the last batch, or of the checkpoint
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
	var err error
	c.lock, err = store.LockFile(fs, fs.PathJoin(dir, lockFile))
	if errors.As(err, new(*os.PathError)) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: another process is copying to %s: %w", store.ErrInUse, dir, err)
	}
	if err := c.repairAndFindEnd(); err != nil {
		return nil, errors.Join(err, c.lock.Close())
	}
	return c, nil
}

// RemoveCopy removes a directory if it is a copy. After an interruption, OpenCopy accepts the rest.
func RemoveCopy(dir string) error { return removeCopy(vfs.Default, dir) }

func removeCopy(fs vfs.FS, dir string) error {
	if id, _, err := readIdentity(fs, dir); err != nil || id.Node != copyNodeID {
		return nil
	}
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == store.MetaFile })
	if err := forEach(names, func(name string) error { return fs.RemoveAll(fs.PathJoin(dir, name)) }); err != nil {
		return err
	}
	return fs.RemoveAll(dir)
}

// claimDir writes the identity of a new copy, or checks that of an old one.
func (c *Copy) claimDir(cluster string) error {
	id, err := store.ReadIdentity(c.fs, c.root)
	switch {
	case err == nil && id.Node != copyNodeID:
		return fmt.Errorf("%s belongs to node %d; choose another directory for the copy", c.root, id.Node)
	case err == nil && id.Cluster != cluster:
		return fmt.Errorf("%s has a copy of cluster %s, not of %s; choose another directory",
			c.root, id.Cluster, cluster)
	case err == nil:
		return store.MakeDir(c.fs, c.logDir)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	names, err := c.fs.List(c.root)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if slices.ContainsFunc(names, func(name string) bool { return name != store.MetaFile+".tmp" }) {
		return fmt.Errorf("%s is not empty; choose another directory for the copy", c.root)
	}
	if err := store.MakeDir(c.fs, c.root); err != nil {
		return err
	}
	id = store.Identity{Cluster: cluster, Node: copyNodeID, Directory: records.RandomUUID(rand.Reader)}
	if err := id.Write(c.fs, c.root); err != nil {
		return err
	}
	return store.MakeDir(c.fs, c.logDir)
}

// repairAndFindEnd finds the end of the log, and removes a damaged end. If the log is empty or
// damaged elsewhere, the copy begins anew.
func (c *Copy) repairAndFindEnd() error {
	c.writer = &segmentWriter{fs: c.fs, dir: c.logDir, limit: copySegmentBytes}
	a := &Apache{fs: c.fs, root: c.root, logDir: c.logDir}
	err := a.scanLog()
	if err != nil && !isIOError(err) { // a power failure may have torn the batches after the last Sync
		if err = c.shorten(math.MaxInt64, math.MaxInt32); err == nil {
			a = &Apache{fs: c.fs, root: c.root, logDir: c.logDir}
			err = a.scanLog()
		}
	}
	if isIOError(err) {
		return err
	} else if err != nil {
		c.end, c.epoch = 0, 0
		return c.removeLog()
	}
	c.end, c.epoch = a.End, a.LastEpoch
	return c.shorten(a.End, a.LastEpoch)
}

// Close writes everything to disk and unlocks the directory.
func (c *Copy) Close() error {
	return errors.Join(c.writer.close(), store.SyncDir(c.fs, c.logDir), c.lock.Close())
}

// Sync returns once all batches are on disk.
func (c *Copy) Sync() error {
	if s := c.writer.segment; s != nil {
		return errors.Join(s.Flush(), s.file.Sync(), store.SyncDir(c.fs, c.logDir))
	}
	return nil
}

// Read returns the log as it is now. The result is valid until the copy changes.
func (c *Copy) Read() (*Apache, error) {
	a, err := readApache(c.fs, c.root)
	if err == nil {
		a.leaveUnchanged = true // no controller starts on it, and a repeated command must open it
	}
	return a, err
}

// End returns the offset after the last record, and the epoch of the last batch.
func (c *Copy) End() (offset int64, epoch int32) { return c.end, c.epoch }

// Append adds batches. The last one can be incomplete and is then ignored.
func (c *Copy) Append(batches []byte) error {
	if len(batches) == 0 { // there may be no segment yet
		return nil
	}
	for rest := batches; ; {
		b, next, err := records.ParseBatch(rest)
		if err == io.EOF || err == io.ErrUnexpectedEOF && len(rest) < len(batches) {
			return c.writer.segment.Flush()
		}
		if err != nil {
			return fmt.Errorf("the batch at offset %d: %w", c.end, err)
		}
		if b.BaseOffset() != c.end || b.LeaderEpoch() < c.epoch {
			return fmt.Errorf("the leader sends offset %d of epoch %d after offset %d of epoch %d",
				b.BaseOffset(), b.LeaderEpoch(), c.end, c.epoch)
		}
		if err := c.writer.write(b); err != nil {
			return err
		}
		c.end, c.epoch, rest = b.EndOffset(), b.LeaderEpoch(), next
	}
}

// Truncate removes the batches that end behind an offset, and those of later epochs. If that
// changes nothing, or is before the checkpoint, the copy begins anew.
func (c *Copy) Truncate(offset int64, epoch int32) error {
	if err := c.writer.close(); err != nil {
		return err
	}
	before := c.end
	if err := c.shorten(offset, epoch); err != nil {
		return err
	}
	if err := c.repairAndFindEnd(); err != nil {
		return err
	}
	if c.end == before || c.end > offset {
		c.end, c.epoch = 0, 0
		return c.removeLog()
	}
	return nil
}

// Replace replaces the log by a checkpoint of this size.
func (c *Copy) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	name := records.SnapshotID{EndOffset: offset, Epoch: epoch}.FileName()
	part := c.fs.PathJoin(c.logDir, name+partSuffix)
	to, err := createFile(c.fs, part)
	if err != nil {
		return err
	}
	batches := records.NewBatchReader(io.TeeReader(file, to))
	for err == nil { // checks the checksum of each batch
		_, err = batches.Next()
	}
	if err == io.EOF {
		err = nil
	}
	if err == nil && batches.Position() != size {
		err = fmt.Errorf("it has %d bytes instead of %d", batches.Position(), size)
	}
	if err := errors.Join(err, to.close()); err != nil {
		return fmt.Errorf("copy the checkpoint %s: %w", name, err)
	}
	if err := errors.Join(c.writer.close(), c.removeLog()); err != nil {
		return err
	}
	if err := c.fs.Rename(part, c.fs.PathJoin(c.logDir, name)); err != nil {
		return err
	}
	c.end, c.epoch = offset, epoch
	return store.SyncDir(c.fs, c.logDir)
}

// removeLog removes the log and then its checkpoint. Until the last step, the rest is a valid log.
func (c *Copy) removeLog() error {
	names, err := c.fs.List(c.logDir)
	if err != nil {
		return err
	}
	var old []string
	for _, s := range segmentsOf(names) {
		old = append(old, s.name)
	}
	slices.Reverse(old)
	for _, name := range names {
		if _, ok := records.ParseSnapshotFileName(name); ok {
			old = append(old, name)
		}
	}
	for _, name := range old {
		if err := c.fs.Remove(c.fs.PathJoin(c.logDir, name)); err != nil {
			return err
		}
	}
	return store.SyncDir(c.fs, c.logDir)
}

// shorten removes all bytes behind the last batch that ends at or before an offset and is not of a
// later epoch.
func (c *Copy) shorten(offset int64, epoch int32) error {
	names, err := c.fs.List(c.logDir)
	if err != nil {
		return err
	}
	for _, s := range slices.Backward(segmentsOf(names)) {
		kept, err := c.shortenSegment(s.name, offset, epoch)
		if kept > 0 || err != nil {
			return err
		}
	}
	return nil
}

// shortenSegment returns how many bytes of a file are left. It removes an empty file.
func (c *Copy) shortenSegment(name string, offset int64, epoch int32) (kept int64, err error) {
	path := c.fs.PathJoin(c.logDir, name)
	file, err := c.fs.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	for r := records.NewBatchReader(file); ; kept = r.Position() {
		b, err := r.Next()
		if isIOError(err) {
			return 0, err
		}
		if err != nil || b.EndOffset() > offset || b.LeaderEpoch() > epoch {
			break
		}
	}
	info, err := file.Stat()
	if err != nil || kept == info.Size() && kept > 0 {
		return kept, err
	}
	if kept == 0 {
		return 0, c.fs.Remove(path)
	}
	if err := writeFrom(c.fs, path+partSuffix, io.NewSectionReader(file, 0, kept)); err != nil {
		return kept, err
	}
	return kept, c.fs.Rename(path+partSuffix, path)
}

// isIOError reports whether the system has refused an operation. That says nothing about the bytes
// of a file.
func isIOError(err error) bool { return errors.As(err, new(syscall.Errno)) }
