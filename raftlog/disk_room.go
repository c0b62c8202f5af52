package raftlog

// This file decides who may use the reserve of the disk. Each writer asks the disk before it writes, since a snapshot's size is
// not known in advance, and other programs may fill the disk too. A writer stops where it would leave less than its floor:
//
//	floor, with the default reserve of 64 MiB
//	16 MiB   a snapshot, of this node or of the leader
//	 5 MiB   the database's flushes and compactions
//	 4 MiB   a leader's batch
//	 2 MiB   the entries that a follower gets
//
// So no large file keeps a dead broker from being fenced, and a follower takes what a leader with an equal disk has taken.
// Control batches have no floor. Without its LeaderChange no new leader could open its epoch, and brokers could read nothing.

import (
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

// A floor is the part of the reserve that a writer leaves free, as a divisor.
type floor int64

const (
	snapshotFloor floor = 4
	databaseFloor floor = 12
	leaderFloor   floor = criticalFraction
	followerFloor floor = 2 * criticalFraction
)

// copiesOfAnEntry is how often the disk holds a new entry: in the write-ahead log, and in an SSTable.
const copiesOfAnEntry = 2

// followTask is the task of Config.OnTask that fails while this node has no room for what its leader sends.
const followTask = "store the leader's changes"

// checkRoom returns ErrDiskFull if a write of some bytes would leave less than a floor. A disk that does not tell its free space
// refuses nothing, which checkDisk reports.
func (l *Log) checkRoom(what string, bytes int64, keep floor) error {
	if l.config.MinFreeBytes <= 0 {
		return nil
	}
	free, err := l.measureDisk()
	if err != nil {
		return nil
	}

	needed := bytes + l.config.MinFreeBytes/int64(keep)
	if free < uint64(needed) {
		return fmt.Errorf("%w: %s needs %d free bytes in %s, which has %d; free some space", ErrDiskFull, what, needed, l.config.Dir, free)
	}
	return nil
}

// checkRoomForProposal returns an error if this leader must not write a batch. Only the proposer calls it.
func (l *Log) checkRoomForProposal(b records.Batch) error {
	if b.Control() {
		return nil
	}

	l.disk.proposerWaitsSince.Store(new(time.Now()))
	defer l.disk.proposerWaitsSince.Store(nil)
	return l.checkRoom("a change", copiesOfAnEntry*int64(len(b)), leaderFloor)
}

// checkRoomForEntries returns an error if this follower must not write its leader's entries. The leader sends them again.
func (l *Log) checkRoomForEntries(entries []*raft.Log) error {
	// Heartbeats and the leader's probes, whose entry has no index, store nothing. They must not clear the task.
	if len(entries) == 0 || entries[0].Index == 0 {
		return nil
	}

	var bytes int64
	for _, entry := range entries {
		bytes += int64(len(entry.Data) + len(entry.Extensions))
	}
	err := l.checkRoom("the leader's request", copiesOfAnEntry*bytes, followerFloor)
	if err != nil && !slices.ContainsFunc(entries, hasChanges) {
		return nil
	}
	l.config.OnTask(followTask, err)
	return err
}

// hasChanges reports whether an entry has a batch other than a control batch.
func hasChanges(entry *raft.Log) bool {
	if entry.Type != raft.LogCommand {
		return false
	}
	batch, _, err := records.ParseBatch(entry.Data)
	return err == nil && !batch.Control()
}

// checkRoomForInstall returns an error if a leader's snapshot does not fit, before it crosses the network for nothing.
func (l *Log) checkRoomForInstall(req *raft.InstallSnapshotRequest) error {
	if !(localNode{l}).NeedsSnapshot(req.LastLogIndex, req.LastLogTerm) {
		return nil
	}
	err := l.checkRoom("the leader's snapshot", req.Size, snapshotFloor)
	l.config.OnTask(followTask, err)
	return err
}

// checkRoomForSnapshot returns an error if this node's next snapshot is unlikely to fit.
func (l *Log) checkRoomForSnapshot() error {
	return l.checkRoom("a snapshot", l.estimatedSnapshotSize(), snapshotFloor)
}

// estimatedSnapshotSize returns the size of the last snapshot, unless an abandoned one has shown that the next is larger. The
// first one is estimated by the log.
func (l *Log) estimatedSnapshotSize() int64 {
	size := l.schedule.bytesSinceLast.Load()
	if newest, ok := l.snapshots.Newest(); ok {
		size = newest.Row.Size
	}
	return max(size, l.disk.raisedEstimate.Load())
}

// guardSnapshot makes the file of a snapshot fail at its floor. The snapshot is then abandoned, and its file deleted.
func (l *Log) guardSnapshot(file vfs.File) vfs.File {
	return store.GuardFile(file, func(size, more int64) error {
		err := l.checkRoom("the rest of a snapshot", more, snapshotFloor)
		if err != nil {
			// The next attempt waits for clearly more room. Otherwise each would use up the reserve again, and fail at the same place.
			l.disk.raisedEstimate.Store(size + more + l.config.MinFreeBytes/hysteresisFraction)
		}
		return err
	})
}

// limitFiles makes the snapshots and the database keep their floors.
func (l *Log) limitFiles() {
	l.snapshots.Guard = l.guardSnapshot
	l.store.LimitGrowth(func(bytes int64) error { return l.checkRoom("the database", bytes, databaseFloor) })
}
