package takeover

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

// note is the file migrate.TakeOverNote in Apache's directory. It is written before the seal, and
// counts only while the directory is sealed.
type note struct {
	agreement.Note
	Voters    []agreement.Voter  `json:"voters"`
	Committed agreement.Evidence `json:"committed,omitzero"`
	// Only the winner has these: the highest epoch among the sealed directories, the new one, and where
	// that begins.
	Epoch     int32           `json:"epoch,omitempty"`
	NewEpoch  int32           `json:"newEpoch,omitempty"`
	Continued agreement.Place `json:"continued,omitzero"`
}

func notePath(dir string) string { return filepath.Join(dir, migrate.TakeOverNote) }

// readNote returns the note of Apache's directory, and its identity unless it has none. A directory
// that another command has sealed has left the agreement.
func readNote(dir string) (n note, id *store.Identity, err error) {
	if !datadir.Exists(dir, store.MetaFile) && !datadir.Exists(dir, store.SealedFile) && !hasLog(dir) {
		_, err := os.ReadDir(dir)
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		return note{Note: agreement.Note{Phase: agreement.Open}}, nil, err
	}
	identity, isSealed, err := migrate.ReadIdentity(dir)
	switch {
	case err != nil:
		return n, nil, err
	case !isSealed:
		n.Phase = agreement.Open
	case !datadir.Exists(dir, migrate.TakeOverNote):
		n.Phase = agreement.Done
	default:
		err = migrate.ReadNote(notePath(dir), &n)
	}
	return n, &identity, err
}

// hasLog reports whether a controller has ever stored a record in a directory. A format leaves none.
func hasLog(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, datadir.MetadataDir))
	if err != nil {
		return !errors.Is(err, os.ErrNotExist) // reading the log reports the error
	}
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		info, err := e.Info()
		checkpoint, _ := records.ParseSnapshotFileName(e.Name())
		return checkpoint.EndOffset > 0 || strings.HasSuffix(e.Name(), ".log") && (err != nil || info.Size() > 0)
	})
}

// logOf returns the log of a directory, without the addresses of its voters.
func logOf(old *migrate.Apache) agreement.Log {
	l := agreement.Log{
		Node: old.Node, Directory: old.Directory.String(), LastEpoch: old.LastEpoch, End: old.End, Epoch: old.Epoch,
	}
	for _, id := range old.VoterIDs() {
		v := agreement.Voter{ID: id}
		if old.Voters != nil {
			for _, stored := range old.Voters.Voters {
				if stored.ID == id && stored.DirectoryID != records.ZeroUUID {
					v.Directory = stored.DirectoryID.String()
				}
			}
		}
		l.Voters = append(l.Voters, v)
	}
	return l
}

// logWithAddresses returns the log of a directory, with the addresses of its voters.
func logWithAddresses(old *migrate.Apache, img *image.Image, s config.Settings) agreement.Log {
	l, addresses := logOf(old), oldcontrollers.VoterAddresses(img, old.VoterIDs())
	for i := range l.Voters {
		v := &l.Voters[i]
		v.Address = addresses[v.ID]
		for _, listed := range s.Voters {
			if listed.NodeID == v.ID && (old.Voters == nil || v.Address == "") {
				v.Address = listed.Addr
			}
		}
	}
	return l
}

// Unrelated reports whether two directories name their voters, and share none.
func Unrelated(a, b *migrate.Apache) bool {
	x, y := logOf(a), logOf(b)
	return len(x.Voters) > 0 && len(y.Voters) > 0 && !agreement.Related(x, y)
}

// GiveBack lets Apache's controller start on a sealed directory again. It refuses if a take-over has
// come too far for that.
func GiveBack(dir string) error {
	return migrate.UnsealIf(dir, func() error {
		n, id, err := readNote(dir)
		if err != nil || id == nil || !datadir.Exists(dir, migrate.TakeOverNote) {
			return err
		}
		hatch := "Only if no YAKt node has ever served this cluster, and none will start again, delete " +
			notePath(dir) + " and repeat this command"
		switch n.KeepsSeal(id.Node) {
		case agreement.Left:
			return fmt.Errorf("YAKt has taken over the log of %s; start the node with --take-over, and go back with "+
				"`yakt migrate out --server HOST:PORT`. %s", dir, hatch)
		case agreement.Bound:
			return fmt.Errorf("this node has agreed that node %d continues the log; start it with --take-over again. "+
				"It then joins that node, or withdraws its vote once Apache's controllers have a leader again. %s",
				n.Vote.Node, hatch)
		}
		return nil
	}, migrate.TakeOverNote)
}
