package raftlog

// This file notices that a running node has lost files of its data directory. The log then stops, as after any failure,
// so the node neither votes nor acknowledges. But the process stays, because its memory may have the last copy of the
// metadata. See docs/design/log-and-writer.md#a-missing-file-is-noticed.

import (
	"errors"
	"os"
	"sync"
	"time"

	"yakt/raftlog/store"
)

// diagnosisTimeout limits the search for lost files after a failure. A disk that has failed may hang too.
const diagnosisTimeout = 10 * time.Second

// maxSnapshotRetries limits the consecutive attempts to replace a missing snapshot. After them, it counts as a lost file.
// One attempt can fail merely because a metadata transaction is open.
const maxSnapshotRetries = 4

// LostFile says which file this node has lost since its start, as in "PATH is missing", or returns nothing. Such a node
// is also quarantined, until its process ends.
func (l *Log) LostFile() string {
	damage := l.lostFile.Load()
	if damage == nil {
		return ""
	}
	return damage.String()
}

// watchFiles is the goroutine that checks the files. The store reports a loss to fail.
func (l *Log) watchFiles() {
	ticker := time.NewTicker(l.config.DiskInterval)
	defer ticker.Stop()

	failedAttempts := 0
	for {
		select {
		case <-ticker.C:
		case <-l.ctx.Done():
			return
		}

		if err := l.replaceLostSnapshot(); err != nil {
			l.logger.Warn("raftlog: snapshot failed", "due", "a lost file", "err", err)
			failedAttempts++
			if failedAttempts < maxSnapshotRetries {
				continue
			}
		} else {
			failedAttempts = 0
		}

		_, err := l.store.CheckFiles()
		l.config.OnTask("check its data files", err)
		if err != nil {
			l.logger.Warn("raftlog: cannot check the files of the data directory, so a deleted file may go unnoticed",
				"dir", l.config.Dir, "err", err)
		}
	}
}

// replaceLostSnapshot takes a snapshot if the file of the newest one is gone or empty. The state in memory has all that
// the file had, so this loss need not stop the node.
func (l *Log) replaceLostSnapshot() error {
	fs := l.config.FS
	newest, found := l.snapshots.Newest()

	// A data directory that has been moved or emptied as a whole gets no new files.
	hasIdentity, _ := store.Exists(fs, fs.PathJoin(l.config.Dir, store.MetaFile))
	if !found || !hasIdentity {
		return nil
	}

	folder := fs.PathJoin(l.config.Dir, store.MetadataDir)
	path := fs.PathJoin(folder, newest.ID.FileName())
	info, err := fs.Stat(path)
	isEmpty := err == nil && info.Size() == 0
	if !isEmpty && !errors.Is(err, os.ErrNotExist) {
		return nil
	}

	l.logger.Error("raftlog: a snapshot has been deleted or emptied; taking another one", "file", path)
	if err := store.MakeDir(fs, folder); err != nil {
		return err
	}
	return l.Snapshot()
}

// endUnlessFilesLost calls Config.Fatal for a log that has failed, unless it has lost files. Such a loss can show as any
// failed read or write before watchFiles finds it.
func (l *Log) endUnlessFilesLost(failure error) {
	endProcess := sync.OnceFunc(func() {
		l.logger.Error("raftlog: the log has failed", "err", failure)
		l.config.Fatal(failure)
	})
	watchdog := time.AfterFunc(diagnosisTimeout, endProcess)
	damage, _ := l.store.CheckFiles() // Files that cannot be checked are not known to be lost.
	watchdog.Stop()
	if damage == nil {
		endProcess()
		return
	}

	// This quarantine is not stored, because the next start checks the files itself, and they may be back by then.
	l.lostFile.Store(damage)
	l.quarantineReason.Store(new("it has lost a file: " + damage.String()))
	l.logger.Error("raftlog: this node has lost a file, and takes no part in its quorum", "why", damage.String(),
		"advice", "run `yakt backup FILE` before you stop this node, whose memory may have the last copy of the metadata; "+
			"see CONTROLLER_FILES_LOST in docs/health.md")
	l.leaveQuorum()
}
