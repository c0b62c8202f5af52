package migrate

// This file writes a backup: a tar archive with a metadata log in the layout of Apache Kafka. unpack.go reads it.
// The archive has these files, in this order:
//
//	backup.json                        the type Backup
//	meta.properties                    the cluster id
//	__cluster_metadata-0/*.checkpoint  the newest checkpoint, if there is one
//	__cluster_metadata-0/*.log         the segments with the batches after it
//	SHA256SUMS                         the checksums of all files before it

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

const (
	// backupInfoFile is the first file in a backup, and describes it.
	backupInfoFile = "backup.json"
	// backupSumsFile is the last file in a backup, and has the checksums of the others.
	backupSumsFile = "SHA256SUMS"
	// backupVersion is the only version of the format.
	backupVersion = 1
	// backupMode lets only the owner read a backup and the files in it. The log has password hashes and tokens.
	backupMode = 0o600
)

// Backup describes the log in a backup file.
type Backup struct {
	// Version is the version of the format.
	Version int `json:"version"`
	// Cluster is the cluster id.
	Cluster string `json:"cluster"`
	// End is the offset after the last record.
	End int64 `json:"endOffset"`
	// Epoch is the leader epoch of the last batch.
	Epoch int32 `json:"epoch"`
	// Time is when the backup was made.
	Time time.Time `json:"time"`
	// KnownEpoch is the highest leader epoch that the log's node had heard of, if that is above Epoch.
	KnownEpoch int32 `json:"knownEpoch,omitempty"`
	// Broker is set if the log comes from the directory of that broker.
	Broker *int32 `json:"broker,omitempty"`
}

// CheckBackupName keeps a mistyped name from destroying a file. A backup may only have a new name, or replace an older
// backup, or an empty file outside of a data directory. The older backup may be damaged behind its first bytes.
func CheckBackupName(path string) error {
	_, name := filepath.Split(path)
	if name == "" {
		return fmt.Errorf("%q is not a file name; add the name of the backup", path)
	}

	replaceable, err := backupMayReplace(path)
	if err != nil {
		return err
	}
	if !replaceable {
		return fmt.Errorf("%s exists and is not a backup file; choose another name, "+
			"or add --keep to keep several backups in a directory", path)
	}
	return nil
}

