package migrate

// This file rehearses a rollback (see Rollback) on a running node. Once the quorum has committed its last entry, YAKt
// commits nothing more, and there is no undo. So all that could keep the node from writing the directory of Apache's
// controller is checked before: whose log is there, the permissions, the lock and the free space.

import (
	"errors"
	"fmt"
	"os"

	"yakt/raftlog/store"
)

// Beside the size of the log, a rollback asks for a reserve of free space, which has two parts.
const (
	// spareFraction divides the size of the log, and gives the part of the reserve that grows with it.
	spareFraction = 8
	// spareBytes is the fixed part of the reserve.
	spareBytes = 16 << 20
)

// mebibyte is the unit of sizes in errors.
const mebibyte = 1 << 20

// Check returns an error if Finish would fail for a running node in this epoch, whose log and
// checkpoints have this size. It also returns the user who will own Apache's directory. It leaves no files.
func (h *Rollback) Check(epoch int32, size int64) (user string, err error) {
	kafkaUser, err := h.apacheOwner()
	if err != nil {
		return "", err
	}

	// The log from before a migration has a much lower epoch than this quorum. One with a higher epoch is no such
	// leftover, and may have records that exist nowhere else.
	existingEpoch, err := h.checkApacheDir()
	if err != nil {
		return "", err
	}
	if existingEpoch > epoch {
		return "", fmt.Errorf("%s has a log of epoch %d, which is newer than this quorum's, "+
			"so a rollback must not overwrite it; move it away",
			h.ApacheDir, existingEpoch)
	}

	// If Apache's directory exists, no process may run on it. If not, Finish will create it below dir.
	dir := h.nearestExistingDir()
	if dir == h.ApacheDir {
		lock, err := lockApache(h.fs, dir)
		if err != nil {
			return "", err
		}
		defer lock.Close()
	}
	if err := h.checkWritable(dir); err != nil {
		return "", err
	}

	// Finish deletes Apache's old log. If that is another user's, its folder may not be shared as the rest is.
	oldLog := h.fs.PathJoin(h.ApacheDir, store.MetadataDir)
	if _, err := h.fs.Stat(oldLog); err == nil && kafkaUser.shared != 0 && !h.InPlace {
		if err := h.checkWritable(oldLog); err != nil {
			return "", err
		}
	}
	if err := h.checkFreeSpace(dir, size); err != nil {
		return "", err
	}
	return userName(kafkaUser.uid), nil
}

// checkWritable creates a folder in dir and removes it again.
func (h *Rollback) checkWritable(dir string) error {
	// The name has the node id, because the directories of several nodes may share a parent.
	probe := h.fs.PathJoin(dir, fmt.Sprint(stageFolder, "-", h.Node))

	err := errors.Join(h.fs.MkdirAll(probe, 0o700), h.fs.RemoveAll(probe))
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("cannot write %s: %w; let user %s write there", h.ApacheDir, err, userName(os.Geteuid()))
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", h.ApacheDir, err)
	}
	return nil
}

// checkFreeSpace returns an error if the disk of dir lacks the room for a log of this size and the reserve. A disk
// whose free space cannot be read passes.
func (h *Rollback) checkFreeSpace(dir string, size int64) error {
	needed := uint64(size + size/spareFraction + spareBytes)
	usage, err := h.fs.GetDiskUsage(dir)
	if err != nil || usage.AvailBytes >= needed {
		return nil
	}

	freeMiB := usage.AvailBytes / mebibyte
	neededMiB := needed/mebibyte + 1 // It is rounded up, so that the two figures differ.
	return fmt.Errorf("%s has %d MiB free, but needs %d; free some space", dir, freeMiB, neededMiB)
}

// nearestExistingDir returns Apache's directory, or else the closest one above it that exists.
func (h *Rollback) nearestExistingDir() string {
	dir := h.ApacheDir
	for {
		parent := h.fs.PathDir(dir)
		_, err := h.fs.Stat(dir)
		if !isMissing(err) || parent == dir {
			return dir
		}
		dir = parent
	}
}

// checkApacheDir refuses a directory whose log may not be replaced. A rollback deletes that log, so it must be one of
// Apache Kafka with this cluster id and node id. It returns the epoch of that log, or 0 if there is none.
//
// Finish calls it too, because a node that was down has missed the rehearsal.
func (h *Rollback) checkApacheDir() (epoch int32, err error) {
	// The directory then has this node's own files, which move aside.
	if h.InPlace {
		return 0, nil
	}

	dir := h.ApacheDir
	found := map[string]bool{}
	for _, name := range []string{store.MetaFile, store.SealedFile, store.MetadataDir} {
		found[name], err = store.Exists(h.fs, h.fs.PathJoin(dir, name))
		if err != nil {
			return 0, err
		}
	}

	hasIdentity := found[store.MetaFile] || found[store.SealedFile]
	if !hasIdentity {
		if found[store.MetadataDir] {
			return 0, fmt.Errorf("%s has a log but no %s, so its owner is unknown; move it away", dir, store.MetaFile)
		}
		return 0, nil
	}

	id, _, err := readIdentity(h.fs, dir)
	if err != nil {
		return 0, err
	}
	if id.Cluster != h.Cluster || id.Node != h.Node {
		return 0, fmt.Errorf("%s belongs to node %d of cluster %s; move it away, or give this node another "+
			"metadata.log.dir", dir, id.Node, id.Cluster)
	}
	if belongsToYakt(h.fs, dir) {
		return 0, fmt.Errorf("%s is another data directory of YAKt; move it away", dir)
	}
	return h.apacheEpoch()
}

// apacheEpoch returns the epoch in the file quorum-state of Apache's directory, or else the last one in its log. It is
// 0 without both.
func (h *Rollback) apacheEpoch() (int32, error) {
	existing := &Apache{fs: h.fs, logDir: h.fs.PathJoin(h.ApacheDir, store.MetadataDir)}
	if err := existing.readQuorumState(existing.logDir); err != nil || existing.Epoch != 0 {
		return existing.Epoch, err
	}

	// Strimzi deletes that file before each start. A damaged log counts as far as it is intact. But a failed read may hide
	// a newer epoch, and the rollback would then delete records that exist nowhere else.
	if err := existing.scanLog(); isIOError(err) && !isMissing(err) {
		return 0, err
	}
	return existing.LastEpoch, nil
}

// apacheOwner returns the user for whom Apache's new files are written: the one who has formatted Apache's directory,
// or else its owner.
func (h *Rollback) apacheOwner() (owner, error) {
	// In a sealed directory, the file from the formatting is the renamed one.
	paths := []string{h.fs.PathJoin(h.ApacheDir, store.SealedFile), h.fs.PathJoin(h.ApacheDir, store.MetaFile)}

	// The owner of a directory further up only counts for root. Nobody else can write files for another user.
	dir := h.nearestExistingDir()
	if dir == h.ApacheDir || os.Geteuid() == rootUID {
		paths = append(paths, dir)
	}
	return firstOwner(h.fs, paths...)
}
