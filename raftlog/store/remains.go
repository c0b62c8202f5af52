package store

// This file reads what is left of a database that no longer opens. It takes the rows straight from each table and
// write-ahead log, so it needs no manifest, and no file needs another. It ignores deletions: a compacted entry is still
// true, and a truncated one is at worst a change that was never committed.

import (
	"bytes"
	"errors"
	"iter"
	"maps"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/records"
)

// Remains is what can still be read of the log in a data directory.
type Remains struct {
	// Cluster is the cluster id. It is empty if neither the database nor MetaFile has one.
	Cluster string
	// rows has the newest version of each row, by its key.
	rows map[string]rowVersion
}

// rowVersion is one value of a row. Of two versions, the one with the higher sequence number is newer.
type rowVersion struct {
	sequence pebble.SeqNum
	value    []byte
}

// ReadRemains reads each file of the database in a data directory into memory, up to its first damage. It takes no lock
// and changes nothing. A file that the system refuses to read is an error, because it may be intact.
func ReadRemains(dir string) (*Remains, error) { return readRemains(vfs.Default, dir) }

func readRemains(fs vfs.FS, dir string) (*Remains, error) {
	if err := CheckSealed(fs, dir); err != nil {
		return nil, err
	}

	databaseDir := fs.PathJoin(dir, DatabaseDir)
	names, err := fs.List(databaseDir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}

	r := &Remains{rows: map[string]rowVersion{}}
	for _, name := range names {
		if !isPebbleDataFile(name) {
			continue
		}
		data, err := readWholeFile(fs, fs.PathJoin(databaseDir, name))
		if err != nil {
			return nil, err
		}

		if number, isWAL := parseFileName(name, "", walSuffix); isWAL {
			for write := range intactWrites(data, number) {
				r.addWrite(write)
			}
		} else {
			r.addTable(data)
		}
	}

	// The database comes first, because MetaFile may have been written anew.
	id, err := parseIdentity(databaseDir, string(r.rows[string(keyIdentity)].value))
	if err != nil {
		id, _ = ReadIdentity(fs, dir)
	}
	r.Cluster = id.Cluster
	return r, nil
}

// addTable adds the rows of a table.
func (r *Remains) addTable(data []byte) {
	table, err := sstable.NewMemReader(data, pebble.DefaultOptions().MakeReaderOptions())
	if err != nil {
		return
	}
	defer table.Close()

	rows, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return
	}
	defer rows.Close()

	for row := rows.First(); row != nil; row = rows.Next() {
		value, _, err := row.Value(nil)
		if err != nil {
			return
		}
		r.add(row.K, value)
	}
}

// addWrite adds the rows of an encoded Pebble batch.
func (r *Remains) addWrite(write []byte) {
	header, ok := batchrepr.ReadHeader(write)
	if !ok {
		return
	}

	rows, _ := readRows(write)
	for i, row := range rows {
		sequence := header.SeqNum + pebble.SeqNum(i)
		r.add(pebble.MakeInternalKey(row.key, sequence, row.kind), row.value)
	}
}

// add keeps a copy of a value, unless its row has a newer one.
func (r *Remains) add(key pebble.InternalKey, value []byte) {
	setsValue := key.Kind() == pebble.InternalKeyKindSet || key.Kind() == pebble.InternalKeyKindSetWithDelete
	if setsValue && key.SeqNum() >= r.rows[string(key.UserKey)].sequence {
		r.rows[string(key.UserKey)] = rowVersion{sequence: key.SeqNum(), value: bytes.Clone(value)}
	}
}

// entries yields the intact entries, by their indexes. There may be gaps.
func (r *Remains) entries() iter.Seq[raft.Log] {
	return func(yield func(raft.Log) bool) {
		for _, key := range slices.Sorted(maps.Keys(r.rows)) {
			var entry raft.Log
			isEntry := len(key) == entryKeyLen && key[0] == keyEntry
			if !isEntry || decodeEntry([]byte(key), r.rows[key].value, &entry) != nil {
				continue
			}
			if !yield(entry) {
				return
			}
		}
	}
}

// BatchesAfter yields the batches that continue a snapshot, or the empty state for the zero id, up to the first lost
// entry. The last of them may never have been committed. It yields no error.
func (r *Remains) BatchesAfter(base records.SnapshotID) iter.Seq2[records.Batch, error] {
	sequence := records.Sequence{End: base.EndOffset, Epoch: base.Epoch}
	var batches, held []records.Batch
	var previous raft.Log

	for entry := range r.entries() {
		// Behind a gap, an offset could fit by chance. An entry with a lower term has been truncated.
		follows := entry.Index == previous.Index+1 && entry.Term >= previous.Term
		if !follows && len(batches) > 0 {
			break
		}
		previous = entry
		if entry.Type != raft.LogCommand {
			continue
		}

		batch, count, err := sequence.NextIn(entry.Data, int32(entry.Term))
		if err != nil {
			continue // The snapshot has this batch, or every node has dropped it.
		}
		var counting []records.Batch
		held, counting = records.Hold(held, batch, count)
		batches = append(batches, counting...)
	}

	return func(yield func(records.Batch, error) bool) {
		for _, batch := range batches {
			if !yield(batch, nil) {
				return
			}
		}
	}
}

// Furthest returns the end of the last intact batch, even one behind a gap. It is zero if there is none.
func (r *Remains) Furthest() (end records.SnapshotID) {
	for entry := range r.entries() {
		batch, _, err := records.ParseBatch(entry.Data)
		if entry.Type == raft.LogCommand && err == nil && batch.LeaderEpoch() >= end.Epoch {
			end = records.SnapshotID{EndOffset: batch.EndOffset(), Epoch: batch.LeaderEpoch()}
		}
	}
	return end
}
