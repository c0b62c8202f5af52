package store

// This file reads what Pebble does not export about its files: their numbers, and which write-ahead logs it still needs.
// pebbleFormat fixes both formats.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A fileNumber is the number in the name of one of Pebble's files. All kinds share one counter, so a higher number
// means a later file.
type fileNumber uint64

// These end the names of write-ahead logs and of tables.
const (
	walSuffix   = ".log"
	tableSuffix = ".sst"
)

// manifestMarkerPrefix begins the name of the empty file that says which manifest is the current one.
const manifestMarkerPrefix = "marker.manifest."

// name returns the name of the write-ahead log or table with this number.
func (n fileNumber) name(suffix string) string { return fmt.Sprintf("%06d%s", n, suffix) }

// parseFileName returns the number between a prefix and a suffix, or 0 and false for any other name.
func parseFileName(name, prefix, suffix string) (fileNumber, bool) {
	digits := strings.TrimSuffix(strings.TrimPrefix(name, prefix), suffix)
	number, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || name != prefix+fileNumber(number).name(suffix) {
		return 0, false
	}
	return fileNumber(number), true
}

// A manifest is a sequence of edits, each a list of tagged fields. These two fields are optional, and come first.
const (
	// tagComparer precedes a length and a name.
	tagComparer = 1
	// tagFirstUnflushedWAL precedes a file number.
	tagFirstUnflushedWAL = 2
)

// firstUnflushedWAL returns the number from which on Pebble replays write-ahead logs, by the manifest at a path. The
// tables have the writes of all earlier logs.
func firstUnflushedWAL(fs vfs.FS, path string) (fileNumber, error) {
	data, err := readWholeFile(fs, path)
	if err != nil {
		return 0, missingOr(err, path)
	}

	var first fileNumber
	edits := record.NewReader(bytes.NewReader(data), 0)
	for count := 0; ; count++ {
		var edit []byte
		reader, err := edits.Next()
		if err == nil {
			edit, err = io.ReadAll(reader)
		}

		// A manifest is synced before a marker names it. A later edit may be torn, and Pebble stops there too.
		if err != nil && count == 0 {
			return 0, &Damage{Path: path, Problem: fileEmptied}
		}
		if err != nil {
			return first, nil
		}
		first = max(first, firstUnflushedWALIn(edit))
	}
}

// firstUnflushedWALIn returns that field of an edit, or 0 if it has none.
func firstUnflushedWALIn(edit []byte) fileNumber {
	fields := bytes.NewBuffer(edit)
	next := func() uint64 {
		value, _ := binary.ReadUvarint(fields) // It is 0 at the end, which is no tag.
		return value
	}

	tag := next()
	if tag == tagComparer {
		nameLen := min(next(), uint64(len(edit)))
		fields.Next(int(nameLen))
		tag = next()
	}
	if tag != tagFirstUnflushedWAL {
		return 0
	}
	return fileNumber(next())
}
