package migrate

// In a rollback, a running quorum of YAKt gives its log back to Apache's controllers
// (docs/design/migration.md#a-last-entry-starts-the-rollback). It commits one last entry, which names the new voters
// and their first epoch. Each node then writes its own log into the directory of the Apache controller that replaces
// it. This file has the state of that work on one node, its beginning and its end. rollback_finish.go has the steps on
// disk, and rollback_check.go rehearses them.

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// rollbackFile is the file that stores a Rollback.
	rollbackFile = "handed-back.json"
	// stageFolder is the folder in Apache's directory that has its new files, until they have moved up.
	stageFolder = ".yakt-back"

	// TakeOverFile is the state file of --take-over in Apache's directory.
	TakeOverFile = "take-over.json"
	// InnerFolder has YAKt's files inside Apache's directory, which is the only place that is sure to
	// be writable and on the same volume.
	InnerFolder = "yakt"
)

// Rollback is the part of one node in the rollback of a running quorum. It is stored as a state file (see statefile.go) in
// the data directory, and each step can be interrupted and repeated:
//
//  1. Begin writes the state file. No node starts on the data directory from then on.
//  2. Finish writes the log into a folder inside Apache's directory, and records that.
//  3. It seals the data directory.
//  4. It replaces Apache's old log, meta.properties last, and records that.
//  5. Clear removes the data directory's files after Apache has run, the state file last.
//
// Combined nodes, which are broker and controller in one process, have the log already. So for them Finish only seals.
// The caller waits with that until Apache leads.
type Rollback struct {
	// Cluster is the cluster id.
	Cluster string `json:"cluster"`
	// Node is the id of this node, and of the Apache controller that replaces it.
	Node int32 `json:"node"`
	// Directory is the directory id of YAKt's data directory.
	Directory string `json:"directoryId"`
	// Entry is the last entry of the quorum. records.ParseRollback reads it.
	Entry []byte `json:"entry"`
	// ApacheDir is the directory on which Apache's controller will start.
	ApacheDir string `json:"apacheDir"`
	// InPlace says that ApacheDir was also the data directory. The state file is then in its InnerFolder, and YAKt's files
	// move there.
	InPlace bool `json:"inPlace"`
	// Staged says that step 2 is done: Apache's new files are complete, or it needs none.
	Staged bool `json:"staged"`
	// Empty says that the node lacked the end of the log, so Apache's controller has to fetch the rest. Despite the
	// name, that controller gets all records that the node had.
	Empty bool `json:"empty"`
	// Done says that step 4 is done, or with Combined that those nodes lead. The seal then follows.
	Done bool `json:"done"`

	// Combined says that the last entry lists combined nodes as the voters, instead of this node.
	Combined bool `json:"combined,omitempty"`
	// Led says that this node has committed the last entry as the leader. It only matters if Combined is set.
	Led bool `json:"led,omitempty"`
	// EpochInLog says that Apache's first epoch has to be in its log too, and not only in the file quorum-state. Strimzi
	// deletes that file before each start.
	EpochInLog bool `json:"epochInLog,omitempty"`

	fs vfs.FS
	// stateDir is the directory with the state file: the data directory, or its InnerFolder if InPlace is set.
	stateDir string
}

// NewRollback returns the rollback of a running node, and changes nothing. Without apacheDir, the
// data directory becomes Apache's.
func NewRollback(dataDir, apacheDir string, id store.Identity) *Rollback {
	return newRollback(vfs.Default, absolute(dataDir), absoluteOrEmpty(apacheDir), id)
}

func newRollback(fs vfs.FS, dataDir, apacheDir string, id store.Identity) *Rollback {
	h := &Rollback{
		Cluster:   id.Cluster,
		Node:      id.Node,
		Directory: id.Directory.String(),
		ApacheDir: apacheDir,
		fs:        fs,
		stateDir:  dataDir,
	}

	inPlace := apacheDir == "" || resolved(apacheDir) == resolved(dataDir)
	if inPlace {
		h.ApacheDir = dataDir
		h.InPlace = true
		h.stateDir = fs.PathJoin(dataDir, InnerFolder)
	}
	return h
}

