package migrate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

const (
	handBackNote = "handed-back.json"
	stageFolder  = ".yakt-back" // in Apache's directory, until its entries have moved up

	// TakeOverNote is the note of --take-over in Apache's directory.
	TakeOverNote = "take-over.json"
	// InnerFolder has YAKt's files inside Apache's directory, which is the only place that is sure to
	// be writable and on the same volume.
	InnerFolder = "yakt"
)

// HandBack is the part of one node in the hand-back of a running quorum. It is stored as a note in
// the data directory, and each step can be interrupted and repeated:
//
//  1. Begin writes the note. No node starts on the data directory from then on.
//  2. Finish writes the log into a folder inside Apache's directory, and notes that.
//  3. It seals the data directory.
//  4. It replaces Apache's old log, meta.properties last, and notes that.
//  5. Clear removes the data directory's files after Apache has run, the note last.
//
// Combined nodes have the log already, so for them Finish only seals. The caller waits with that until
// Apache leads.
type HandBack struct {
	Cluster   string `json:"cluster"`
	Node      int32  `json:"node"`
	Directory string `json:"directoryId"` // of the data directory
	Entry     []byte `json:"entry"`       // the quorum's last one, see records.ParseHandBack
	ApacheDir string `json:"apacheDir"`
	InPlace   bool   `json:"inPlace"` // ApacheDir was the data directory
	Staged    bool   `json:"staged"`
	Empty     bool   `json:"empty"` // the node lacked the end of the log, so Apache fetches the rest
	Done      bool   `json:"done"`

	Combined bool `json:"combined,omitempty"` // the entry lists combined nodes instead of this one
	Led      bool `json:"led,omitempty"`      // then: this node has committed it

	fs      vfs.FS
	noteDir string // has the note
}

// NewHandBack returns the hand-back of a running node, and changes nothing. Without apacheDir, the
// data directory becomes Apache's.
func NewHandBack(dataDir, apacheDir string, id store.Identity) *HandBack {
	return newHandBack(vfs.Default, absolute(dataDir), absoluteOrEmpty(apacheDir), id)
}

func newHandBack(fs vfs.FS, dataDir, apacheDir string, id store.Identity) *HandBack {
	h := &HandBack{
		Cluster: id.Cluster, Node: id.Node, Directory: id.Directory.String(), ApacheDir: apacheDir,
		fs: fs, noteDir: dataDir,
	}
	if apacheDir == "" || resolved(apacheDir) == resolved(dataDir) {
		h.ApacheDir, h.InPlace, h.noteDir = dataDir, true, fs.PathJoin(dataDir, InnerFolder)
	}
	return h
}

func absoluteOrEmpty(dir string) string {
	if dir == "" {
		return ""
	}
	return absolute(dir)
}

// ReadHandBack returns the hand-back that has begun in a data directory, or nil. apacheDir is where
// the settings expect Apache's directory at present, or empty.
func ReadHandBack(dataDir, apacheDir string) (*HandBack, error) {
	return readHandBack(vfs.Default, absolute(dataDir), absoluteOrEmpty(apacheDir))
}

func readHandBack(fs vfs.FS, dataDir, apacheDir string) (*HandBack, error) {
	for _, home := range []string{dataDir, fs.PathJoin(dataDir, InnerFolder)} {
		h := &HandBack{fs: fs, noteDir: home}
		path := fs.PathJoin(home, handBackNote)
		if _, err := fs.Stat(path); err != nil && (home != dataDir || isMissing(err)) {
			continue
		}
		if err := readNote(fs, path, h); err != nil {
			return nil, err
		}
		switch _, err := records.ParseUUID(h.Directory); {
		case err != nil || records.ParseHandBack(h.Entry) == nil:
			return nil, fmt.Errorf("%s is damaged; restore it from a copy", path)
		case h.InPlace:
			h.ApacheDir = fs.PathDir(home)
		case home != dataDir && resolved(h.ApacheDir) != resolved(dataDir): // the folder of another node
			return nil, nil
		case apacheDir != "":
			h.ApacheDir = apacheDir
		}
		return h, nil
	}
	return nil, nil
}

// ApacheDirectoryID returns the id of the directory that a node hands back. It follows from the id
// of its data directory, so a node that was down recognizes itself among Apache's voters. It differs
// from that id, so that Apache never counts a controller that was started on YAKt's files.
func ApacheDirectoryID(of records.UUID) records.UUID {
	sum := sha256.Sum256(append([]byte("handed back "), of[:]...))
	id := records.UUID(sum[:16])
	id[0] &= 0x7f // Kafka avoids ids that begin with a dash
	return id
}

