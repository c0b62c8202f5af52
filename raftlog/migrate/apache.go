// Package migrate moves a metadata log between the directories of Apache Kafka and those of YAKt.
//
//	apache.go   reads the directory of a stopped Apache process
//	in.go       writes a directory from which YAKt continues that log
//	draft.go    that directory while its log grows
//	out.go      writes directories from which Apache's controllers continue YAKt's log
//	handback.go does that on each node of a running quorum; handbackcheck.go rehearses it
//	export.go   writes the files of Apache's log
//	move.go     replaces one side by the other, so that at most one of them can start
//	place.go    gives the new directory its name, also in a mount point
//	seal.go     prevents a process from starting on the old directory, also in a take-over
//	lock.go     keeps other processes away from both directories meanwhile
//	backup.go   writes such a directory into one file; unpack.go reads it
//	broker.go   lets a node that was broker and controller start as a broker
//	copy.go     copies the log of a running quorum to a directory like Apache's
//	notes.go    small files that a migration leaves for later
//
// Both sides have the same batches at the same offsets, because brokers know them. The new side
// starts in a much higher epoch, so that no broker follows an old controller any more.
//
// The package starts no lasting goroutine.
package migrate

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

// Apache is the directory of a stopped Apache controller, or of a broker, which has a copy of the
// same log. It must not change while it is in use.
type Apache struct {
	store.Identity
	Sealed     bool // it was migrated before
	Epoch      int32
	Checkpoint *records.SnapshotID  // the newest complete one; nil: the log has all records
	End        int64                // the offset after the last record
	LastEpoch  int32                // of the last batch
	Voters     *records.KRaftVoters // the last ones in the log; nil in a static quorum
	// Complete is for the caller to set, if it has proven that the log has all committed records.
	Complete bool

	staticVoters []int32 // ids of the voters in a static quorum, from quorum-state or else the last LeaderChange
	fs           vfs.FS
	root         string
	logDir       string    // the part of root with the log
	lock         io.Closer // nil: another part of the program has locked it

	leaveUnchanged bool     // a move neither seals nor unseals it; see Copy.Read and TakeOver
	otherDirs      []string // see Replaces
	draft          *Draft   // see Adopt

	writeCheckpoint func(io.Writer) error // see StartAt
}

const (
	lockFile        = ".lock" // in Kafka's log directories
	segmentSuffix   = ".log"
	quorumStateFile = "quorum-state"
)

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
	if belongsToYakt(fs, dir) { // its checkpoints look like a log
		return fmt.Errorf("%s belongs to YAKt; name a directory of Apache Kafka, or use `yakt migrate out`", dir)
	}
	if _, err := fs.List(fs.PathJoin(dir, store.MetadataDir)); err != nil {
		return fmt.Errorf("%w; name the log directory of a controller, with %s in it", err, store.MetadataDir)
	}
	return nil
}

// Close unlocks the directory.
func (a *Apache) Close() error {
	if a.lock == nil {
		return nil
	}
	lock := a.lock
	a.lock = nil
	return lock.Close()
}

// readApache is openApache for a directory that is locked.
func readApache(fs vfs.FS, dir string) (*Apache, error) {
	a := &Apache{fs: fs, root: dir, logDir: fs.PathJoin(dir, store.MetadataDir)}
	var err error
	a.Identity, a.Sealed, err = readIdentity(fs, dir)
	if err != nil {
		return nil, err
	}
	if err := a.scanLog(); err != nil {
		return nil, err
	}
	return a, a.readQuorumState()
}

// scanLog reads the whole log, and finds its end and its voters.
func (a *Apache) scanLog() error {
	if err := a.findCheckpoint(); err != nil {
		return err
	}
	if a.Checkpoint != nil {
		a.End, a.LastEpoch = a.Checkpoint.EndOffset, a.Checkpoint.Epoch
	}
	for b, err := range a.Batches() {
		if err != nil {
			return err
		}
		if b.BaseOffset() != a.End || b.LeaderEpoch() < a.LastEpoch {
			return fmt.Errorf("the log in %s has a gap: offset %d of epoch %d follows offset %d of epoch %d",
				a.logDir, b.BaseOffset(), b.LeaderEpoch(), a.End, a.LastEpoch)
		}
		a.End, a.LastEpoch = b.EndOffset(), b.LeaderEpoch()
		if v := b.KRaftVoters(); v != nil {
			a.Voters = v
		}
		if c := b.LeaderChange(); c != nil {
			a.staticVoters = c.Voters
		}
	}
	if a.End == 0 {
		return fmt.Errorf("the log in %s is empty", a.logDir)
	}
	return nil
}

// findCheckpoint takes the newest complete checkpoint. An interrupted one has another name.
func (a *Apache) findCheckpoint() error {
	names, err := a.fs.List(a.logDir)
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		id, ok := records.ParseSnapshotFileName(name)
		if !ok {
			continue
		}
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
	return nil
}

// checkCheckpoint reads a whole checkpoint and returns the voters in it.
func checkCheckpoint(r io.Reader) (*records.KRaftVoters, error) {
	c, err := records.ReadCheckpoint(r)
	for err == nil {
		_, err = c.Next()
	}
	if err != io.EOF {
		return nil, err
	}
	return c.Voters, nil
}

// StartAt replaces Checkpoint by a later one, which write produces. The directory does not change.
func (a *Apache) StartAt(id records.SnapshotID, write func(io.Writer) error) {
	a.Checkpoint, a.writeCheckpoint = &id, write
}

