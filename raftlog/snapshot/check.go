package snapshot

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"syscall"

	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

// CheckLog reads the whole log of a data directory. It returns an error if the log is damaged or
// does not continue a snapshot. docs/formats.md lists the damage that it cannot detect. CheckLog
// also returns the last KRaftVoters record, committed or not, or nil if there is none.
func CheckLog(dir string, log *store.Store, snapshots *Store) (*records.KRaftVoters, error) {
	first, _ := log.FirstIndex()
	last, _ := log.LastIndex()
	newest, ok := snapshots.Newest()
	if ok && (newest.Row.Index < first || newest.Row.Index > last) {
		return nil, fmt.Errorf("raftlog: the log in %s is damaged: "+
			"it has entries %d to %d, but snapshot %s ends at %d. %s", dir,
			first, last, newest.ID.FileName(), newest.Row.Index, store.DamageAdvice)
	}
	base, ok := snapshots.Base(math.MaxUint64)
	if !ok {
		return nil, fmt.Errorf("raftlog: the log in %s begins at entry %d, "+
			"and no good snapshot has the entries before. If the files of %s are elsewhere, put them back. "+
			"If not: %s", dir, first, store.MetadataDir, store.DamageAdvice)
	}
	voters, err := snapshots.voters(base)
	if err != nil {
		return nil, err
	}
	sequence := records.Sequence{End: base.ID.EndOffset, Epoch: base.ID.Epoch}
	err = log.Scan(first, last, func(index, term uint64, kind raft.LogType, data []byte) error {
		if index <= base.Row.Index || kind != raft.LogCommand {
			return nil
		}
		b, _, err := sequence.NextBytes(data, int32(term))
		if errors.Is(err, records.ErrNotNext) {
			return nil // a batch may be intact and not count
		}
		if err != nil {
			return fmt.Errorf("entry %d is damaged: %w", index, err)
		}
		if v := b.KRaftVoters(); v != nil {
			voters = v
		}
		return nil
	})
	if errors.As(err, new(syscall.Errno)) && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("raftlog: read the log in %s: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("raftlog: the log in %s is damaged at offset %d: %w. %s",
			dir, sequence.End, err, store.DamageAdvice)
	}
	return voters, nil
}

// voters returns the KRaftVoters record of a snapshot, or nil.
func (s *Store) voters(of Snapshot) (*records.KRaftVoters, error) {
	if of.ID.EndOffset == 0 {
		return nil, nil
	}
	file, err := s.OpenFile(of.ID)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	checkpoint, err := records.ReadCheckpoint(io.NewSectionReader(file, 0, file.Size()))
	if err != nil {
		return nil, fmt.Errorf("raftlog: read snapshot %s: %w", of.ID.FileName(), err)
	}
	return checkpoint.Voters, nil
}
