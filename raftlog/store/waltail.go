package store

// This file works around record.Reader.readAheadForCorruption in Pebble 2.1.7, which is the answer
// to cockroachdb/pebble#453. Once a release closes the gaps below, delete checkWALTail and
// upgradeFormat.
//
// Pebble first appends each write to a write-ahead log (WAL), in one or more chunks with a checksum each.
// After a crash, the last write in the newest WAL may be incomplete. Pebble reads the
// log up to the first chunk that is not intact, and drops the rest. It reports damage only if a
// later chunk has a mark, which says that the file had been synced further. That leaves gaps:
//
//   - Pebble looks for marks only from the next block on, not in the block of the bad chunk.
//   - The marks count only a part of the synced data. Of a write that fills a block they count
//     nothing, and they may lag one write behind.
//   - The first log of a new or upgraded database has no marks.
//   - A log ends with a chunk that has the next log number. One flipped bit can create such a
//     chunk.
//
// So a flipped bit can silently remove acknowledged entries. checkWALTail adds a rule: the store
// begins no write before the previous one is synced. If a later write is intact, all bytes before
// it had been synced, and a bad chunk among them is damage. Only damage that reaches into the
// last write can still look like an interrupted write.
//
// A log consists of blocks of 32 KiB. No chunk crosses their borders:
//
//	0       4      6    7         11              19
//	├ CRC   ┼ len  ┼kind┼ log no. ┼ mark          ┼ data…    kinds 9 to 12
//	├ CRC   ┼ len  ┼kind┼ log no. ┼ data…                    kinds 5 to 8
//
// The four kinds in a row are: a whole write, its first chunk, a middle one, and its last one.
// Integers are little-endian. The CRC covers everything from the kind on.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"iter"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
	"github.com/hashicorp/raft"

	"yakt/records"
)

const (
	// walBlockSize is the size of a block of the WAL.
	walBlockSize = 32 << 10
	// walHeaderLen is the size of the header of a chunk without a mark.
	walHeaderLen = 11
	// walMarkedHeaderLen is the size of the header of a chunk with a mark.
	walMarkedHeaderLen = 19
)

// These are the positions of the fields in the header of a chunk, which begins with the checksum.
const (
	chunkAtLength    = 4
	chunkAtKind      = 6
	chunkAtLogNumber = 7
)

// These are the kinds of chunks. A kind says which part of a write the chunk has, and whether it has a mark.
const (
	chunkWhole  = 5
	chunkFirst  = 6
	chunkMiddle = 7
	chunkLast   = 8

	markedChunkWhole  = 9
	markedChunkFirst  = 10
	markedChunkMiddle = 11
	markedChunkLast   = 12
)

// chunkChecksumDelta is the constant that Pebble adds to a rotated CRC-32C before it stores it.
const chunkChecksumDelta = 0xa282ead8

// noOffset stands for the offset in Kafka's metadata log where no record has been found.
const noOffset = -1

// checkWALTail returns an error if the newest write-ahead log is damaged before its last write, or has a malformed one.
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
	data, err := readWholeFile(fs, path)
	if err != nil {
		return err
	}

	position, lastIntactOffset, damaged := findDamage(data, uint32(newest.Num))
	if !damaged {
		return checkRows(fs, dir, fileNumber(newest.Num))
	}
	where := "before the first offset"
	if lastIntactOffset >= 0 {
		where = fmt.Sprintf("after offset %d", lastIntactOffset)
	}
	return fmt.Errorf("raftlog: %s is damaged at byte %d, %s. %s", path, position, where, AdviceOnDamage())
}

// findDamage reports whether the WAL with this number has a bad chunk that a later write follows. If so, it returns
// the position of the first bad chunk. For the error message it also returns the last offset of the metadata log
// before that chunk, or noOffset.
func findDamage(data []byte, logNumber uint32) (badAt int, lastIntactOffset int64, damaged bool) {
	lastIntactOffset = noOffset
	foundBad := false
	var write []byte // write collects the data of the chunks of the current write.

	for position := 0; position < len(data); {
		block := restOfBlock(data, position)
		chunk, intact := readChunk(block, logNumber)

		switch {
		case intact && !foundBad:
			if chunk.beginsWrite {
				write = write[:0]
			}
			write = append(write, chunk.data...)
			if chunk.endsWrite {
				lastIntactOffset = max(lastIntactOffset, lastOffset(write))
			}
			position += chunk.size

		case intact && chunk.beginsWrite:
			// This write began after the bad chunk had been synced. An intact chunk that begins no write would not
			// prove that, because it may belong to the same, interrupted write.
			return badAt, lastIntactOffset, true

		case isPadding(block):
			position += len(block)

		default:
			if !foundBad {
				foundBad = true
				badAt = position
			}
			// A damaged length hides where the next chunk begins, so each byte is tried.
			position++
		}
	}
	return 0, 0, false
}