// OpenCheckpoint opens the file of Checkpoint.
func (a *Apache) OpenCheckpoint() (io.ReadCloser, error) {
	if a.writeCheckpoint != nil {
		r, w := io.Pipe()
		go func() { w.CloseWithError(a.writeCheckpoint(w)) }()
		return r, nil
	}
	return a.fs.Open(a.fs.PathJoin(a.logDir, a.Checkpoint.FileName()))
}

// Batches yields the batches after the checkpoint, in order. A batch that is cut short is the end
// of the log: the process ended while it wrote it. Any other error ends the sequence.
func (a *Apache) Batches() iter.Seq2[records.Batch, error] { return a.batchesAfter(a.startOffset()) }

// startOffset returns the offset after the checkpoint.
func (a *Apache) startOffset() int64 {
	if a.Checkpoint == nil {
		return 0
	}
	return a.Checkpoint.EndOffset
}

// batchesAfter is Batches for those that end behind an offset.
func (a *Apache) batchesAfter(from int64) iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		segments, err := a.segments(from)
		if err != nil {
			yield(nil, err)
			return
		}
		for i, name := range segments {
			if !a.yieldSegment(name, from, i == len(segments)-1, yield) {
				return
			}
		}
	}
}

// segments returns the names of the log's files, without those that end before an offset.
func (a *Apache) segments(from int64) ([]string, error) {
	names, err := a.fs.List(a.logDir)
	if err != nil {
		return nil, err
	}
	all := segmentsOf(names)
	var needed []string
	for i, s := range all {
		if i+1 == len(all) || all[i+1].base > from {
			needed = append(needed, s.name)
		}
	}
	return needed, nil
}

// segment is one file of the log.
type segment struct {
	name string
	base int64 // its first offset
}

// segmentsOf returns the segments among the files of a directory, in order.
func segmentsOf(names []string) (all []segment) {
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, segmentSuffix)
		base, err := strconv.ParseInt(digits, 10, 64)
		if ok && err == nil {
			all = append(all, segment{name, base})
		}
	}
	slices.SortFunc(all, func(a, b segment) int { return strings.Compare(a.name, b.name) })
	return all
}

// yieldSegment yields the batches of one file. It returns false when the iteration has ended.
func (a *Apache) yieldSegment(name string, from int64, last bool, yield func(records.Batch, error) bool) bool {
	file, err := a.fs.Open(a.fs.PathJoin(a.logDir, name), vfs.SequentialReadsOption)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer file.Close()
	for r := records.NewBatchReader(file); ; {
		at := r.Position()
		b, err := r.Next()
		switch {
		case err == io.EOF:
			return true
		case isIOError(err):
			yield(nil, err)
			return false
		case last && errors.Is(err, io.ErrUnexpectedEOF) && isCutShort(file, at):
			return false
		case err != nil && last && onlyZeros(file, at):
			yield(nil, fmt.Errorf("%s ends in zeros, as after a power failure; start Apache's controller once, "+
				"which removes them, or use the directory of another controller", name))
			return false
		case err != nil:
			yield(nil, fmt.Errorf("%s is damaged: %w; use the directory of another controller", name, err))
			return false
		case b.EndOffset() <= from:
			continue
		}
		if !yield(b, nil) {
			return false
		}
	}
}

// onlyZeros reports whether a file has nothing else from a position on.
func onlyZeros(file vfs.File, at int64) bool {
	rest := bufio.NewReader(io.NewSectionReader(file, at, math.MaxInt32))
	for {
		if b, err := rest.ReadByte(); b != 0 || err != nil {
			return err == io.EOF
		}
	}
}

// isCutShort reports whether a file ends with the beginning of one batch. A batch with a damaged
// length looks the same at first, because no checksum covers the length.
func isCutShort(file vfs.File, at int64) bool {
	const lengthAt, lengthEnd = 8, 12
	rest, err := io.ReadAll(io.NewSectionReader(file, at, math.MaxInt32))
	if err != nil || len(rest) < lengthEnd {
		return err == nil
	}
	binary.BigEndian.PutUint32(rest[lengthAt:], uint32(len(rest)-lengthEnd)) // the batch may be the last one
	for i := range rest {
		if _, _, err := records.ParseBatch(rest[i:]); err == nil {
			return false
		}
	}
	return true
}

// readQuorumState takes the highest epoch that the process has heard of, and the static voters.
func (a *Apache) readQuorumState() error {
	a.Epoch = a.LastEpoch
	path := a.fs.PathJoin(a.logDir, quorumStateFile)
	text, err := readText(a.fs, path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var state struct {
		LeaderEpoch   int32
		CurrentVoters []struct{ VoterID int32 }
	}
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&state); err != nil {
		return fmt.Errorf("%s is damaged: %w; delete this file, which has no records", path, err)
	}
	a.Epoch = max(a.Epoch, state.LeaderEpoch)
	if len(state.CurrentVoters) > 0 {
		a.staticVoters = nil
	}
	for _, v := range state.CurrentVoters {
		a.staticVoters = append(a.staticVoters, v.VoterID)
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
	for _, v := range a.Voters.Voters {
		ids = append(ids, v.ID)
	}
	slices.Sort(ids)
	return ids
}

// Follows reports whether the directory is that of a broker. Its copy may lack the newest records.
func (a *Apache) Follows() bool {
	ids := a.VoterIDs()
	return a.Node == copyNodeID || len(ids) > 0 && !slices.Contains(ids, a.Node)
}
