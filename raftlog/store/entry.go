package store

// This file encodes one entry of raft's log as a row of the Pebble database. Integers are big-endian. The key is the
// byte keyEntry and the index as uint64, so the rows are in the order of the log. The value is:
//
//	0        4  5      6          10      18        26       26+d     26+d+x
//	├ CRC-32C┼ v┼ type ┼ ext. len ┼ term  ┼ time    ┼ data…  ┼ ext.…  ┤
//	  uint32  u8  u8     uint32 x   uint64  int64 ns
//
// v is the version of this format. The type, term, time, data and extensions are the fields of raft.Log. The data of
// a command is exactly one record batch in one piece. A Fetch copies it from here and never decodes it.

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

const (
	// entryVersion is the only version of the format.
	entryVersion = 1
	// entryKeyLen is the size of the key of an entry: the byte keyEntry and the index.
	entryKeyLen = 9
	// entryHeaderLen is the size of the fields before the data.
	entryHeaderLen = 26
)

// These are the positions of the fields in the value of an entry, which begins with the checksum.
const (
	entryAtVersion       = 4
	entryAtType          = 5
	entryAtExtensionsLen = 6
	entryAtTerm          = 10
	entryAtTime          = 18
)

// castagnoli is the table for CRC-32C.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// entryKey returns the key of the entry with an index.
func entryKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyEntry}, index)
}

// entryIndex returns the index in the key of an entry.
func entryIndex(key []byte) uint64 { return binary.BigEndian.Uint64(key[1:]) }

// setEntry adds an entry to a write. It encodes the entry directly into the batch's memory, which saves a copy.
func setEntry(batch *pebble.Batch, entry *raft.Log) {
	extensionsStart := entryHeaderLen + len(entry.Data)
	row := batch.SetDeferred(entryKeyLen, extensionsStart+len(entry.Extensions))

	row.Key[0] = keyEntry
	binary.BigEndian.PutUint64(row.Key[1:], entry.Index)

	// An entry without a time stores 0.
	appendedAt := int64(0)
	if !entry.AppendedAt.IsZero() {
		appendedAt = entry.AppendedAt.UnixNano()
	}

	value := row.Value
	value[entryAtVersion] = entryVersion
	value[entryAtType] = byte(entry.Type)
	binary.BigEndian.PutUint32(value[entryAtExtensionsLen:], uint32(len(entry.Extensions)))
	binary.BigEndian.PutUint64(value[entryAtTerm:], entry.Term)
	binary.BigEndian.PutUint64(value[entryAtTime:], uint64(appendedAt))
	copy(value[entryHeaderLen:], entry.Data)
	copy(value[extensionsStart:], entry.Extensions)

	binary.BigEndian.PutUint32(value, entryChecksum(row.Key, value))
	must(row.Finish())
}

// entryChecksum returns the checksum of an entry. It covers the eight bytes of the index in the key, and the value
// after the checksum itself. So it also detects an intact entry under a wrong index.
func entryChecksum(key, value []byte) uint32 {
	ofIndex := crc32.Checksum(key[1:], castagnoli)
	return crc32.Update(ofIndex, castagnoli, value[entryAtVersion:])
}

// entryData checks the value of an entry and returns its data. The result is a part of value, and no copy.
func entryData(key, value []byte) ([]byte, error) {
	index := entryIndex(key)
	if len(value) < entryHeaderLen {
		return nil, fmt.Errorf("raftlog: entry %d is damaged: it is truncated to %d bytes", index, len(value))
	}

	computed := entryChecksum(key, value)
	stored := binary.BigEndian.Uint32(value)
	if computed != stored {
		return nil, fmt.Errorf("raftlog: entry %d is damaged: its checksum is %08x instead of %08x",
			index, computed, stored)
	}
	if value[entryAtVersion] != entryVersion {
		return nil, fmt.Errorf("raftlog: entry %d has format version %d; this program reads version %d. "+
			"Use the release of YAKt that wrote this log",
			index, value[entryAtVersion], entryVersion)
	}

	extensionsLen := int(binary.BigEndian.Uint32(value[entryAtExtensionsLen:]))
	if extensionsLen > len(value)-entryHeaderLen {
		return nil, fmt.Errorf("raftlog: entry %d is damaged: extensions of %d bytes in a value of %d",
			index, extensionsLen, len(value))
	}
	return value[entryHeaderLen : len(value)-extensionsLen], nil
}

// entryTerm returns the term in a value that entryData has accepted.
func entryTerm(value []byte) uint64 { return binary.BigEndian.Uint64(value[entryAtTerm:]) }

// entryType returns the type in a value that entryData has accepted.
func entryType(value []byte) raft.LogType { return raft.LogType(value[entryAtType]) }

// decodeEntry checks the value of an entry and copies it into entry, which then shares no memory with Pebble.
func decodeEntry(key, value []byte, entry *raft.Log) error {
	data, err := entryData(key, value)
	if err != nil {
		return err
	}
	*entry = raft.Log{Index: entryIndex(key), Term: entryTerm(value), Type: entryType(value)}

	// The data and the extensions share one allocation. The capacity of the data is limited, so that an append to it
	// cannot overwrite the extensions.
	body := append([]byte(nil), value[entryHeaderLen:]...)
	entry.Data = body[:len(data):len(data)]
	if len(body) > len(data) {
		entry.Extensions = body[len(data):]
	}

	appendedAt := int64(binary.BigEndian.Uint64(value[entryAtTime:]))
	if appendedAt != 0 {
		entry.AppendedAt = time.Unix(0, appendedAt)
	}
	return nil
}