// intactWrites yields the writes in the WAL with a number, up to the first bad chunk. Each is valid until the next one.
func intactWrites(data []byte, number fileNumber) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var write []byte
		for position := 0; position < len(data); {
			block := restOfBlock(data, position)
			if isPadding(block) {
				position += len(block)
				continue
			}
			chunk, intact := readChunk(block, uint32(number))
			if !intact {
				return
			}

			position += chunk.size
			write = append(write, chunk.data...)
			if chunk.endsWrite {
				if !yield(write) {
					return
				}
				write = write[:0]
			}
		}
	}
}

// restOfBlock returns the bytes of a WAL from a position to the end of its block, or of the file if that comes first.
func restOfBlock(data []byte, position int) []byte {
	blockStart := position - position%walBlockSize
	blockEnd := min(len(data), blockStart+walBlockSize)
	return data[position:blockEnd]
}

// isPadding reports whether the rest of a block is too short for a chunk, and is filled with zeros.
func isPadding(rest []byte) bool {
	return len(rest) < walMarkedHeaderLen && bytes.Count(rest, []byte{0}) == len(rest)
}

// walChunk is an intact chunk of a WAL.
type walChunk struct {
	// beginsWrite says that this is the first or the only chunk of a write.
	beginsWrite bool
	// endsWrite says that this is the last or the only chunk of a write.
	endsWrite bool
	// data is this chunk's part of the write.
	data []byte
	// size is the size of the chunk with its header.
	size int
}

// readChunk reads the chunk at the start of block. It returns false if there is no intact chunk of the WAL with this
// number. Pebble reuses files, so there may be one of an older WAL.
func readChunk(block []byte, logNumber uint32) (chunk walChunk, intact bool) {
	if len(block) < walHeaderLen {
		return walChunk{}, false
	}
	if binary.LittleEndian.Uint32(block[chunkAtLogNumber:]) != logNumber {
		return walChunk{}, false
	}

	kind := block[chunkAtKind]
	var headerLen int
	switch kind {
	case chunkWhole, chunkFirst, chunkMiddle, chunkLast:
		headerLen = walHeaderLen
	case markedChunkWhole, markedChunkFirst, markedChunkMiddle, markedChunkLast:
		headerLen = walMarkedHeaderLen
	default:
		return walChunk{}, false
	}

	size := headerLen + int(binary.LittleEndian.Uint16(block[chunkAtLength:]))
	if size > len(block) {
		return walChunk{}, false
	}
	if chunkChecksum(block[chunkAtKind:size]) != binary.LittleEndian.Uint32(block) {
		return walChunk{}, false
	}

	isWhole := kind == chunkWhole || kind == markedChunkWhole
	return walChunk{
		beginsWrite: isWhole || kind == chunkFirst || kind == markedChunkFirst,
		endsWrite:   isWhole || kind == chunkLast || kind == markedChunkLast,
		data:        block[headerLen:size],
		size:        size,
	}, true
}

// chunkChecksum returns the checksum that Pebble stores for some bytes: their CRC-32C, rotated right by 15 bits, plus
// a constant.
func chunkChecksum(covered []byte) uint32 {
	sum := crc32.Checksum(covered, castagnoli)
	rotated := sum>>15 | sum<<17
	return rotated + chunkChecksumDelta
}

// lastOffset returns the last offset of the metadata log in a write, which is an encoded Pebble batch. It returns
// noOffset if the write has no record batch.
func lastOffset(write []byte) int64 {
	offset := int64(noOffset)
	rows, _ := readRows(write)
	for _, row := range rows {
		// Only a raft entry that is a command has a record batch.
		isEntry := len(row.key) == entryKeyLen && row.key[0] == keyEntry
		if !isEntry {
			continue
		}
		data, err := entryData(row.key, row.value)
		if err != nil || entryType(row.value) != raft.LogCommand {
			continue
		}

		if batch, _, err := records.ParseBatch(data); err == nil {
			offset = batch.LastOffset()
		}
	}
	return offset
}

// upgradeFormat opens and closes a database that is new or has an older format. Pebble creates the
// write-ahead log before it raises the format, so the first log would have no marks. This way nothing is written to it.
func upgradeFormat(s *Store, dir string, opts *pebble.Options) error {
	found, err := pebble.Peek(dir, opts.FS)
	if err != nil {
		return err
	}
	if found.Exists && found.FormatMajorVersion >= opts.FormatMajorVersion {
		return nil
	}

	db, err := openDatabase(s, dir, opts)
	if err != nil {
		return err
	}
	return db.Close()
}
