package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
	"github.com/hashicorp/raft"

	"yakt/records"
)

// This file works around record.Reader.readAheadForCorruption in Pebble 2.1.7, which is the answer
// to cockroachdb/pebble#453. Once a release closes the gaps below, delete this file and its two
// calls in Store.open.
//
// After a crash, the last write in the newest write-ahead log may be incomplete. Pebble reads the
// log up to the first chunk that is not intact, and drops the rest. It reports damage only if a
// later chunk has a mark, which says that the file had been synced further. That leaves gaps:
//
//   - Pebble looks for marks only from the next block on, not in the block of the bad chunk.
//   - The marks count only a part of the synced data. Of a write that fills a block they count
//     nothing.
//   - The first log of a new or upgraded database has no marks.
//   - A log ends with a chunk that has the next log number. One flipped bit can create such a
//     chunk.
//
// So a flipped bit can silently remove acknowledged entries. checkWALTail adds a rule: the store
// begins no write before the previous one is synced. If a later write is intact, all bytes before
// it had been synced, and a bad chunk among them is damage. Only damage to the very last write
// still looks like an interrupted write.
//
// A log consists of blocks of 32 KiB. No chunk crosses their borders:
//
//	0       4      6    7         11              19
//	├ CRC   ┼ len  ┼kind┼ log no. ┼ mark          ┼ data…    kinds 9 to 12
//	├ CRC   ┼ len  ┼kind┼ log no. ┼ data…                    kinds 5 to 8
//
// The four kinds in a row are: a whole write, its first chunk, a middle one, and its last one.
// Integers are little-endian. The CRC covers everything from the kind on.
const (
	walBlockSize       = 32 << 10
	walHeaderLen       = 11
	walMarkedHeaderLen = 19
)

// checkWALTail returns an error if the newest write-ahead log is damaged before its last write.
func checkWALTail(fs vfs.FS, dir string) error {
	logs, err := wal.Scan(wal.Dir{FS: fs, Dirname: dir})
	if err != nil {
		return fmt.Errorf("raftlog: list the write-ahead logs: %w", err)
	}
	if len(logs) == 0 {
		return nil
	}
	newest := logs[len(logs)-1]
	_, path := newest.SegmentLocation(0)
	f, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	data, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("raftlog: read %s: %w", path, err)
	}
	at, offset, damaged := findDamage(data, uint32(newest.Num))
	if !damaged {
		return nil
	}
	where := "before the first offset"
	if offset >= 0 {
		where = fmt.Sprintf("after offset %d", offset)
	}
	return fmt.Errorf("raftlog: %s is damaged at byte %d, %s. %s", path, at, where, DamageAdvice)
}

// findDamage returns the position of the first bad chunk that a later write follows. offset is the
// last one of the metadata log before it, or -1.
func findDamage(data []byte, number uint32) (at int, offset int64, damaged bool) {
	offset = -1
	bad := -1
	var write []byte // the chunks of the current write
	for pos := 0; pos < len(data); {
		block := data[pos:min(len(data), pos-pos%walBlockSize+walBlockSize)] // the rest of it
		chunk, ok := readChunk(block, number)
		switch {
		case ok && bad < 0:
			if chunk.begins {
				write = write[:0]
			}
			write = append(write, chunk.data...)
			if chunk.ends {
				offset = max(offset, lastOffset(write))
			}
			pos += chunk.size
		case ok && chunk.begins:
			return bad, offset, true
		case len(block) < walMarkedHeaderLen && isZero(block): // too short for a chunk
			pos += len(block)
		default: // a damaged length hides where the next chunk begins, so try each byte
			if bad < 0 {
				bad = pos
			}
			pos++
		}
	}
	return 0, 0, false
}

type walChunk struct {
	begins, ends bool // of a write
	data         []byte
	size         int
}

// readChunk reads the chunk at the start of block. ok is false if it is not intact.
func readChunk(block []byte, number uint32) (c walChunk, ok bool) {
	if len(block) < walHeaderLen || binary.LittleEndian.Uint32(block[7:]) != number {
		return c, false
	}
	kind := block[6]
	header := walHeaderLen
	if kind >= 9 {
		header = walMarkedHeaderLen
	}
	c.size = header + int(binary.LittleEndian.Uint16(block[4:]))
	if kind < 5 || kind > 12 || c.size > len(block) {
		return c, false
	}
	sum := crc32.Checksum(block[6:c.size], castagnoli)
	if (sum>>15|sum<<17)+0xa282ead8 != binary.LittleEndian.Uint32(block) {
		return c, false
	}
	c.begins = kind%4 == 1 || kind%4 == 2
	c.ends = kind%4 == 1 || kind%4 == 0
	c.data = block[header:c.size]
	return c, true
}

func isZero(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }

// lastOffset returns the last offset of the metadata log in a write, or -1.
func lastOffset(write []byte) int64 {
	offset := int64(-1)
	if len(write) < batchrepr.HeaderLen {
		return offset
	}
	r := batchrepr.Read(write)
	for {
		_, key, value, more, err := r.Next()
		if err != nil || !more {
			return offset
		}
		if len(key) != 9 || key[0] != keyEntry {
			continue
		}
		data, err := entryData(key, value)
		if err != nil || entryType(value) != raft.LogCommand {
			continue
		}
		if b, _, err := records.ParseBatch(data); err == nil {
			offset = b.LastOffset()
		}
	}
}

// upgradeFormat opens and closes a database that is new or has an older format. Pebble creates the
// write-ahead log before it raises the format, so the first log would have no marks.
func (s *Store) upgradeFormat(dir string, opts *pebble.Options) error {
	desc, err := pebble.Peek(dir, opts.FS)
	if err != nil || desc.Exists && desc.FormatMajorVersion >= opts.FormatMajorVersion {
		return err
	}
	db, err := s.openDatabase(dir, opts)
	if err != nil {
		return err
	}
	return db.Close()
}
