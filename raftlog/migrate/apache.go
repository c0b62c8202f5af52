package migrate

// This file reads the metadata log directory of a stopped Apache Kafka process, which looks like this:
//
//	meta.properties          the ids of the cluster, the node and the directory
//	.lock                    locked while a process uses the directory
//	__cluster_metadata-0/
//	    *.checkpoint         snapshots, each with all metadata at one offset (KIP-630)
//	    *.log                segments, with the record batches (see segments.go)
//	    quorum-state         the process's epoch and vote (KIP-595)

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// lockFile is the file that Kafka locks in each of its log directories.
	lockFile = ".lock"
	// quorumStateFile is the JSON file beside the log in which Kafka keeps its epoch and its vote.
	quorumStateFile = "quorum-state"
)

// Apache is the directory of a stopped Apache controller, or of a broker, which has a copy of the
// same log. A Copy and an unpacked backup have the same layout. The directory must not change while it is in use.
type Apache struct {
	store.Identity
	// Sealed says that the directory had a seal when it was read, as after an earlier migration.
	Sealed bool
	// Epoch is the highest leader epoch that the process has heard of. It is at least LastEpoch.
	Epoch int32
	// Checkpoint is the newest complete checkpoint. If it is nil, the segments have all records from offset 0 on.
	Checkpoint *records.SnapshotID
	// End is the offset after the last record.
	End int64
	// LastEpoch is the leader epoch of the last batch.
	LastEpoch int32
	// Voters is the last set of voters in the log (KIP-853). It is nil in a static quorum, whose log has none.
	Voters *records.KRaftVoters
	// Complete is for the caller to set, if it has proven that the log has all committed records.
	Complete bool
	// Broker is for the caller to set, if the log is a copy of that broker's. A backup keeps it.
	Broker *int32

	// staticVoters has the ids of the voters in a static quorum, from quorum-state or else from the last LeaderChange.
	staticVoters []int32
	// lastBatch is the last batch after the checkpoint, or nil.
	lastBatch records.Batch
	// epochBeforeLast is the leader epoch of the record before lastBatch.
	epochBeforeLast int32

	fs vfs.FS
	// root is the directory with meta.properties.
	root string
	// logDir is the folder of root that has the log.
	logDir string
	// lock is the lock of root. It is nil after Close, and if another part of the program looks after the lock.
	lock io.Closer

	// leaveUnchanged says that a migration of this log neither seals nor unseals root. It is set for copies, and by Continue.
	leaveUnchanged bool
	// otherDirs has the directories of other controllers that a migration of this log seals too. Replaces sets it.
	otherDirs []string
	// draft is a new directory that has this log already, or nil. Adopt sets it.
	draft *Draft
	// writeCheckpoint produces the content of Checkpoint if that is no file in logDir. StartAt sets it.
	writeCheckpoint func(io.Writer) error
	// writeAborted is nil unless a restore aborts an open metadata transaction. AbortTransaction sets it.
	writeAborted func(leaderChange records.Batch, w io.Writer) error
}

// OpenApache locks the directory that meta.properties is in, and checks the whole log. The error is
// store.ErrInUse if the process is running.
func OpenApache(dir string) (*Apache, error) { return openApache(vfs.Default, dir) }

func openApache(fs vfs.FS, dir string) (*Apache, error) {
	if err := checkLayout(fs, dir); err != nil {
		return nil, err
	}
	lock, err := lockApache(fs, dir)
	if err != nil {
		return nil, err
	}

	a, err := readApache(fs, dir)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	a.lock = lock
	return a, nil
}

// CheckApache returns an error unless a directory has the layout of Apache Kafka. Its process may
// still run.
func CheckApache(dir string) error { return checkLayout(vfs.Default, dir) }

func checkLayout(fs vfs.FS, dir string) error {
	if _, _, err := readIdentity(fs, dir); err != nil {
		return err
	}

	// The checkpoints of a YAKt node look like a log, but lack the newer records, which are in its database.
	if belongsToYakt(fs, dir) {
		return fmt.Errorf("%s belongs to YAKt; specify an Apache Kafka directory, or preview a rollback with `yakt migrate out`", dir)
	}
	if _, err := fs.List(fs.PathJoin(dir, store.MetadataDir)); err != nil {
		return fmt.Errorf("%w; specify a controller's log directory, with %s in it", err, store.MetadataDir)
	}
	return nil
}

// Close unlocks the directory. A second call does nothing.
func (a *Apache) Close() error {
	if a.lock == nil {
		return nil
	}
	lock := a.lock
	a.lock = nil
	return lock.Close()
}

// readApache reads a directory and checks its whole log. It takes no lock.
func readApache(fs vfs.FS, dir string) (*Apache, error) {
	id, isSealed, err := readIdentity(fs, dir)
	if err != nil {
		return nil, err
	}

	a := &Apache{Identity: id, Sealed: isSealed, fs: fs, root: dir, logDir: fs.PathJoin(dir, store.MetadataDir)}
	if err := a.scanLog(); err != nil {
		return nil, err
	}
	err = a.readQuorumState(a.logDir)
	return a, err
}

// useAnotherLog ends the error about a damaged log. That may be a broker's or a backup's, when no controller is left.
const useAnotherLog = "use the log of another controller; if none is left, see docs/recover/disasters.md for the logs of brokers and backups"

