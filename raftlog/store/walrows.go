package store

// This file reads the rows of a write in a write-ahead log, which is an encoded Pebble batch. If a block of the log is
// missing or repeated, chunks with intact checksums can add up to a write that ends in the middle of a row. Pebble's
// reader panics on some of those.

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// walRow is one change in a write.
type walRow struct {
	kind       pebble.InternalKeyKind
	key, value []byte
}

// readRows returns the rows of a write up to the first malformed one, and whether it has read them all.
func readRows(write []byte) (rows []walRow, complete bool) {
	// The reader follows a cut length beyond the end of the write before it panics. That memory must be the write's own.
	write = slices.Grow(write, binary.MaxVarintLen32)
	reader := batchrepr.Read(write)
	err := CatchPanic(func() error {
		for {
			kind, key, value, found, err := reader.Next()
			if !found {
				return err
			}
			rows = append(rows, walRow{kind: kind, key: key, value: value})
		}
	})
	return rows, err == nil
}

// checkRows returns an error if a write-ahead log, which Pebble is about to replay, has a malformed write.
func checkRows(fs vfs.FS, dir string, number fileNumber) error {
	path := fs.PathJoin(dir, number.name(walSuffix))
	data, err := readWholeFile(fs, path)
	if err != nil {
		return err
	}

	for write := range intactWrites(data, number) {
		if _, complete := readRows(write); !complete {
			return fmt.Errorf("raftlog: %s is damaged: it has a malformed write. %s", path, AdviceOnDamage())
		}
	}
	return nil
}
