// Package sources reads the copies of a metadata log that have survived a loss, and finds the newest one.
//
//	source.go   reads a backup, or the directory of a controller or a broker, without changing it
//	history.go  which records two logs have in common
//	choose.go   which log is the newest, or why an operator has to choose
package sources

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/datadir/rescue"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// StandardInput is the name of the backup on standard input.
const StandardInput = "-"

// A Kind says where a log comes from.
type Kind string

// The kinds of sources. The backup of a broker's directory is a Backup.
const (
	Backup     Kind = "backup"
	Controller Kind = "controller"
	Broker     Kind = "broker"
)

// A Source is one copy of the metadata log.
type Source struct {
	// Name is the operator's argument.
	Name string
	Kind Kind
	// Node is the controller or the broker whose log this is, or nil if that is unknown.
	Node *int32
	// Log is a private copy. Its Epoch is the highest that the source knows of.
	Log *migrate.Apache
	// Image is the metadata at the end of Log.
	Image *image.Image
	// Time is when a backup was written, or else the time of the last record.
	Time time.Time
	// Damage is nil if Log has all that the source had.
	Damage error
	// Retired says why the cluster is known to have gone on without this log. It is empty otherwise.
	Retired string

	// self is the identity of the node, and members has those of the quorum. Both are zero if they are unknown.
	self    records.ReplicaKey
	members []records.ReplicaKey
	history history
}

// removedController is a value of Source.Retired.
const removedController = "it was removed from the quorum"

// ReadAll reads each named source into a folder of the temporary directory work, which the caller removes. The error names
// each source of which nothing can be read; the others are returned beside it.
func ReadAll(names []string, work string, steps *progress.Reporter) (all []*Source, err error) {
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		source, readErr := Read(name, filepath.Join(work, strconv.Itoa(i)), steps)
		if readErr != nil {
			err = errors.Join(err, readErr)
			continue
		}
		all = append(all, source)
	}
	return all, err
}

// Read reads one source into the new directory work.
func Read(name, work string, steps *progress.Reporter) (*Source, error) {
	s := &Source{Name: name}
	if err := s.copyLog(work, steps); err != nil {
		return nil, err
	}
	return s, s.replay(steps)
}

// ReadCopy reads the copy that a command has fetched from a running quorum into a temporary directory.
func ReadCopy(name, dir string, steps *progress.Reporter) (*Source, error) {
	log, err := migrate.ReadPrivate(dir)
	if err != nil {
		return nil, err
	}
	s := &Source{Name: name, Kind: Backup, Log: log}
	return s, s.replay(steps)
}

// replay sets Image, and what else the records of Log say about the source.
func (s *Source) replay(steps *progress.Reporter) (err error) {
	if s.history, err = historyOf(s.Log); err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	if s.Image, err = datadir.ReplayForRestore(s.Log, steps); err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	s.history.marks = s.Image.Continuations()

	if s.Time.IsZero() {
		s.Time = time.UnixMilli(s.Image.Timestamp()).UTC()
	}
	if s.members == nil && s.Log.Voters != nil {
		for _, voter := range s.Log.Voters.Voters {
			s.members = append(s.members, records.ReplicaKey{ID: voter.ID, DirectoryID: voter.DirectoryID})
		}
	}
	if s.Kind == "" {
		s.findRole()
	}
	return nil
}

// Pack writes the log into a backup, as it was read. An open transaction stays in it, so that a restore knows where the log ended.
func (s *Source) Pack(file string, progress func(bytes int64)) (migrate.Backup, error) {
	log := *s.history.log
	log.Broker = s.Log.Broker
	return log.Pack(file, s.Time, progress)
}

// copyLog sets Log, and what else the files say about the source.
func (s *Source) copyLog(work string, steps *progress.Reporter) error {
	if info, err := os.Stat(s.Name); s.Name == StandardInput || err != nil || !info.IsDir() {
		return s.unpack(work, steps)
	}

	done := steps.During("reading " + s.Name)
	defer done()
	dir := datadir.InspectLayout(s.Name)
	switch {
	case dir.Kind == datadir.Unreadable:
		return fmt.Errorf("%s: %w", s.Name, dir.Problem)
	case dir.HasKafkaLayout():
		return s.captureApache(dir.Data, work)
	case !dir.HasLog && !datadir.HasIdentity(dir.Data):
		return fmt.Errorf("%s has no %s and no metadata log; specify a backup file, a controller's data directory, or a broker's "+
			"log directory with %s in it", s.Name, store.MetaFile, datadir.MetadataDir)
	}
	return s.captureController(dir.Data, work)
}