// absoluteOrEmpty is absolute, except that an empty path stays empty instead of becoming the working directory.
func absoluteOrEmpty(dir string) string {
	if dir == "" {
		return ""
	}
	return absolute(dir)
}

// ReadRollback returns the rollback that has begun in a data directory, or nil. apacheDir is where
// the settings expect Apache's directory at present, or empty.
func ReadRollback(dataDir, apacheDir string) (*Rollback, error) {
	return readRollback(vfs.Default, absolute(dataDir), absoluteOrEmpty(apacheDir))
}

func readRollback(fs vfs.FS, dataDir, apacheDir string) (*Rollback, error) {
	stateDir, found := findRollbackFile(fs, dataDir)
	if !found {
		return nil, nil
	}
	h, err := readRollbackFile(fs, stateDir)
	if err != nil {
		return nil, err
	}

	// The state file has the path of Apache's directory from the time when it was written. The present path is better.
	inInnerFolder := stateDir != dataDir
	switch {
	case h.InPlace:
		h.ApacheDir = fs.PathDir(stateDir)
	case inInnerFolder && resolved(h.ApacheDir) != resolved(dataDir):
		// The folder is the data directory of another node, whose rollback has nothing to do with dataDir.
		return nil, nil
	case apacheDir != "":
		h.ApacheDir = apacheDir
	}
	return h, nil
}

// findRollbackFile returns the directory with the state file of a rollback: the data directory, or else its InnerFolder.
func findRollbackFile(fs vfs.FS, dataDir string) (stateDir string, found bool) {
	// In the data directory itself, only a state file that is certainly missing counts as none. After any other error, the
	// attempt to read it reports the problem.
	if _, err := fs.Stat(fs.PathJoin(dataDir, rollbackFile)); !isMissing(err) {
		return dataDir, true
	}

	// The inner folder's name may also be that of an unrelated file, or of another user's folder. Any other error may
	// hide a state file, and must not let the node start on a log that it has handed back.
	inner := fs.PathJoin(dataDir, InnerFolder)
	_, err := fs.Stat(fs.PathJoin(inner, rollbackFile))
	isUnrelated := errors.Is(err, syscall.ENOTDIR) || errors.Is(err, os.ErrPermission)
	if isMissing(err) || isUnrelated {
		return "", false
	}
	return inner, true
}

// readRollbackFile reads the state file in a directory. It checks the directory id and the last entry, so that other methods
// can parse them without a check.
func readRollbackFile(fs vfs.FS, stateDir string) (*Rollback, error) {
	path := fs.PathJoin(stateDir, rollbackFile)
	h := &Rollback{fs: fs, stateDir: stateDir}
	if err := readStateFile(fs, path, h); err != nil {
		return nil, err
	}

	_, err := records.ParseUUID(h.Directory)
	if err != nil || records.ParseRollback(h.Entry) == nil {
		return nil, fmt.Errorf("%s is damaged; %s", path, adviceOnDamagedStateFile(rollbackFile))
	}
	return h, nil
}

// ApacheDirectoryID returns the id of the directory that a node hands back. It follows from the id
// of its data directory, so a node that was down recognizes itself among Apache's voters. It differs
// from that id, so that Apache never counts a controller that was started on YAKt's files.
func ApacheDirectoryID(of records.UUID) records.UUID {
	sum := sha256.Sum256(append([]byte("handed back "), of[:]...))
	id := records.UUID(sum[:16])

	// Kafka avoids ids whose text begins with a dash. No id does so in Base64 if its highest bit is 0.
	id[0] &= 0x7f
	return id
}

// apacheIdentity returns the content of Apache's new meta.properties.
func (h *Rollback) apacheIdentity() store.Identity {
	own, _ := records.ParseUUID(h.Directory) // It comes from a valid id, or from a state file that has been checked.
	return store.Identity{Cluster: h.Cluster, Node: h.Node, Directory: ApacheDirectoryID(own)}
}

// dataDir returns the directory on which the node has run.
func (h *Rollback) dataDir() string {
	if h.InPlace {
		return h.ApacheDir
	}
	return h.stateDir
}

