package takeover

// This file reads the directory of a stopped Apache controller: its identity, its log, and the state file in which a node
// keeps its votes during a take-over. A sealed directory has a marker because of which no controller starts on it.
// GiveBack removes that marker.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
)

// storedState is the file migrate.TakeOverFile in Apache's directory. It is written before the seal, and
// counts only while the directory is sealed. Other releases read it, so its JSON names must stay.
type storedState struct {
	agreement.Promise
	// Voters are the voters of Apache's quorum, with their addresses.
	Voters []agreement.Voter `json:"voters"`
	// Committed is the highest high watermark that the node has seen.
	Committed agreement.Evidence `json:"committed,omitzero"`

	// Epoch is the highest epoch among the sealed directories. Only the winner has it, and the fields below.
	Epoch int32 `json:"epoch,omitempty"`
	// NewEpoch is the first epoch of YAKt's quorum. If the winner has crashed and written its directory again, the
	// real one may be later.
	NewEpoch int32 `json:"newEpoch,omitempty"`
	// Continued is where Apache's log ends, and that epoch begins.
	Continued agreement.Place `json:"continued,omitzero"`
}

func statePath(dir string) string { return filepath.Join(dir, migrate.TakeOverFile) }

// readState returns the state file of Apache's directory, and its identity. That is nil if the directory is not formatted.
func readState(dir string) (n storedState, id *store.Identity, err error) {
	wasUsed := datadir.Exists(dir, store.MetaFile) || datadir.Exists(dir, store.SealedFile) || hasLog(dir)
	if !wasUsed {
		n.Phase = agreement.Open
		return n, nil, checkReadable(dir)
	}

	identity, isSealed, err := migrate.ReadIdentity(dir)
	switch {
	case err != nil:
		return n, nil, err
	case !isSealed:
		n.Phase = agreement.Open
	case !datadir.Exists(dir, migrate.TakeOverFile):
		// Another command has sealed the directory, so it has left the agreement.
		n.Phase = agreement.Done
	default:
		err = migrate.ReadStateFile(statePath(dir), &n)
	}
	return n, &identity, err
}

// checkReadable fails for a directory that exists, but cannot be listed. It must not pass for an empty one.
func checkReadable(dir string) error {
	_, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// hasLog reports whether a controller has ever stored a record in a directory. A format leaves none. In doubt it
// returns true, so that reading the log reports the error.
func hasLog(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, datadir.MetadataDir))
	if err != nil {
		return !errors.Is(err, os.ErrNotExist)
	}
	return slices.ContainsFunc(entries, mayHoldRecords)
}

// mayHoldRecords reports whether a file is a checkpoint above offset 0, or a segment that is not known to be empty.
func mayHoldRecords(file os.DirEntry) bool {
	checkpoint, _ := records.ParseSnapshotFileName(file.Name()) // It is zero for any other name.
	if checkpoint.EndOffset > 0 {
		return true
	}
	if !strings.HasSuffix(file.Name(), ".log") {
		return false
	}

	info, err := file.Info()
	return err != nil || info.Size() > 0
}

// logOf describes the log of a directory, without the addresses of its voters.
func logOf(old *migrate.Apache) agreement.Log {
	log := agreement.Log{
		Node:      old.Node,
		Directory: old.Directory.String(),
		LastEpoch: old.LastEpoch,
		End:       old.End,
		Epoch:     old.Epoch,
	}
	for _, id := range old.VoterIDs() {
		log.Voters = append(log.Voters, agreement.Voter{ID: id, Directory: directoryOfVoter(old, id)})
	}
	return log
}

// directoryOfVoter returns the directory id that a log has for a voter. It is empty if there is none, as in a
// static quorum.
func directoryOfVoter(old *migrate.Apache, id int32) (directory string) {
	if old.Voters == nil {
		return ""
	}
	for _, stored := range old.Voters.Voters {
		if stored.ID == id && stored.DirectoryID != records.ZeroUUID {
			directory = stored.DirectoryID.String()
		}
	}
	return directory
}

// logWithAddresses is logOf with the addresses of the voters. A static quorum has them in controller.quorum.voters, so
// there the settings come first. A dynamic quorum (KIP-853) has them in its log, and the settings only fill gaps.
func logWithAddresses(old *migrate.Apache, img *image.Image, s config.Settings) agreement.Log {
	log := logOf(old)
	addressesInLog := oldcontrollers.VoterAddresses(img, old.VoterIDs())
	isStatic := old.Voters == nil

	for i := range log.Voters {
		voter := &log.Voters[i]
		voter.Address = addressesInLog[voter.ID]
		for _, configured := range s.Voters {
			if configured.NodeID == voter.ID && (isStatic || voter.Address == "") {
				voter.Address = configured.Addr
			}
		}
	}
	return log
}

// Unrelated reports whether two directories name their voters, and share none. One of them was then formatted again.
func Unrelated(a, b *migrate.Apache) bool {
	logA := logOf(a)
	logB := logOf(b)
	bothNameVoters := len(logA.Voters) > 0 && len(logB.Voters) > 0
	return bothNameVoters && !agreement.Related(logA, logB)
}

// GiveBack lets Apache's controller start on a sealed directory again. It refuses if a take-over has
// come too far for that.
func GiveBack(dir string) error {
	return migrate.UnsealIf(dir, func() error { return checkMayUnseal(dir) }, migrate.TakeOverFile)
}

// checkMayUnseal fails if a log has won or may win with the vote of a directory. Its seal is then part of what keeps
// Apache's controllers from a majority, and so the cluster from two active controllers.
func checkMayUnseal(dir string) error {
	n, id, err := readState(dir)
	if err != nil {
		return err
	}
	tookPart := id != nil && datadir.Exists(dir, migrate.TakeOverFile)
	if !tookPart {
		return nil
	}

	override := "Unsealing the directory could cause a split brain. Only if no YAKt node has ever run this cluster, " +
		"and none will start again, delete " + statePath(dir) + " and repeat this " +
		"command"
	switch n.KeepsSeal(id.Node) {
	case agreement.Left:
		return fmt.Errorf("YAKt has taken over the log of %s; start the node with --take-over, and preview a rollback with "+
			"`yakt migrate out --server HOST:PORT`. %s", dir, override)
	case agreement.Bound:
		return fmt.Errorf("this node has agreed that node %d imports the log in a take-over; start this node with --take-over again. "+
			"It then joins that node, or withdraws from the take-over once Apache's controllers have a leader again. %s",
			n.Vote.Node, override)
	}
	return nil
}