// unpack checks a backup in a file or on standard input.
func (s *Source) unpack(work string, steps *progress.Reporter) (err error) {
	showProgress := func(bytes int64) { steps.Show("read %s of the backup", progress.Size(bytes)) }
	var manifest migrate.Backup
	switch {
	case s.Name != StandardInput:
		manifest, err = migrate.Unpack(s.Name, work, showProgress)
	case cli.IsDevice(os.Stdin):
		err = errors.New("standard input has no backup; add < FILE, and run kubectl exec or docker exec with -i and without -t")
	default:
		manifest, err = migrate.UnpackStream(os.Stdin, "the backup on standard input", work, showProgress)
	}
	if err != nil {
		return err
	}

	if s.Log, err = migrate.ReadPrivate(work); err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	s.Log.Epoch = max(s.Log.Epoch, manifest.KnownEpoch)
	s.Log.Broker = manifest.Broker
	s.Kind, s.Node, s.Time = Backup, manifest.Broker, manifest.Time
	return nil
}

// captureApache reads the directory of a broker, or of Apache's controller.
func (s *Source) captureApache(dir, work string) error {
	if !datadir.HasIdentity(dir) {
		return fmt.Errorf("%s has no %s, so its cluster is unknown; specify the log directory that has both that file and %s",
			s.Name, store.MetaFile, datadir.MetadataDir)
	}
	if _, err := os.Stat(filepath.Join(dir, datadir.MetadataDir)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s has no metadata log (%s); specify the broker's metadata.log.dir, or if it has none, the first of its "+
			"log.dirs", s.Name, datadir.MetadataDir)
	}

	capture, err := migrate.CaptureApache(dir, work)
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	s.Log, s.Damage, s.Node = capture.Log, capture.Damage, &capture.Of.Node
	s.self = records.ReplicaKey{ID: capture.Of.Node, DirectoryID: capture.Of.Directory}
	if capture.Sealed {
		s.Retired = "a migration has sealed (locked) it"
	}
	return nil
}

// findRole tells a broker's directory from that of Apache's controller. A combined node counts as a broker.
func (s *Source) findRole() {
	voters := s.Log.VoterIDs()
	isVoter := slices.Contains(voters, *s.Node)
	_, wasController := s.Image.Controller(*s.Node)
	_, isBroker := s.Image.Broker(*s.Node)
	if isBroker || !(isVoter || wasController) {
		s.Kind = Broker
		s.Log.Broker = s.Node
		return
	}

	s.Kind = Controller
	if !isVoter && len(voters) > 0 {
		s.Retired = removedController
	}
}

// captureController reads the directory of a stopped node of YAKt, or what is left of it.
func (s *Source) captureController(dir, work string) (err error) {
	s.Kind = Controller
	var term int32
	stopped, openErr := offline.Open(dir)
	switch {
	case errors.Is(openErr, raftlog.ErrInUse):
		return fmt.Errorf("a controller is running on %s; stop it first, or specify a backup of it", s.Name)
	case openErr != nil:
		s.Damage = openErr
		err = captureRemains(dir, work)
	default:
		s.readMembers(stopped)
		term = stopped.Term()
		err = errors.Join(migrate.CaptureStopped(stopped, work), stopped.Close())
	}
	if err == nil {
		s.Log, err = migrate.ReadPrivate(work)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}

	// A forged vote may have raised the stored term beyond all limits. No broker has seen such a term.
	if store.CheckTerm(uint64(term), time.Now()) == nil {
		s.Log.Epoch = max(s.Log.Epoch, term)
	}
	return nil
}

// captureRemains copies what can still be read in the damaged directory of a controller.
func captureRemains(dir, work string) error {
	metadata, err := rescue.FromDirectory(dir)
	if err != nil {
		return err
	}
	return metadata.WriteCopy(work)
}

// readMembers stores who a controller is, and who is in its quorum.
func (s *Source) readMembers(stopped *offline.Directory) {
	self := stopped.Self()
	s.Node = &self.NodeID
	s.self = records.ReplicaKey{ID: self.NodeID, DirectoryID: self.DirectoryID}
	for _, member := range stopped.Members() {
		s.members = append(s.members, records.ReplicaKey{ID: member.NodeID, DirectoryID: member.DirectoryID})
	}
	if !slices.Contains(s.members, s.self) {
		s.Retired = removedController
	}
}