// backupMayReplace reports whether nothing is at a path, or a file that a backup may replace.
func backupMayReplace(path string) (bool, error) {
	info, err := os.Lstat(path)
	if isMissing(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if !info.Mode().IsRegular() {
		return false, nil
	}

	// An empty file may come from mktemp. But in a data directory it is a lock or a segment.
	if info.Size() == 0 {
		return !isInDataDir(path), nil
	}

	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()

	first, err := tar.NewReader(file).Next()
	isBackup := err == nil && first.Name == backupInfoFile
	return isBackup, nil
}

// isInDataDir reports whether a file is in a directory with meta.properties, or in one of its folders.
func isInDataDir(path string) bool {
	parent := filepath.Dir(absolute(path))
	grandparent := filepath.Dir(parent)
	for _, dir := range []string{parent, grandparent} {
		if _, err := os.Stat(filepath.Join(dir, store.MetaFile)); err == nil {
			return true
		}
	}
	return false
}

// Pack writes the log into one file, reads that file back, and gives it its name. An existing file
// is replaced only then, so a failure or a crash leaves the older backup intact. Only the owner may read the file.
// progress gets the bytes that have been read so far, first from the log, and then from the new file.
func (a *Apache) Pack(file string, now time.Time, progress func(bytes int64)) (Backup, error) {
	backup := Backup{Version: backupVersion, Cluster: a.Cluster, End: a.End, Epoch: a.LastEpoch, Time: now.UTC(), Broker: a.Broker}
	if a.Epoch > a.LastEpoch {
		backup.KnownEpoch = a.Epoch
	}

	part := Unfinished(file)
	if err := a.packTo(part, backup, progress); err != nil {
		return backup, errors.Join(err, a.fs.RemoveAll(part))
	}

	// readBackup compares the checksums, even of files whose content nobody takes.
	skipContent := func(string, io.Reader) error { return nil }
	if _, err := readBackup(a.fs, part, progress, skipContent); err != nil {
		return backup, fmt.Errorf("the backup on disk differs from what was written: %w", err)
	}

	if err := a.fs.Rename(part, file); err != nil {
		return backup, err
	}
	return backup, store.SyncDir(a.fs, a.fs.PathDir(file))
}

// packTo durably writes the archive to a new file that only its owner may read.
func (a *Apache) packTo(path string, backup Backup, progress func(int64)) error {
	// An old file of this name is not reused, because other users may have access to it.
	if err := a.fs.RemoveAll(path); err != nil {
		return err
	}
	file, err := createFile(a.fs, path)
	if err != nil {
		return err
	}

	// vfs.FS has no modes, so only a real file gets one.
	if a.fs == vfs.Default {
		err = os.Chmod(path, backupMode)
	}
	if err == nil {
		err = a.writeBackup(file, backup, progress)
	}
	return errors.Join(err, file.close(), store.SyncDir(a.fs, a.fs.PathDir(path)))
}

// writeBackup writes the whole archive.
func (a *Apache) writeBackup(to io.Writer, backup Backup, progress func(int64)) error {
	info, err := json.Marshal(backup)
	if err != nil {
		return err
	}
	archive := &backupWriter{tar: tar.NewWriter(to), modTime: backup.Time, source: Counter{Progress: progress}}
	if err := archive.addText(backupInfoFile, string(info)+"\n"); err != nil {
		return err
	}

	names, err := a.filesToBackUp()
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := archive.addFile(a.fs, a.root, name); err != nil {
			return err
		}
	}

	if err := archive.addText(backupSumsFile, archive.sums); err != nil {
		return err
	}
	return archive.tar.Close()
}

// filesToBackUp returns meta.properties, the checkpoint and the segments after it, as paths relative to the directory.
func (a *Apache) filesToBackUp() ([]string, error) {
	segments, err := a.segments(a.startOffset())
	if err != nil {
		return nil, err
	}

	names := []string{store.MetaFile}
	if a.Checkpoint != nil {
		names = append(names, store.MetadataDir+"/"+a.Checkpoint.FileName())
	}
	for _, name := range segments {
		names = append(names, store.MetadataDir+"/"+name)
	}
	return names, nil
}

// backupWriter adds files to an archive and keeps their checksums.
type backupWriter struct {
	tar *tar.Writer
	// modTime is the time of the backup, which each file in the archive gets.
	modTime time.Time
	// sums has a line with the checksum of each file so far, in the format of sha256sum.
	sums string
	// source reads the current file, and reports how many bytes have been read from all files together.
	source Counter
}

// addText adds a file with a text to the archive.
func (w *backupWriter) addText(name, text string) error {
	return w.add(name, int64(len(text)), strings.NewReader(text))
}

// addFile adds a file of dir to the archive, under its path relative to dir.
func (w *backupWriter) addFile(fs vfs.FS, dir, name string) error {
	file, err := fs.Open(fs.PathJoin(dir, name), vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil {
		return err
	}
	w.source.Reader = file
	return w.add(name, info.Size(), &w.source)
}

// add adds a file of a known size to the archive, and its checksum to sums.
func (w *backupWriter) add(name string, size int64, content io.Reader) error {
	header := &tar.Header{Name: name, Size: size, Mode: backupMode, ModTime: w.modTime.Truncate(time.Second)}
	if err := w.tar.WriteHeader(header); err != nil {
		return err
	}

	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(w.tar, hash), content); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	w.sums += sumLine(hash.Sum(nil), name)
	return nil
}

// sumLine returns the line that sha256sum prints for a file with this checksum.
func sumLine(sum []byte, name string) string { return fmt.Sprintf("%x  %s\n", sum, name) }