// updateStateFile stores a change in the state file, and only then makes it in h. So after a failed write, a retry in the same
// process does not skip a step that the disk knows nothing of.
func (h *Rollback) updateStateFile(change func(next *Rollback)) error {
	next := *h
	change(&next)
	if err := writeStateFile(h.fs, h.fs.PathJoin(h.stateDir, rollbackFile), &next); err != nil {
		return err
	}
	*h = next
	return nil
}

// Begin records that the quorum has committed its last entry. The node may still run.
func (h *Rollback) Begin(last *records.Rollback) error {
	// Combined nodes have directories of their own. So none is written here, and the data directory stays as it is.
	if h.Combined {
		h.stateDir = h.dataDir()
		h.InPlace = false
		h.ApacheDir = ""
	}

	if err := store.MakeDir(h.fs, h.stateDir); err != nil {
		return err
	}
	return h.updateStateFile(func(next *Rollback) { next.Entry = last.Entry() })
}

// Log reads Apache's directory without a lock, so that its controller can start at any moment.
func (h *Rollback) Log() (*Apache, error) { return readApache(h.fs, h.ApacheDir) }

// ApacheHasRun reports whether Apache's controller has started on its directory since the rollback.
// It takes no lock, so it cannot disturb such a start.
func (h *Rollback) ApacheHasRun() bool {
	// With combined nodes, the caller only finishes once they lead.
	if h.Combined {
		return h.Done
	}

	// A directory that is still sealed has no valid identity.
	id, err := store.ReadIdentity(h.fs, h.ApacheDir)
	if err != nil {
		return false
	}
	names, _ := h.fs.List(h.fs.PathJoin(h.ApacheDir, store.MetadataDir))
	if !slices.ContainsFunc(names, showsApacheStarted) {
		return false
	}

	// Those files may be from before the migration. They are newer if the directory has been given to another cluster
	// after the rollback, or if it has reached the epoch in which Apache's new quorum starts.
	epoch, _ := h.apacheEpoch() // It is 0 after an error.
	reused := h.Done && id.Cluster != h.Cluster
	return reused || epoch >= records.ParseRollback(h.Entry).Epoch
}

// Clear removes the files of the sealed data directory, so that a node can take over again. It
// refuses while Apache's controller runs.
func (h *Rollback) Clear() error {
	// YAKt's log must not be removed before Apache has it.
	if err := h.Finish(); err != nil {
		return err
	}
	if h.Combined {
		return h.removeNodeFiles()
	}

	lock, err := lockApache(h.fs, h.ApacheDir)
	if err != nil {
		return err
	}
	err = h.removeNodeFiles()
	return errors.Join(err, lock.Close())
}

// removeNodeFiles removes all that the node has written, and leaves the files of the operator. The state file goes last, so
// that no node starts on the rest after an interruption, and Clear can be repeated.
func (h *Rollback) removeNodeFiles() error {
	names, err := h.fs.List(h.stateDir)
	if err != nil {
		return err
	}

	nodeFiles := slices.DeleteFunc(names, func(name string) bool { return !isNodeFile(name) })
	if err := removeNames(h.fs, h.stateDir, nodeFiles); err != nil {
		return err
	}
	return removeNames(h.fs, h.stateDir, []string{rollbackFile + tmpSuffix, rollbackFile})
}

// nodeFileNames has the fixed names in a data directory, apart from the state file of the rollback. docs/design/formats.md
// describes them under "A node's directory" and "The seal".
var nodeFileNames = []string{
	store.MetaFile, store.DatabaseDir, store.MetadataDir,
	store.SealedFile, sealMarkerPart, movedFile,
	"set-aside", "history",
	"security.json", "older-cluster.json", "waiting-brokers.json", "old-controllers.json", "advertised.json", "owner.key",
}

// isNodeFile reports whether a node writes a file or folder of this name into its data directory.
func isNodeFile(name string) bool {
	name = strings.TrimSuffix(name, tmpSuffix)
	hasOAuthKeys := strings.HasPrefix(name, "jwks-") && strings.HasSuffix(name, ".json")
	return hasOAuthKeys || slices.Contains(nodeFileNames, name)
}