// scanLog reads the newest checkpoint and all batches after it, and stores the end of the log and its voters in a.
// It refuses a log that is damaged, has a gap or is empty.
func (a *Apache) scanLog() error {
	if err := a.findCheckpoint(); err != nil {
		return err
	}
	if a.Checkpoint != nil {
		a.End = a.Checkpoint.EndOffset
		a.LastEpoch = a.Checkpoint.Epoch
	}

	for batch, err := range a.Batches() {
		if err != nil {
			return err
		}
		// Without this check, the records of a missing segment would be lost unnoticed.
		if !continuesLog(batch, a.End, a.LastEpoch) {
			return fmt.Errorf("the log in %s has a gap: offset %d of epoch %d follows offset %d of epoch %d; %s",
				a.logDir, batch.BaseOffset(), batch.LeaderEpoch(), a.End, a.LastEpoch, useAnotherLog)
		}

		a.lastBatch = batch
		a.epochBeforeLast = a.LastEpoch
		a.End = batch.EndOffset()
		a.LastEpoch = batch.LeaderEpoch()
		if voters := batch.KRaftVoters(); voters != nil {
			a.Voters = voters
		}
		if change := batch.LeaderChange(); change != nil {
			a.staticVoters = change.Voters
		}
	}

	if a.End == 0 {
		return fmt.Errorf("the log in %s is empty", a.logDir)
	}
	return nil
}

// continuesLog reports whether a batch can be the next one of a log that ends at an offset in an epoch.
func continuesLog(batch records.Batch, end int64, lastEpoch int32) bool {
	return batch.BaseOffset() == end && batch.LeaderEpoch() >= lastEpoch
}

// findCheckpoint checks the newest complete checkpoint, if there is one, and stores its id and its voters in a.
// An interrupted checkpoint has another name, and is ignored.
func (a *Apache) findCheckpoint() error {
	names, err := a.fs.List(a.logDir)
	if err != nil {
		return err
	}

	// A name begins with the offset, padded with zeros, so the newest checkpoint sorts last.
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		if id, ok := records.ParseSnapshotFileName(name); ok {
			return a.loadCheckpoint(name, id)
		}
	}
	return nil
}

// loadCheckpoint checks the checkpoint in a file, and stores its id and its voters in a.
func (a *Apache) loadCheckpoint(name string, id records.SnapshotID) error {
	file, err := a.fs.Open(a.fs.PathJoin(a.logDir, name))
	if err != nil {
		return err
	}

	a.Voters, err = checkCheckpoint(file)
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	a.Checkpoint = &id
	return nil
}

// checkCheckpoint reads a whole checkpoint, so that any damage shows, and returns the voters in it.
func checkCheckpoint(file io.Reader) (*records.KRaftVoters, error) {
	checkpoint, err := records.ReadCheckpoint(file)
	for err == nil {
		_, err = checkpoint.Next()
	}
	if err != io.EOF {
		return nil, err
	}
	return checkpoint.Voters, nil
}

// StartAt replaces Checkpoint by a later one, which write produces. The directory does not change.
func (a *Apache) StartAt(id records.SnapshotID, write func(io.Writer) error) {
	a.Checkpoint = &id
	a.writeCheckpoint = write
}

// OpenCheckpoint returns the content of Checkpoint, which must not be nil.
func (a *Apache) OpenCheckpoint() (io.ReadCloser, error) {
	if a.writeCheckpoint == nil {
		return a.fs.Open(a.fs.PathJoin(a.logDir, a.Checkpoint.FileName()))
	}

	reader, writer := io.Pipe()
	go func() {
		err := a.writeCheckpoint(writer)
		writer.CloseWithError(err) // With nil, the reader sees the normal end.
	}()
	return reader, nil
}

// readQuorumState stores in a the highest epoch that the process has heard of, and the static voters. Without the
// file quorum-state in logDir, what the log says about them stands.
func (a *Apache) readQuorumState(logDir string) error {
	a.Epoch = a.LastEpoch

	path := a.fs.PathJoin(logDir, quorumStateFile)
	text, err := readText(a.fs, path)
	if isMissing(err) {
		return nil
	}
	if err != nil {
		return err
	}

	// The decoder matches these names to Kafka's keys, such as leaderEpoch, whatever their case.
	var state struct {
		LeaderEpoch   int32
		CurrentVoters []struct{ VoterID int32 }
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&state); err != nil {
		return fmt.Errorf("%s is damaged: %w; delete this file, which has no records", path, err)
	}

	// An election can raise the epoch without adding a record to the log.
	a.Epoch = max(a.Epoch, state.LeaderEpoch)

	if len(state.CurrentVoters) > 0 {
		a.staticVoters = nil
		for _, voter := range state.CurrentVoters {
			a.staticVoters = append(a.staticVoters, voter.VoterID)
		}
	}
	return nil
}

// Dir returns the directory with meta.properties.
func (a *Apache) Dir() string { return a.root }

// VoterIDs returns the ids of the controllers in ascending order, or none if they are not known.
func (a *Apache) VoterIDs() (ids []int32) {
	if a.Voters == nil {
		return slices.Sorted(slices.Values(a.staticVoters))
	}

	for _, voter := range a.Voters.Voters {
		ids = append(ids, voter.ID)
	}
	slices.Sort(ids)
	return ids
}

// Follows reports whether the directory only follows the quorum: it is that of a broker, or a Copy. No commit has
// waited for it, so it may lack the newest records.
func (a *Apache) Follows() bool {
	if a.Node == copyNodeID {
		return true
	}

	voters := a.VoterIDs()
	votersAreKnown := len(voters) > 0
	return votersAreKnown && !slices.Contains(voters, a.Node)
}