// identity returns the content of Apache's meta.properties.
func (h *HandBack) identity() store.Identity {
	own, _ := records.ParseUUID(h.Directory)
	return store.Identity{Cluster: h.Cluster, Node: h.Node, Directory: ApacheDirectoryID(own)}
}

func (h *HandBack) dataDir() string {
	if h.InPlace {
		return h.ApacheDir
	}
	return h.noteDir
}

// updateNote stores a change. If that fails, the change has not happened.
func (h *HandBack) updateNote(change func(*HandBack)) error {
	next := *h
	change(&next)
	err := writeNote(h.fs, h.fs.PathJoin(h.noteDir, handBackNote), &next)
	if err == nil {
		*h = next
	}
	return err
}

// Begin notes that the quorum has committed its last entry. The node may still run.
func (h *HandBack) Begin(last *records.HandBack) error {
	if h.Combined {
		h.noteDir, h.InPlace, h.ApacheDir = h.dataDir(), false, ""
	}
	if err := store.MakeDir(h.fs, h.noteDir); err != nil {
		return err
	}
	return h.updateNote(func(h *HandBack) { h.Entry = last.Entry() })
}

// Finish lets Apache's controller start on its directory, and nothing on the data directory. The
// node must have stopped.
func (h *HandBack) Finish() error {
	if h.Done {
		return nil
	}
	if h.Combined {
		if err := h.updateNote(func(h *HandBack) { h.Done = true }); err != nil { // until then the log must open
			return err
		}
		return h.sealDataDir()
	}
	owner, err := h.apacheOwner()
	if err != nil {
		return err
	}
	if err := owner.makeDir(h.fs, h.ApacheDir); err != nil {
		return err
	}
	lock, err := lockApache(h.fs, h.ApacheDir)
	if err != nil {
		return err
	}
	if err = owner.chownAll(h.fs, h.fs.PathJoin(h.ApacheDir, lockFile)); isMissing(err) { // a kill would leave it
		err = nil
	}
	if err == nil && !h.Staged {
		err = h.stage(owner)
	}
	if err == nil {
		err = h.sealDataDir()
	}
	if err == nil {
		err = h.install()
	}
	if err == nil {
		err = h.updateNote(func(h *HandBack) { h.Done = true })
	}
	return errors.Join(err, lock.Close())
}

// stage writes Apache's directory under another name.
func (h *HandBack) stage(owner owner) (err error) {
	fs, last := h.fs, records.ParseHandBack(h.Entry)
	stage := fs.PathJoin(h.ApacheDir, stageFolder)
	epoch, err := h.checkApacheDir()
	if err != nil {
		return err
	}
	if err := errors.Join(fs.RemoveAll(stage), store.SyncDir(fs, h.ApacheDir)); err != nil {
		return err
	}
	if epoch >= last.Epoch { // Apache has joined its new quorum from there, and may have voted
		return h.updateNote(func(h *HandBack) { h.Staged = true })
	}
	from, err := offline.OpenFS(fs, h.dataDir())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	log, whole := last.Log(from.Batches(), from.HandBack())
	metadata := fs.PathJoin(stage, store.MetadataDir)
	_, err = export(fs, from, log, metadata, SegmentBytes, func(int64) {})
	if err == nil && !whole {
		err = h.checkShortLog(from, metadata)
	}
	if err == nil {
		err = writeQuorumState(fs, metadata, last.Epoch)
	}
	if err == nil {
		err = h.identity().Write(fs, stage)
	}
	if err == nil {
		err = owner.chownAll(fs, stage)
	}
	if err != nil {
		return errors.Join(err, fs.RemoveAll(stage)) // the disk may be full
	}
	return h.updateNote(func(h *HandBack) { h.Staged, h.Empty = true, !whole })
}

// checkShortLog checks the log that a node without the last entry has written.
func (h *HandBack) checkShortLog(from *offline.Directory, dir string) error {
	written := &Apache{fs: h.fs, logDir: dir}
	if err := written.scanLog(); from.EndOffset() > 0 && (err != nil || written.Voters != nil) {
		return err
	}
	// Without voters in its log, Apache would take those in its properties, and stand.
	return fmt.Errorf("the log of this node ends before YAKt's quorum had formed. Once Apache's other controllers "+
		"have a leader, empty %s, format it for this cluster, and start Apache's controller. If they get none, empty "+
		"only %s, and start this node with --take-over", h.ApacheDir, h.dataDir())
}

