package migrate

// This file has the steps on disk with which a stopped node hands its log back to an Apache controller. The type
// Rollback describes the whole procedure. The steps are:
//
//  1. stage writes Apache's new files into a folder inside Apache's directory.
//  2. sealDataDir makes sure that nothing starts on YAKt's files any more (see seal.go).
//  3. install replaces Apache's old log by the staged files.
//
// Apache's controller can only start on the new files after the last rename, when YAKt's are sealed already. After a
// crash or a failure, Finish runs again, so each step finds out what is left for it to do.

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// Finish lets Apache's controller start on its directory, and nothing on the data directory. The
// node must have stopped. Finish can be repeated after any error.
func (h *Rollback) Finish() error {
	if h.Combined {
		return h.finishForCombined()
	}
	if h.Done {
		return nil
	}

	kafkaUser, err := h.apacheOwner()
	if err != nil {
		return err
	}
	if err := kafkaUser.makeDir(h.fs, h.ApacheDir); err != nil {
		return err
	}

	lock, err := lockApache(h.fs, h.ApacheDir)
	if err != nil {
		return err
	}
	err = h.finishLocked(kafkaUser)
	return errors.Join(err, lock.Close())
}

// finishForCombined is Finish after the combined nodes have got the log over the network. It only seals.
func (h *Rollback) finishForCombined() error {
	// The state file comes first. Until it says Done, a restarted node must open its log to bring it to the combined nodes,
	// which a seal would prevent.
	if !h.Done {
		if err := h.recordDone(); err != nil {
			return err
		}
		return h.sealDataDir()
	}

	// A crash or a failure may have come between those two steps. The directory then still has a valid identity.
	_, err := store.ReadIdentity(h.fs, h.stateDir)
	switch {
	case err == nil:
		return h.sealDataDir()
	case isIOError(err) && !isMissing(err):
		return err
	}
	return nil // The directory is sealed, or Clear has begun to empty it.
}

// finishLocked takes the steps of Finish while Apache's directory is locked.
func (h *Rollback) finishLocked(kafkaUser owner) error {
	if err := kafkaUser.chownLockFile(h.fs, h.ApacheDir); err != nil {
		return err
	}

	if !h.Staged {
		if err := h.stage(kafkaUser); err != nil {
			return err
		}
	}
	if err := h.sealDataDir(); err != nil {
		return err
	}
	if err := h.install(); err != nil {
		return err
	}
	return h.recordDone()
}

// recordDone sets Done, in the state file and in h.
func (h *Rollback) recordDone() error {
	return h.updateStateFile(func(next *Rollback) { next.Done = true })
}

// stageDir returns the path of the folder with Apache's new files.
func (h *Rollback) stageDir() string { return h.fs.PathJoin(h.ApacheDir, stageFolder) }

// stage writes Apache's new files into stageDir, and records that they are complete.
func (h *Rollback) stage(kafkaUser owner) (err error) {
	last := records.ParseRollback(h.Entry)
	existingEpoch, err := h.checkApacheDir()
	if err != nil {
		return err
	}

	// An interrupted attempt may have left a part of the files.
	if err := errors.Join(h.fs.RemoveAll(h.stageDir()), store.SyncDir(h.fs, h.ApacheDir)); err != nil {
		return err
	}

	// Apache's controller has joined its new quorum from this directory, and may have voted. New files would make it
	// forget that. So nothing is staged, and install replaces nothing.
	if existingEpoch >= last.Epoch {
		return h.updateStateFile(func(next *Rollback) { next.Staged = true })
	}

	from, err := offline.OpenFS(h.fs, h.dataDir())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()

	isWholeLog, err := h.writeStagedFiles(from, last, kafkaUser)
	if err != nil {
		// The disk may be full, so the files do not stay.
		return errors.Join(err, h.fs.RemoveAll(h.stageDir()))
	}
	return h.updateStateFile(func(next *Rollback) {
		next.Staged = true
		next.Empty = !isWholeLog
	})
}

// writeStagedFiles writes a whole directory of an Apache controller into stageDir. It reports whether the node has the
// last entry. Only then does the log end with the batch that names the new voters, so a controller that may lack
// committed records cannot stand for election.
func (h *Rollback) writeStagedFiles(
	from *offline.Directory, last *records.Rollback, kafkaUser owner,
) (isWholeLog bool, err error) {
	stageDir := h.stageDir()
	logDir := h.fs.PathJoin(stageDir, store.MetadataDir)

	batches, isWholeLog := last.Log(from.Batches(), from.Rollback())
	if isWholeLog && h.EpochInLog {
		batches = withFirstEpoch(batches, last)
	}
	if _, err := export(h.fs, from, batches, logDir, SegmentBytes, ignoreProgress); err != nil {
		return false, err
	}
	if !isWholeLog {
		if err := h.checkShortLog(from, logDir); err != nil {
			return false, err
		}
	}

	if err := writeQuorumState(h.fs, logDir, last.Epoch); err != nil {
		return false, err
	}
	if err := h.apacheIdentity().Write(h.fs, stageDir); err != nil {
		return false, err
	}
	return isWholeLog, kafkaUser.chownAll(h.fs, stageDir)
}

