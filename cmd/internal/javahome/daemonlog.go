package javahome

// With -daemon, Kafka's script sends the output of the process to a file such as logs/kafkaServer.out. That is YAKt's only
// log, and nothing else would keep it from filling the disk. This file rotates it.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

const (
	// maxLogBytes is the size at which the file is rotated.
	maxLogBytes = 16 << 20
	// oldLogs is the number of rotated files that are kept. The newest has the suffix .1.
	oldLogs = 9
)

// LogOutput returns the writer for the node's log, which only one goroutine may use at a time. It rotates stderr if that
// is the file of -daemon. Any other file is the operator's own.
func (s *Server) LogOutput(stderr *os.File) io.Writer {
	current, err := stderr.Stat()
	if err != nil || !current.Mode().IsRegular() {
		return stderr
	}

	for _, option := range s.process.line.options {
		dir, isLogDir := strings.CutPrefix(option, "-Dkafka.logs.dir=")
		if !isLogDir {
			continue
		}
		entries, _ := os.ReadDir(dir) // Without -daemon it need not exist.
		for _, entry := range entries {
			info, err := entry.Info()
			if err == nil && filepath.Ext(entry.Name()) == ".out" && os.SameFile(info, current) {
				return &daemonLog{file: stderr, path: filepath.Join(dir, entry.Name()), limit: maxLogBytes}
			}
		}
	}
	return stderr
}

// daemonLog writes to a file that the script has opened. Thread dumps and panics go to the same open file, so a rotation
// copies and truncates it, and does not rename it.
type daemonLog struct {
	file  *os.File
	path  string
	limit int64
	// failedAt is the size of the file at a rotation that has failed, or 0. The next attempt comes a whole limit later.
	failedAt int64
}

// Write implements io.Writer.
func (l *daemonLog) Write(text []byte) (int, error) {
	info, err := l.file.Stat()
	if err == nil && info.Size() >= l.failedAt+l.limit {
		l.failedAt = 0
		if err := l.rotate(info); err != nil {
			l.failedAt = info.Size()
			fmt.Fprintf(l.file, "yakt: cannot rotate this log: %v\n", err)
		}
	}
	return l.file.Write(text)
}

// rotate empties the file, once a complete copy has the name of the newest old log.
func (l *daemonLog) rotate(info os.FileInfo) error {
	numbered := func(n int) string { return fmt.Sprintf("%s.%d", l.path, n) }
	if err := l.copyTo(numbered(0), info); err != nil {
		return err
	}
	for n := oldLogs; n > 0; n-- {
		if err := os.Rename(numbered(n-1), numbered(n)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}

	if err := l.file.Truncate(0); err != nil {
		return err
	}
	_, err := l.file.Seek(0, io.SeekStart) // The script has not opened it for appending.
	return err
}

// copyTo copies the file that info describes. The script has opened it only for writing, so it is read by its name.
func (l *daemonLog) copyTo(path string, info os.FileInfo) error {
	from, err := os.Open(l.path)
	if err != nil {
		return err
	}
	defer from.Close()
	if named, err := from.Stat(); err != nil || !os.SameFile(named, info) {
		return fmt.Errorf("another program has replaced %s", l.path)
	}

	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err := errors.Join(err, to.Close()); err != nil {
		return errors.Join(err, os.Remove(path)) // The disk may be full.
	}
	return nil
}
