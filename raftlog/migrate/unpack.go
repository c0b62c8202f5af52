package migrate

// This file reads a backup, which backup.go writes: a tar archive with backup.json, the files of a metadata log in the
// layout of Apache Kafka, and SHA256SUMS. The checksums come last, so unpacked files are only valid if the function
// that has written them returns no error.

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

const (
	// maxSumBytes limits the list of checksums, which is kept in memory.
	maxSumBytes = 16 << 20
	// tarBlockBytes is the size of the blocks that a tar archive consists of.
	tarBlockBytes = 512
	// tarTrailerBytes is the size of the two empty blocks with which a tar archive ends.
	tarTrailerBytes = 2 * tarBlockBytes
)

// A fileHandler gets one file of the log in a backup, with its path relative to the log directory.
type fileHandler func(name string, content io.Reader) error

// Unpack checks a backup and writes its files to a directory, which OpenApache reads. An old
// directory of that name is removed. progress gets the bytes that have been read so far.
func Unpack(file, dir string, progress func(bytes int64)) (Backup, error) {
	return unpack(vfs.Default, file, dir, progress)
}

func unpack(fs vfs.FS, file, dir string, progress func(int64)) (Backup, error) {
	writeFile, err := prepareUnpackDir(fs, dir)
	if err != nil {
		return Backup{}, err
	}
	return readBackup(fs, file, progress, writeFile)
}

// UnpackStream is Unpack for a stream, which it reads to the end. name stands for it in errors.
func UnpackStream(from io.Reader, name, dir string, progress func(bytes int64)) (Backup, error) {
	counted := &Counter{Reader: from, Progress: progress}
	buffered := bufio.NewReaderSize(counted, bufferBytes)

	writeFile, err := prepareUnpackDir(vfs.Default, dir)
	if err != nil {
		return Backup{}, err
	}
	backup, err := readArchive(buffered, name, writeFile)
	if err != nil {
		return backup, err
	}

	// readArchive stops after the checksums. A stream that breaks off after them is refused too.
	restBytes, err := io.Copy(io.Discard, buffered)
	if err != nil {
		return backup, err
	}
	hasTrailer := restBytes >= tarTrailerBytes
	endsWithWholeBlock := counted.bytes%tarBlockBytes == 0
	if !hasTrailer || !endsWithWholeBlock {
		return backup, damagedBackupError(name, io.EOF)
	}
	return backup, nil
}

// prepareUnpackDir replaces dir by a directory with an empty folder for the log. It returns the handler that writes
// the files of a backup there.
func prepareUnpackDir(fs vfs.FS, dir string) (fileHandler, error) {
	if err := fs.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err := store.MakeDir(fs, fs.PathJoin(dir, store.MetadataDir)); err != nil {
		return nil, err
	}

	writeFile := func(name string, content io.Reader) error {
		return writeFrom(fs, fs.PathJoin(dir, name), content)
	}
	return writeFile, nil
}

// readBackup passes each file of the log in a backup file to handle, and compares all checksums. It fails unless the
// file is a whole backup.
func readBackup(fs vfs.FS, path string, progress func(int64), handle fileHandler) (Backup, error) {
	file, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return Backup{}, err
	}
	defer file.Close()

	counted := &Counter{Reader: file, Progress: progress}
	return readArchive(bufio.NewReaderSize(counted, bufferBytes), path, handle)
}

// readArchive is readBackup for a reader. name stands for it in errors.
func readArchive(from io.Reader, name string, handle fileHandler) (Backup, error) {
	reader := &backupReader{tar: tar.NewReader(from), handle: handle}
	for !reader.complete {
		err := reader.readNextFile()
		if isIOError(err) {
			// The backup may be intact, so the operator must not be told to give it up.
			return reader.backup, err
		}
		if err != nil {
			return reader.backup, damagedBackupError(name, err)
		}
	}
	return reader.backup, nil
}

// damagedBackupError returns the error for a backup that cannot be used. It puts an early end into plain words.
func damagedBackupError(name string, cause error) error {
	if cause == io.EOF || errors.Is(cause, io.ErrUnexpectedEOF) {
		cause = errors.New("its end is missing")
	}
	return fmt.Errorf("%s is damaged: %w; use another backup", name, cause)
}

// backupReader reads the files of an archive in their order.
type backupReader struct {
	tar *tar.Reader
	// handle gets each file of the log.
	handle fileHandler
	// backup is the content of the first file.
	backup Backup
	// sums has a line with the checksum of each file that has been read, as SHA256SUMS must have it.
	sums string
	// complete says that SHA256SUMS has been read, and that the checksums of all files are correct.
	complete bool
}

// readNextFile reads one file. The first one describes the backup, and the last one has the checksums.
func (r *backupReader) readNextFile() error {
	header, err := r.tar.Next()
	if err != nil {
		return err
	}
	hash := sha256.New()
	content := io.TeeReader(r.tar, hash)

	isFirst := r.sums == ""
	switch {
	case isFirst && header.Name == backupInfoFile:
		err = r.readInfo(content)
	case isFirst:
		return errors.New("the archive does not begin with " + backupInfoFile)
	case header.Name == backupSumsFile:
		return r.readAndCompareSums()
	case !isLogFileName(header.Name):
		return fmt.Errorf("the archive has the unknown file %.40q", header.Name)
	default:
		err = r.handle(header.Name, content)
	}
	if err != nil {
		return err
	}

	// The checksum also needs the part of the file that has not been read yet.
	if _, err := io.Copy(io.Discard, content); err != nil {
		return err
	}
	r.sums += sumLine(hash.Sum(nil), header.Name)
	return nil
}

// readInfo reads backup.json, and refuses an unknown version of the format.
func (r *backupReader) readInfo(content io.Reader) error {
	text, err := io.ReadAll(io.LimitReader(content, maxTextBytes))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &r.backup); err != nil {
		return fmt.Errorf("%s: %w", backupInfoFile, err)
	}

	if r.backup.Version != backupVersion {
		return fmt.Errorf("its format has version %d, and this program reads version %d; use the release of YAKt that wrote it",
			r.backup.Version, backupVersion)
	}
	return nil
}

// readAndCompareSums reads SHA256SUMS, and marks the backup as complete if that matches the files before it. The whole
// text is compared, so a file that is missing, added or renamed shows too.
func (r *backupReader) readAndCompareSums() error {
	stored, err := io.ReadAll(io.LimitReader(r.tar, maxSumBytes))
	if err != nil {
		return err
	}
	if string(stored) != r.sums {
		return errors.New("a checksum differs")
	}

	r.complete = true
	return nil
}

// isLogFileName reports whether a path in an archive is that of meta.properties, a checkpoint or a segment. No other
// name reaches the disk, so an archive cannot write outside of the directory.
func isLogFileName(path string) bool {
	name, inLogFolder := strings.CutPrefix(path, store.MetadataDir+"/")
	if !inLogFolder {
		return path == store.MetaFile
	}

	_, isCheckpoint := records.ParseSnapshotFileName(name)
	isSegment := len(segmentsOf([]string{name})) == 1
	return isCheckpoint || isSegment
}

// Counter is a reader that reports its progress.
type Counter struct {
	io.Reader
	// Progress gets the number of bytes that have been read so far, after each read.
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