// withFirstEpoch moves the batch that ends a whole log, and names Apache's voters, into Apache's first epoch. The result is
// the same on all nodes. Without that and without quorum-state, Apache's controllers would go on in YAKt's next epoch.
// A broker may know another leader of that one, and halts when it hears of a second.
//
// The voters and the epoch must be in one batch. A controller that had fetched only the voters could be elected in YAKt's
// next epoch by others with short logs. A whole log would later count as newer, and replace what they had committed.
func withFirstEpoch(log iter.Seq2[records.Batch, error], last *records.Rollback) iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		for batch, err := range log {
			if err == nil && batch.BaseOffset() == last.Last.BaseOffset() {
				builder := records.NewBatchBuilder(batch.BaseOffset(), last.Epoch, batch.Timestamp())
				err = builder.AddControl(batch.KRaftVoters())
				batch = builder.Batch()
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}

// checkShortLog checks the log that a node without the last entry has written to logDir. That log must name some
// voters. Otherwise Apache's controller would take those in its properties, and stand for election with a short log.
func (h *Rollback) checkShortLog(from *offline.Directory, logDir string) error {
	written := &Apache{fs: h.fs, logDir: logDir}
	err := written.scanLog()

	// The scan also fails for a log without records. That gets the advice below, because it names no voters either.
	hasRecords := from.EndOffset() > 0
	if hasRecords && err != nil {
		return err
	}
	if hasRecords && written.Voters != nil {
		return nil
	}
	return fmt.Errorf("this node's log is too old to roll back: it ends before YAKt's quorum had formed. "+
		"Once Apache's other controllers have a leader, move the files in %s elsewhere, format it for this cluster, "+
		"and start Apache's controller. If they elect no leader, move only %s, "+
		"and start this node with --take-over", h.ApacheDir, h.dataDir())
}

// sealDataDir seals the data directory. If that is also Apache's, YAKt's files then move into its InnerFolder, which
// makes room for Apache's.
func (h *Rollback) sealDataDir() error {
	if !h.InPlace {
		return withLock(h.fs, h.stateDir, seal)
	}

	// Once install has moved Apache's log out of stageDir, the names in the directory are Apache's. A repeated call
	// must leave them alone.
	logIsStaged, err := store.Exists(h.fs, h.fs.PathJoin(h.ApacheDir, stageFolder, store.MetadataDir))
	if !logIsStaged {
		return err
	}

	// If the database has moved already, an earlier call has sealed the directory.
	names, err := h.fs.List(h.ApacheDir)
	if err != nil {
		return err
	}
	if slices.Contains(names, store.DatabaseDir) {
		if err := withLock(h.fs, h.ApacheDir, seal); err != nil {
			return err
		}
	}
	return h.moveNodeFilesToInnerFolder()
}

// moveNodeFilesToInnerFolder moves the files of a sealed data directory into the folder with the state file. The marker of
// the seal stays where it is, and the folder gets one of its own, so nothing can start on either level.
func (h *Rollback) moveNodeFilesToInnerFolder() error {
	if err := writeText(h.fs, h.fs.PathJoin(h.stateDir, store.MetaFile), sealMarker); err != nil {
		return err
	}

	names, err := h.fs.List(h.ApacheDir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !isNodeFile(name) || name == store.MetaFile })

	// In descending order, the database "raft" moves before its identity "meta.properties.migrated". As long as the
	// database is there, a repeated sealDataDir seals again, and needs that file.
	slices.Sort(names)
	slices.Reverse(names)
	return moveEach(h.fs, names, h.ApacheDir, h.stateDir)
}

// install moves the staged files up into Apache's directory, and removes stageDir.
func (h *Rollback) install() error {
	stageDir := h.stageDir()
	staged, err := h.fs.List(stageDir)
	if err != nil && !isMissing(err) {
		return err
	}

	// meta.properties moves last. If it is gone, Apache's controller may have run on the directory already, and its
	// log and its vote must stay.
	if slices.Contains(staged, store.MetaFile) {
		logIsStaged := slices.Contains(staged, store.MetadataDir)
		if err := h.replaceLog(stageDir, logIsStaged); err != nil {
			return err
		}
	}

	// The staged files are also missing if the volume is not mounted. That must not count as a finished rollback.
	id, err := store.ReadIdentity(h.fs, h.ApacheDir)
	isInstalled := err == nil && id.Cluster == h.Cluster && id.Node == h.Node
	if !isInstalled {
		return fmt.Errorf("%s is missing the files that this node wrote there for the rollback; mount its volume, "+
			"or correct the properties", h.ApacheDir)
	}
	return errors.Join(h.fs.RemoveAll(stageDir), store.SyncDir(h.fs, h.ApacheDir))
}

// replaceLog removes Apache's old log with the files of its seal, and moves the staged files into their place.
// logIsStaged is false if an interrupted call has moved the new log already, which then must not be removed.
func (h *Rollback) replaceLog(stageDir string, logIsStaged bool) error {
	// Until the new meta.properties replaces it in the last step, the marker keeps Apache from starting on the
	// directory, and from formatting it.
	if err := store.ReplaceFile(h.fs, h.fs.PathJoin(h.ApacheDir, store.MetaFile), sealMarker); err != nil {
		return err
	}

	toRemove := []string{TakeOverFile, movedFile, store.SealedFile, sealMarkerPart}
	toMove := []string{store.MetaFile}
	if logIsStaged {
		toRemove = append(toRemove, store.MetadataDir)
		toMove = []string{store.MetadataDir, store.MetaFile}
	}

	if err := removeNames(h.fs, h.ApacheDir, toRemove); err != nil {
		return err
	}
	return moveEach(h.fs, toMove, stageDir, h.ApacheDir)
}
