package store

// This file reads entries of raft's log from the database, and checks the checksum of each. There are three ways:
//
//   - GetLog and Entry decode one whole entry, unless recent.go has it.
//   - Read copies only the data of entries, which are Kafka's record batches, for the response to a Fetch.
//   - Scan visits a range of entries without a copy, as for the check at start.
//
// The first two fail the store if an entry is damaged or the disk cannot be read. Scan leaves that to its caller.

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// GetLog implements raft.LogStore. Only raft may call it, because a failure ends the goroutine.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	err := s.Entry(index, l)
	switch err {
	case nil, raft.ErrLogNotFound:
		return err
	case ErrClosed:
		// raft's goroutine for metrics may outlive the store. It gets an answer that raft expects.
		return raft.ErrLogNotFound
	}
	return s.exitOnError(err)
}

// Entry sets l to the entry at index, whose data the caller must not change. It returns raft.ErrLogNotFound if there is none.
// Any goroutine may call it.
func (s *Store) Entry(index uint64, l *raft.Log) error {
	release, err := s.keepOpen()
	if err != nil {
		return err
	}
	defer release()

	if entry, found := s.recent.get(index); found {
		*l = entry
		return nil
	}

	key := entryKey(index)
	value, closer, err := database(s).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return raft.ErrLogNotFound
	}
	if err != nil {
		return s.fail(fmt.Errorf("raftlog: read entry %d: %w", index, err))
	}
	defer closer.Close()

	if err := decodeEntry(key, value, l); err != nil {
		return s.fail(err)
	}
	return nil
}

// Read appends the data of entries to out, and returns how many it appended. It stops before out
// has more than maxBytes, but an empty out always gets the first entry. The indexes are ascending, and there is at
// least one. If an entry does not exist, the error is raft.ErrLogNotFound.
func (s *Store) Read(out []byte, indexes []uint64, maxBytes int) (_ []byte, taken int, err error) {
	release, err := s.keepOpen()
	if err != nil {
		return out, 0, err
	}
	defer release()

	if len(indexes) == 1 {
		// Most reads want one batch at the end of the log. An iterator would cost more than this
		// lookup.
		out, taken, err = s.readOne(out, indexes[0], maxBytes)
	} else {
		out, taken, err = s.readMany(out, indexes, maxBytes)
	}

	// A missing entry is no failure, because a compaction may just have deleted it.
	if err != nil && err != raft.ErrLogNotFound {
		return out, taken, s.fail(err)
	}
	return out, taken, err
}

// readOne is Read for one entry, which it looks up by its key.
func (s *Store) readOne(out []byte, index uint64, maxBytes int) (_ []byte, taken int, err error) {
	key := entryKey(index)
	value, closer, err := database(s).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return out, 0, raft.ErrLogNotFound
	}
	if err != nil {
		return out, 0, fmt.Errorf("raftlog: read entry %d: %w", index, err)
	}
	defer closer.Close()

	data, err := entryData(key, value)
	if err != nil {
		return out, 0, err
	}
	if !fits(out, data, maxBytes) {
		return out, 0, nil
	}
	return append(out, data...), 1, nil
}

// readMany is Read for several entries, which it finds with one iterator.
func (s *Store) readMany(out []byte, indexes []uint64, maxBytes int) (_ []byte, taken int, err error) {
	it, err := iterateEntries(s, indexes[0], indexes[len(indexes)-1])
	if err != nil {
		return out, 0, err
	}
	defer it.Close()

	it.First()
	for _, index := range indexes {
		if err := advanceTo(it, index); err != nil {
			return out, taken, err
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return out, taken, fmt.Errorf("raftlog: read entry %d: %w", index, err)
		}
		data, err := entryData(it.Key(), value)
		if err != nil {
			return out, taken, err
		}

		if !fits(out, data, maxBytes) {
			return out, taken, nil
		}
		out = append(out, data...)
		taken++
	}
	return out, taken, nil
}

// advanceTo moves an iterator forward to the entry with an index. It returns raft.ErrLogNotFound if there is none.
func advanceTo(it *pebble.Iterator, index uint64) error {
	for it.Valid() && entryIndex(it.Key()) < index {
		it.Next()
	}
	if it.Valid() && entryIndex(it.Key()) == index {
		return nil
	}

	// An iterator also ends if it cannot read. That must not look like a missing entry.
	if err := it.Error(); err != nil {
		return err
	}
	return raft.ErrLogNotFound
}

// fits reports whether Read may append data to out. An empty out takes data of any size, so that a reader can get past
// an entry that exceeds its limit.
func fits(out, data []byte, maxBytes int) bool {
	return len(out) == 0 || len(out)+len(data) <= maxBytes
}

// iterateEntries returns an iterator over the entries from first to last, including both.
func iterateEntries(s *Store, first, last uint64) (*pebble.Iterator, error) {
	return database(s).NewIter(&pebble.IterOptions{LowerBound: entryKey(first), UpperBound: entryKey(last + 1)})
}

// Scan calls f with each entry from first to last. data is only valid during the call. Scan returns an error at the
// first entry that is damaged or missing, or for which f returns one. The caller keeps the store open.
func (s *Store) Scan(first, last uint64, f func(index, term uint64, kind raft.LogType, data []byte) error) error {
	// An empty log has 0 as its first and last index.
	if first > last || last == 0 {
		return nil
	}

	it, err := iterateEntries(s, first, last)
	if err != nil {
		return err
	}
	scanErr := scan(it, first, last, f)
	if err := errors.Join(scanErr, it.Close()); err != nil {
		return firstLine(err)
	}
	return nil
}

// ScanIfOpen is Scan for a caller that cannot keep the store open. It returns ErrClosed if it comes too late.
func (s *Store) ScanIfOpen(first, last uint64, f func(index, term uint64, kind raft.LogType, data []byte) error) error {
	release, err := s.keepOpen()
	if err != nil {
		return err
	}
	defer release()
	return s.Scan(first, last, f)
}

// scan is Scan with an iterator over exactly that range, which the caller closes.
func scan(
	it *pebble.Iterator, first, last uint64, visit func(index, term uint64, kind raft.LogType, data []byte) error,
) error {
	expected := first
	for it.First(); it.Valid(); it.Next() {
		if entryIndex(it.Key()) != expected {
			break // The check after the loop reports the gap.
		}

		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		data, err := entryData(it.Key(), value)
		if err != nil {
			return err
		}
		if err := visit(expected, entryTerm(value), entryType(value), data); err != nil {
			return err
		}
		expected++
	}

	if err := it.Error(); err != nil {
		return err
	}
	if expected <= last {
		return fmt.Errorf("entry %d is missing", expected)
	}
	return nil
}
