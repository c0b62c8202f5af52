package offline

// This file reads raft's entries, and finds out which of them make up Kafka's metadata log. records.Sequence decides
// that as on a running node. A batch "counts" if it is at the offset and in the term for which its leader planned it.
// The batches of a metadata transaction (KIP-868) are "held back", and count only if the log has the transaction's end.

import (
	"errors"
	"fmt"
	"iter"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// An EntryKind is the purpose of a raft entry.
type EntryKind string

// The kinds of entries. Only batches have offsets.
const (
	// KindBatch is an entry with a Kafka record batch.
	KindBatch EntryKind = "batch"
	// KindNoop is the empty entry with which a leader begins its term, or one that stands for a snapshot.
	KindNoop EntryKind = "no-op"
	// KindBarrier is an empty entry with which a leader has waited until all earlier ones were applied.
	KindBarrier EntryKind = "barrier"
	// KindConfiguration is an entry that sets the members of the quorum.
	KindConfiguration EntryKind = "configuration"
)

// An Entry is one entry of the raft log.
type Entry struct {
	Index uint64
	Term  int32
	Kind  EntryKind
	// Offset is the end of the metadata log before this entry.
	Offset int64
	// Batch is the batch in an entry of KindBatch. It is valid until the next entry.
	Batch records.Batch
	// Dropped is the reason why that batch does not count. It is nil if it does.
	Dropped error
	// Members has the members in an entry of KindConfiguration.
	Members []Member
}

// Counts reports whether the entry is a batch of the metadata log.
func (e Entry) Counts() bool { return e.Kind == KindBatch && e.Dropped == nil }

// ErrIncomplete means that a batch does not count because its metadata transaction has no end.
var ErrIncomplete = fmt.Errorf("%w: its metadata transaction has no end", records.ErrNotNext)

// Entries yields all entries in order. An error ends the sequence.
func (d *Directory) Entries() iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		errStopped := errors.New("the caller has stopped")
		err := d.scan(func(entry Entry, _ int) error {
			if !yield(entry, nil) {
				return errStopped
			}
			return nil
		})

		if err != nil && !errors.Is(err, errStopped) {
			yield(Entry{}, err)
		}
	}
}

// Batches yields the batches of the metadata log. An error ends the sequence.
func (d *Directory) Batches() iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		for entry, err := range d.Entries() {
			if err == nil && !entry.Counts() {
				continue
			}
			if !yield(entry.Batch, err) {
				return
			}
		}
	}
}

// scan calls visit with each entry after the snapshot that the log continues. released is the number of batches that
// count from that entry on: its own and those that were held back for it, or 0.
func (d *Directory) scan(visit func(entry Entry, released int) error) error {
	// The database may still have entries that the snapshot includes.
	firstStored, _ := d.store.FirstIndex()
	first := max(firstStored, d.base.Row.Index+1)
	last, _ := d.store.LastIndex()

	sequence := records.Sequence{End: d.base.ID.EndOffset, Epoch: d.base.ID.Epoch}
	return d.store.Scan(first, last, func(index, term uint64, kind raft.LogType, data []byte) error {
		entry := Entry{Index: index, Term: int32(term), Offset: sequence.End}
		released := 0

		switch kind {
		case raft.LogCommand:
			entry.Kind = KindBatch
			entry.Batch, released, entry.Dropped = sequence.NextIn(data, entry.Term)
			if entry.Dropped == nil {
				// The sequence's end does not include the batches before this one that it holds back.
				entry.Offset = entry.Batch.BaseOffset()
			}
			if d.incomplete[index] {
				entry.Dropped = ErrIncomplete
			}
		case raft.LogConfiguration:
			entry.Kind = KindConfiguration
			entry.Members = membersOf(raft.DecodeConfiguration(data))
		case raft.LogBarrier:
			entry.Kind = KindBarrier
		case raft.LogNoop:
			entry.Kind = KindNoop
		default:
			return fmt.Errorf("raftlog: entry %d has type %d; this program does not write such entries. "+
				"Use the release of YAKt that wrote this log", index, kind)
		}

		return visit(entry, released)
	})
}

// summarizeLog fills in the fields of the Directory that describe its log. It reads the log twice, because only later
// entries show whether the batch of a transaction counts.
func (d *Directory) summarizeLog() error {
	incomplete, err := d.findIncomplete()
	if err != nil {
		return err
	}
	d.incomplete = incomplete

	d.logEnd = records.Sequence{End: d.base.ID.EndOffset, Epoch: d.base.ID.Epoch}
	d.lastTerm = int32(d.base.Row.Term)
	d.members = membersOf(d.base.Row.Configuration)
	return d.scan(func(entry Entry, _ int) error {
		d.addToSummary(entry)
		return nil
	})
}

// addToSummary brings those fields up to the next entry.
func (d *Directory) addToSummary(entry Entry) {
	d.lastTerm = entry.Term

	switch {
	case entry.Kind == KindConfiguration:
		d.members = entry.Members
	case entry.Counts():
		d.logEnd = records.Sequence{End: entry.Batch.EndOffset(), Epoch: entry.Term}
		if entry.Batch.LeaderChange() != nil {
			d.epochStart = entry.Batch.BaseOffset()
		}
	case errors.Is(entry.Dropped, records.ErrRollback):
		// The entry that hands the log back to Apache's controllers never counts, but it was not written in vain.
		d.rollback = records.ParseRollback(entry.Batch)
	case entry.Kind == KindBatch:
		d.dropped++
	}
}

// findIncomplete returns the indexes of the batches that were held back for the end of a transaction, and never
// counted. It runs before Directory.incomplete is set, so each such batch seems to count at first.
func (d *Directory) findIncomplete() (map[uint64]bool, error) {
	incomplete := map[uint64]bool{}
	var held []uint64

	err := d.scan(func(entry Entry, released int) error {
		if !entry.Counts() {
			return nil
		}

		// Each batch is incomplete until the sequence releases it. Outside a transaction that is at once.
		incomplete[entry.Index] = true
		var complete []uint64
		held, complete = records.Hold(held, entry.Index, released)
		for _, index := range complete {
			delete(incomplete, index)
		}
		return nil
	})
	return incomplete, err
}
