package migrate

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

// The names in a backup, which is a tar archive. docs/formats.md describes it.
const (
	backupInfoFile = "backup.json" // the first file
	backupSumsFile = "SHA256SUMS"  // the last file
	backupVersion  = 1
)

// Backup describes the log in a backup file.
type Backup struct {
	Version int       `json:"version"` // of the format
	Cluster string    `json:"cluster"`
	End     int64     `json:"endOffset"` // the offset after the last record
	Epoch   int32     `json:"epoch"`     // of the last batch
	Time    time.Time `json:"time"`      // of the backup
}

// CheckBackupName returns an error if a backup would replace anything but an older one or an empty
// file outside of a data directory. The older one may be damaged behind its first bytes.
func CheckBackupName(path string) error {
	if _, name := filepath.Split(path); name == "" {
		return fmt.Errorf("%q is not a file name; add the name of the backup", path)
	}
	info, err := os.Lstat(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	taken := fmt.Errorf("%s exists and is not a backup file; choose another name, or add --keep for a directory", path)
	if !info.Mode().IsRegular() {
		return taken
	}
	if info.Size() == 0 { // of mktemp, unless it is a lock or a segment
		for _, dir := range []string{filepath.Dir(absolute(path)), filepath.Dir(filepath.Dir(absolute(path)))} {
			if _, err := os.Stat(filepath.Join(dir, store.MetaFile)); err == nil {
				return taken
			}
		}
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	first, err := tar.NewReader(file).Next()
	if err != nil || first.Name != backupInfoFile {
		return taken
	}
	return nil
}

// Pack writes the log into one file, reads that file back, and gives it its name. An existing file
// is replaced then. Only the owner may read it. progress gets the bytes that have been read so far,
// first from the log, and then from the new file.
func (a *Apache) Pack(file string, now time.Time, progress func(bytes int64)) (Backup, error) {
	b := Backup{Version: backupVersion, Cluster: a.Cluster, End: a.End, Epoch: a.LastEpoch, Time: now.UTC()}
	part := Unfinished(file)
	if err := a.packTo(part, b, progress); err != nil {
		return b, errors.Join(err, a.fs.RemoveAll(part))
	}
	skip := func(string, io.Reader) error { return nil }
	if _, err := readBackup(a.fs, part, progress, skip); err != nil {
		return b, fmt.Errorf("the file on disk differs from what was written: %w", err)
	}
	if err := a.fs.Rename(part, file); err != nil {
		return b, err
	}
	return b, store.SyncDir(a.fs, a.fs.PathDir(file))
}

func (a *Apache) packTo(path string, b Backup, progress func(int64)) error {
	if err := a.fs.RemoveAll(path); err != nil { // an old file may be open to other users
		return err
	}
	file, err := createFile(a.fs, path)
	if err != nil {
		return err
	}
	if a.fs == vfs.Default {
		err = os.Chmod(path, 0o600)
	}
	if err == nil {
		err = a.writeBackup(file, b, progress)
	}
	return errors.Join(err, file.close(), store.SyncDir(a.fs, a.fs.PathDir(path)))
}

func (a *Apache) writeBackup(to io.Writer, b Backup, progress func(int64)) error {
	info, err := json.Marshal(b)
	if err != nil {
		return err
	}
	w := &backupWriter{tar: tar.NewWriter(to), made: b.Time, read: Counter{Progress: progress}}
	if err := w.addText(backupInfoFile, string(info)+"\n"); err != nil {
		return err
	}
	names, err := a.segments(a.startOffset())
	if err != nil {
		return err
	}
	if a.Checkpoint != nil {
		names = append([]string{a.Checkpoint.FileName()}, names...)
	}
	for i, name := range names {
		names[i] = store.MetadataDir + "/" + name
	}
	for _, name := range append([]string{store.MetaFile}, names...) {
		if err := w.addFile(a.fs, a.root, name); err != nil {
			return err
		}
	}
	if err := w.addText(backupSumsFile, w.sums); err != nil {
		return err
	}
	return w.tar.Close()
}

// backupWriter adds files to an archive and keeps their checksums.
type backupWriter struct {
	tar  *tar.Writer
	made time.Time
	sums string // in the format of sha256sum
	read Counter
}

func (w *backupWriter) addText(name, text string) error {
	return w.add(name, int64(len(text)), strings.NewReader(text))
}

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
	w.read.Reader = file
	return w.add(name, info.Size(), &w.read)
}

func (w *backupWriter) add(name string, size int64, from io.Reader) error {
	header := &tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: w.made.Truncate(time.Second)}
	if err := w.tar.WriteHeader(header); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(w.tar, sum), from); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	w.sums += sumLine(sum.Sum(nil), name)
	return nil
}

func sumLine(sum []byte, name string) string { return fmt.Sprintf("%x  %s\n", sum, name) }
