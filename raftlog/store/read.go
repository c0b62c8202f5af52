package store

import (
	"cmp"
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
		return raft.ErrLogNotFound // raft's goroutine for metrics may outlive the store
	}
	return s.exitOnError(err)
}

// Entry copies the entry at index into l. It returns raft.ErrLogNotFound if there is none.
func (s *Store) Entry(index uint64, l *raft.Log) error {
	done, err := s.keepOpen()
	if err != nil {
		return err
	}
	defer done()
	key := entryKey(index)
	value, closer, err := s.db.Get(key)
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
// has more than maxBytes, but an empty out always gets the first entry. The indexes are ascending.
// If an entry does not exist, the error is raft.ErrLogNotFound.
func (s *Store) Read(out []byte, indexes []uint64, maxBytes int) (_ []byte, taken int, err error) {
	done, err := s.keepOpen()
	if err != nil {
		return out, 0, err
	}
	defer done()
	if len(indexes) == 1 {
		// Most reads want one batch at the end of the log. An iterator would cost more than this
		// lookup.
		out, taken, err = s.readOne(out, indexes[0], maxBytes)
	} else {
		out, taken, err = s.readMany(out, indexes, maxBytes)
	}
	if err != nil && err != raft.ErrLogNotFound {
		return out, taken, s.fail(err)
	}
	return out, taken, err
}

func (s *Store) readOne(out []byte, index uint64, maxBytes int) (_ []byte, taken int, err error) {
	key := entryKey(index)
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return out, 0, raft.ErrLogNotFound
	}
	if err != nil {
		return out, 0, fmt.Errorf("raftlog: read entry %d: %w", index, err)
	}
	defer closer.Close()
	data, err := entryData(key, value)
	if err != nil || !fits(out, data, maxBytes) {
		return out, 0, err
	}
	return append(out, data...), 1, nil
}

func (s *Store) readMany(out []byte, indexes []uint64, maxBytes int) (_ []byte, taken int, err error) {
	it, err := s.iterator(indexes[0], indexes[len(indexes)-1])
	if err != nil {
		return out, 0, err
	}
	defer it.Close()
	it.First()
	for _, index := range indexes {
		for it.Valid() && entryIndex(it.Key()) < index {
			it.Next()
		}
		if !it.Valid() || entryIndex(it.Key()) != index {
			return out, taken, cmp.Or(it.Error(), raft.ErrLogNotFound)
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return out, taken, fmt.Errorf("raftlog: read entry %d: %w", index, err)
		}
		data, err := entryData(it.Key(), value)
		if err != nil || !fits(out, data, maxBytes) {
			return out, taken, err
		}
		out = append(out, data...)
		taken++
	}
	return out, taken, nil
}

func fits(out, data []byte, maxBytes int) bool {
	return len(out) == 0 || len(out)+len(data) <= maxBytes
}

// iterator returns an iterator over the entries from first to last.
func (s *Store) iterator(first, last uint64) (*pebble.Iterator, error) {
	return s.db.NewIter(&pebble.IterOptions{LowerBound: entryKey(first), UpperBound: entryKey(last + 1)})
}

// Scan calls f with each entry from first to last. It returns an error at the first entry that is
// damaged or missing. The caller keeps the store open.
func (s *Store) Scan(first, last uint64, f func(index, term uint64, kind raft.LogType, data []byte) error) error {
	if first > last || last == 0 {
		return nil
	}
	it, err := s.iterator(first, last)
	if err != nil {
		return err
	}
	err = errors.Join(scan(it, first, last, f), it.Close())
	if err != nil {
		return firstLine(err)
	}
	return nil
}

func scan(it *pebble.Iterator, first, last uint64, f func(uint64, uint64, raft.LogType, []byte) error) error {
	next := first
	for it.First(); it.Valid() && entryIndex(it.Key()) == next; it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		data, err := entryData(it.Key(), value)
		if err != nil {
			return err
		}
		if err := f(next, entryTerm(value), entryType(value), data); err != nil {
			return err
		}
		next++
	}
	if err := it.Error(); err != nil {
		return err
	}
	if next <= last {
		return fmt.Errorf("entry %d is missing", next)
	}
	return nil
}
