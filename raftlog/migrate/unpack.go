package migrate

import (
	"archive/tar"
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

// maxSumBytes limits the list of checksums, which is kept in memory.
const maxSumBytes = 16 << 20

// Unpack checks a backup and writes its files to a directory, which OpenApache reads. An old
// directory of that name is removed. progress gets the bytes that have been read so far.
func Unpack(file, dir string, progress func(bytes int64)) (Backup, error) {
	return unpack(vfs.Default, file, dir, progress)
}

// UnpackStream is Unpack for a stream, which it reads to the end. name stands for it in errors.
func UnpackStream(from io.Reader, name, dir string, progress func(bytes int64)) (Backup, error) {
	counted := &Counter{Reader: from, Progress: progress}
	buffered := bufio.NewReaderSize(counted, 64<<10)
	b, err := unpackWith(vfs.Default, dir, func(take fileHandler) (Backup, error) {
		return readArchive(buffered, name, take)
	})
	if err != nil {
		return b, err
	}
	const block = 512 // an archive ends with two empty ones
	rest, err := io.Copy(io.Discard, buffered)
	if err == nil && (rest < 2*block || counted.bytes%block != 0) {
		err = damagedBackupError(name, io.EOF)
	}
	return b, err
}

func unpack(fs vfs.FS, file, dir string, progress func(int64)) (Backup, error) {
	return unpackWith(fs, dir, func(take fileHandler) (Backup, error) { return readBackup(fs, file, progress, take) })
}

// fileHandler gets a file of the log in a backup.
type fileHandler func(name string, from io.Reader) error

func unpackWith(fs vfs.FS, dir string, read func(fileHandler) (Backup, error)) (Backup, error) {
	if err := fs.RemoveAll(dir); err != nil {
		return Backup{}, err
	}
	if err := store.MakeDir(fs, fs.PathJoin(dir, store.MetadataDir)); err != nil {
		return Backup{}, err
	}
	return read(func(name string, from io.Reader) error { return writeFrom(fs, fs.PathJoin(dir, name), from) })
}

// readBackup passes each file of the log to take, and compares all checksums. It fails unless the
// file is a whole backup.
func readBackup(fs vfs.FS, path string, progress func(int64), take fileHandler) (Backup, error) {
	file, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return Backup{}, err
	}
	defer file.Close()
	return readArchive(bufio.NewReaderSize(&Counter{Reader: file, Progress: progress}, 64<<10), path, take)
}

func readArchive(from io.Reader, name string, take fileHandler) (_ Backup, err error) {
	r := &backupReader{tar: tar.NewReader(from), take: take}
	for !r.complete && err == nil {
		err = r.next()
	}
	if err == nil || isIOError(err) {
		return r.backup, err
	}
	return r.backup, damagedBackupError(name, err)
}

func damagedBackupError(name string, err error) error {
	if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("its end is missing")
	}
	return fmt.Errorf("%s is damaged: %w; use another backup", name, err)
}

// backupReader reads the files of an archive in their order.
type backupReader struct {
	tar      *tar.Reader
	take     fileHandler
	backup   Backup
	sums     string
	complete bool // the checksums of all files are correct
}

// next reads one file. The first one describes the backup, and the last one has the checksums.
func (r *backupReader) next() error {
	h, err := r.tar.Next()
	if err != nil {
		return err
	}
	sum := sha256.New()
	from := io.TeeReader(r.tar, sum)
	switch {
	case r.sums == "" && h.Name == backupInfoFile:
		err = r.readInfo(from)
	case r.sums == "":
		return errors.New("it does not begin with " + backupInfoFile)
	case h.Name == backupSumsFile:
		return r.check()
	case !isLogFileName(h.Name):
		return fmt.Errorf("it has the unknown file %.40q", h.Name)
	default:
		err = r.take(h.Name, from)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, from) // the rest of the file
	}
	r.sums += sumLine(sum.Sum(nil), h.Name)
	return err
}

func (r *backupReader) readInfo(from io.Reader) error {
	text, err := io.ReadAll(io.LimitReader(from, 64<<10))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &r.backup); err != nil {
		return fmt.Errorf("%s: %w", backupInfoFile, err)
	}
	if r.backup.Version != backupVersion {
		return fmt.Errorf("its format has version %d, and this program reads version %d",
			r.backup.Version, backupVersion)
	}
	return nil
}

func (r *backupReader) check() error {
	want, err := io.ReadAll(io.LimitReader(r.tar, maxSumBytes))
	if err != nil {
		return err
	}
	if string(want) != r.sums {
		return errors.New("a checksum differs")
	}
	r.complete = true
	return nil
}

// isLogFileName reports whether a backup can have a file of this name. No other name reaches the disk.
func isLogFileName(name string) bool {
	name, inside := strings.CutPrefix(name, store.MetadataDir+"/")
	if !inside {
		return name == store.MetaFile
	}
	_, isCheckpoint := records.ParseSnapshotFileName(name)
	return isCheckpoint || len(segmentsOf([]string{name})) == 1
}

// Counter calls Progress with the number of bytes after each read.
type Counter struct {
	io.Reader
	Progress func(bytes int64)
	bytes    int64
}

// Read implements io.Reader.
func (c *Counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.bytes += int64(n)
	c.Progress(c.bytes)
	return n, err
}
