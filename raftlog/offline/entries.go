package offline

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
	KindBatch         EntryKind = "batch"
	KindNoop          EntryKind = "no-op"
	KindBarrier       EntryKind = "barrier"
	KindConfiguration EntryKind = "configuration"
)

// An Entry is one entry of the raft log.
type Entry struct {
	Index   uint64
	Term    int32
	Kind    EntryKind
	Offset  int64         // the end of the metadata log before this entry
	Batch   records.Batch // of a KindBatch; valid until the next entry
	Dropped error         // the reason if the batch does not count
	Members []Member      // of a KindConfiguration
}

// Counts reports whether the entry is a batch of the metadata log.
func (e Entry) Counts() bool { return e.Kind == KindBatch && e.Dropped == nil }

// ErrIncomplete means that a batch does not count because its metadata transaction has no end.
var ErrIncomplete = fmt.Errorf("%w: its metadata transaction has no end", records.ErrNotNext)

// Entries yields all entries in order. An error ends the sequence.
func (d *Directory) Entries() iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		errStopped := errors.New("the caller has stopped")
		err := d.scan(func(e Entry, _ int) error {
			if !yield(e, nil) {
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
		for e, err := range d.Entries() {
			if (err != nil || e.Counts()) && !yield(e.Batch, err) {
				return
			}
		}
	}
}

// scan calls f with each entry after the base snapshot. Sequence.Next explains counts.
func (d *Directory) scan(f func(e Entry, counts int) error) error {
	sequence := records.Sequence{End: d.base.ID.EndOffset, Epoch: d.base.ID.Epoch}
	first, _ := d.store.FirstIndex()
	last, _ := d.store.LastIndex()
	first = max(first, d.base.Row.Index+1)
	return d.store.Scan(first, last, func(index, term uint64, kind raft.LogType, data []byte) error {
		e := Entry{Index: index, Term: int32(term), Offset: sequence.End}
		counts := 0
		switch kind {
		case raft.LogCommand:
			e.Kind = KindBatch
			e.Batch, counts, e.Dropped = sequence.NextBytes(data, e.Term)
			if e.Dropped == nil {
				e.Offset = e.Batch.BaseOffset() // the log does not end here yet if the batch is held back
			}
			if d.incomplete[index] {
				e.Dropped = ErrIncomplete
			}
		case raft.LogConfiguration:
			e.Kind = KindConfiguration
			e.Members = membersOf(raft.DecodeConfiguration(data))
		case raft.LogBarrier:
			e.Kind = KindBarrier
		case raft.LogNoop:
			e.Kind = KindNoop
		default:
			return fmt.Errorf("raftlog: entry %d has type %d; this program does not write such entries", index, kind)
		}
		return f(e, counts)
	})
}

// summarizeLog reads the log once to find incomplete transactions, and once more for the fields of d.
func (d *Directory) summarizeLog() error {
	if err := d.findIncomplete(); err != nil {
		return err
	}
	d.logEnd = records.Sequence{End: d.base.ID.EndOffset, Epoch: d.base.ID.Epoch}
	d.lastTerm = int32(d.base.Row.Term)
	d.members = membersOf(d.base.Row.Configuration)
	return d.scan(func(e Entry, _ int) error {
		d.lastTerm = e.Term
		switch {
		case e.Kind == KindConfiguration:
			d.members = e.Members
		case e.Counts():
			d.logEnd = records.Sequence{End: e.Batch.EndOffset(), Epoch: e.Term}
			if e.Batch.LeaderChange() != nil {
				d.epochStart = e.Batch.BaseOffset()
			}
		case errors.Is(e.Dropped, records.ErrHandBack):
			d.handBack = records.ParseHandBack(e.Batch)
		case e.Kind == KindBatch:
			d.dropped++
		}
		return nil
	})
}

// findIncomplete finds the batches that were held back for the end of a transaction, and never
// counted.
func (d *Directory) findIncomplete() error {
	incomplete := map[uint64]bool{}
	var held, counted []uint64
	err := d.scan(func(e Entry, counts int) error {
		if e.Counts() {
			incomplete[e.Index] = true // until it counts
			held, counted = records.Hold(held, e.Index, counts)
			for _, index := range counted {
				delete(incomplete, index)
			}
		}
		return nil
	})
	d.incomplete = incomplete
	return err
}