// sealDataDir seals the data directory. If that is also Apache's, its files then move into a folder.
func (h *HandBack) sealDataDir() error {
	fs := h.fs
	if !h.InPlace {
		return withLock(fs, h.noteDir, seal)
	}
	// Once Apache's log has left the stage, the names in the directory are Apache's.
	if staged, err := store.Exists(fs, fs.PathJoin(h.ApacheDir, stageFolder, store.MetadataDir)); !staged {
		return err
	}
	names, err := fs.List(h.ApacheDir)
	if err != nil {
		return err
	}
	if slices.Contains(names, store.DatabaseDir) {
		if err := withLock(fs, h.ApacheDir, seal); err != nil {
			return err
		}
	}
	if err := writeText(fs, fs.PathJoin(h.noteDir, store.MetaFile), sealMarker); err != nil {
		return err
	}
	if names, err = fs.List(h.ApacheDir); err != nil {
		return err
	}
	slices.Sort(names) // the database moves before its identity, which a repeated seal needs
	slices.Reverse(names)
	names = slices.DeleteFunc(names, func(name string) bool { return !isNodeFile(name) || name == store.MetaFile })
	return moveEach(fs, names, h.ApacheDir, h.noteDir)
}

// isNodeFile reports whether a node writes a file of this name into its data directory.
func isNodeFile(name string) bool {
	name = strings.TrimSuffix(name, ".tmp")
	return strings.HasPrefix(name, "jwks-") && strings.HasSuffix(name, ".json") || slices.Contains([]string{
		store.MetaFile, store.SealedFile, sealMarkerPart, movedFile, store.DatabaseDir, store.MetadataDir, "set-aside",
		"history", "security.json", "older-cluster.json", "waiting-brokers.json", "old-controllers.json",
		"advertised.json",
	}, name)
}

// install moves the staged files up. Until the last one, the marker keeps Apache from starting on
// the directory, and from formatting it.
func (h *HandBack) install() error {
	fs, dir := h.fs, h.ApacheDir
	stage := fs.PathJoin(dir, stageFolder)
	names, err := fs.List(stage)
	if err != nil && !isMissing(err) {
		return err
	}
	if slices.Contains(names, store.MetaFile) {
		if err := h.replaceLog(stage, slices.Contains(names, store.MetadataDir)); err != nil {
			return err
		}
	}
	if id, err := store.ReadIdentity(fs, dir); err != nil || id.Cluster != h.Cluster || id.Node != h.Node {
		return fmt.Errorf("%s lacks the files that this node has written there; mount its volume, "+
			"or correct the properties", dir)
	}
	return errors.Join(fs.RemoveAll(stage), store.SyncDir(fs, dir))
}

func (h *HandBack) replaceLog(stage string, logIsStaged bool) error {
	fs, dir := h.fs, h.ApacheDir
	if err := store.ReplaceFile(fs, fs.PathJoin(dir, store.MetaFile), sealMarker); err != nil {
		return err
	}
	old := []string{TakeOverNote, movedFile, store.SealedFile, sealMarkerPart}
	staged := []string{store.MetaFile}
	if logIsStaged {
		old = append(old, store.MetadataDir)
		staged = []string{store.MetadataDir, store.MetaFile}
	}
	if err := removeNames(fs, dir, old); err != nil {
		return err
	}
	return moveEach(fs, staged, stage, dir)
}

// removeNames durably removes files and folders of a directory.
func removeNames(fs vfs.FS, dir string, names []string) error {
	for _, name := range names {
		if err := fs.RemoveAll(fs.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	return store.SyncDir(fs, dir)
}

// Log reads Apache's directory without a lock, so that its controller can start at any moment.
func (h *HandBack) Log() (*Apache, error) { return readApache(h.fs, h.ApacheDir) }

// ApacheHasRun reports whether Apache's controller has started on its directory since the hand-back.
// It takes no lock, so it cannot disturb such a start.
func (h *HandBack) ApacheHasRun() bool {
	if h.Combined {
		return h.Done
	}
	id, err := store.ReadIdentity(h.fs, h.ApacheDir)
	if err != nil {
		return false
	}
	names, _ := h.fs.List(h.fs.PathJoin(h.ApacheDir, store.MetadataDir))
	if !slices.ContainsFunc(names, showsApacheStarted) {
		return false
	}
	epoch, _ := h.apacheEpoch()
	return id.Cluster != h.Cluster && h.Done || epoch >= records.ParseHandBack(h.Entry).Epoch
}

// Clear removes the files of the sealed data directory, so that a node can take over again. It
// refuses while Apache's controller runs.
func (h *HandBack) Clear() error {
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
	return errors.Join(h.removeNodeFiles(), lock.Close())
}

func (h *HandBack) removeNodeFiles() error {
	names, err := h.fs.List(h.noteDir)
	if err == nil {
		err = removeNames(h.fs, h.noteDir, slices.DeleteFunc(names, func(name string) bool { return !isNodeFile(name) }))
	}
	if err == nil {
		err = removeNames(h.fs, h.noteDir, []string{handBackNote + ".tmp", handBackNote})
	}
	return err
}

func isMissing(err error) bool { return errors.Is(err, os.ErrNotExist) }
