package raftlog

// This file reads the batches that this node has stored, but not applied. raft applies nothing after a start until a
// leader says what is committed, and a follower may store an acknowledged change without ever hearing of its commit.
// Such batches can revoke a user or a permission
// (docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access).

import (
	"bytes"
	"sort"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// A StoredVersion identifies the stored entries, and how many of them are known to be committed. ReadStored has the
// same result while it stays equal.
type StoredVersion struct {
	last      entryID
	committed uint64
}

// StoredVersion returns the present version of the stored entries.
func (l *Log) StoredVersion() StoredVersion {
	lastIndex, _ := l.store.LastIndex() // It never fails.
	last, _ := l.idAt(lastIndex)
	return StoredVersion{last: last, committed: l.commitIndex()}
}

// ReadStored calls visit with each stored batch that continues the applied log after a position, up to the last entry.
// committed says that this node knows the batch to be committed. Any other batch may be committed too, or may be replaced by
// the next leader. ReadStored stops at the first error. It can also fail if a leader replaces entries meanwhile.
func (l *Log) ReadStored(after records.SnapshotID, visit func(batch records.Batch, committed bool) error) error {
	// The commit index is read before the entries, so that no entry passes for the committed one that has replaced it.
	commitIndex := l.commitIndex()
	lastIndex, _ := l.store.LastIndex()

	visitAll := func(batches []records.Batch, committed bool) error {
		for _, batch := range batches {
			if err := visit(batch, committed); err != nil {
				return err
			}
		}
		return nil
	}

	sequence := records.Sequence{End: after.EndOffset, Epoch: after.Epoch}
	var held []records.Batch
	visitEntry := func(index, term uint64, kind raft.LogType, data []byte) error {
		if kind != raft.LogCommand {
			return nil
		}
		batch, count, err := sequence.NextIn(bytes.Clone(data), int32(term))
		if err != nil {
			return nil // No node will count this batch.
		}

		// The batches of a metadata transaction are committed with the last of them.
		var counting []records.Batch
		held, counting = records.Hold(held, batch, count)
		return visitAll(counting, index <= commitIndex)
	}
	if err := l.store.ScanIfOpen(l.indexAt(after)+1, lastIndex, visitEntry); err != nil {
		return err
	}

	if !sequence.Holding() {
		return nil
	}
	return visitAll(held, false) // Other nodes may have the end of this transaction.
}

// indexAt returns the index of an entry after which the applied log ended at a position. It is 0 for the empty log.
func (l *Log) indexAt(position records.SnapshotID) uint64 {
	if kept, found := l.snapshots.WithID(position); found {
		return kept.Row.Index
	}
	return l.offsets.lastIndexBelow(position.EndOffset)
}

// lastIndexBelow returns the index of the last batch that begins below an offset, or 0 if there is none.
func (o *offsets) lastIndexBelow(offset int64) uint64 {
	o.mu.RLock()
	defer o.mu.RUnlock()

	firstLater := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].offset >= offset })
	if firstLater == 0 {
		return 0
	}
	return o.batches[firstLater-1].index
}

// SyncCommitted stores which entries this node knows to be committed, so that it still does after a crash. Otherwise that
// happens only with the next append.
func (l *Log) SyncCommitted() error { return l.store.SyncCommitted() }
